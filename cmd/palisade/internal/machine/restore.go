package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"strconv"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/agent/recovery"
	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/console"
)

// RestoreCmd brings a fleet back from a backup.
type RestoreCmd struct {
	newNodeFlags
	File string `arg:"" help:"Backup; - for standard input, which needs --yes or --dry-run."`
	apicmd.BackupKey
	ConfirmLosses *int   `placeholder:"N" help:"Accept that N blocks and other things that exist now are lost; N must be the exact number. Without it, the command loses none of them."`
	Keep          bool   `help:"Keep present blocks, quotas and exceptions that the backup does not have, as far as that is possible."`
	NoFiles       bool   `help:"Leave out the backup's traffic totals, abuse reports and images, which need twice their size on this disk for a moment."`
	Yes           bool   `help:"Do it without asking. This does not imply --confirm-losses."`
	Again         bool   `help:"Restore the backup although this node has restored it already."`
	SkipCheck     bool   `help:"Do not check a new machine first; see palisade check."`
	DryRun        bool   `help:"Only say what would happen."`
	Name          string `help:"Display name of this node, if it is new to the fleet."`
	Zone          string `help:"Zone of this node, if it is new to the fleet."`
}

// restoreOutput is what restore prints as JSON.
type restoreOutput struct {
	Fleet string `json:"fleet"`
	Node  string `json:"node"`
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"`
	// Lost lists everything that is blocked or set now and that the restore would remove. The plan for people marks it UNBLOCK or LOSE.
	Lost      []string            `json:"lost"`
	Returning []string            `json:"returning"`
	Kept      string              `json:"kept,omitempty"`
	Done      bool                `json:"done"`
	Already   bool                `json:"already,omitempty"` // an earlier command has done it
	Files     *filestore.Contents `json:"files,omitempty"`
	// Revoked describes the backup's credentials that stay deleted or replaced. Unconfirmed has those that wait for root's confirmation.
	Revoked     []string               `json:"revoked,omitempty"`
	Unconfirmed []recovery.Unconfirmed `json:"unconfirmed,omitempty"`
	// ConfigDiffers names the sections of this node's config that are not as in the fleet of the backup.
	ConfigDiffers []string `json:"config_differs,omitempty"`
}

// Run implements the command.
func (c *RestoreCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.File == "-" && !c.Yes && !c.DryRun {
		return cli.Usagef("a backup from standard input leaves no way to ask before the restore: give --yes, or --dry-run to see what would happen")
	}
	if _, err := os.Stat(c.Config); err != nil && c.Config != setup.ConfigOfService { // a typing error must not choose the default data_dir
		return fmt.Errorf("--config: %w", err)
	}
	n, err := c.load(g, netip.Addr{})
	if err != nil {
		return err
	}
	archive, err := c.scratchFile(n.DataDir)
	if err != nil {
		return fmt.Errorf("make room for the backup's files: %w", err)
	}
	defer archive.Close()
	content, err := c.Read(g, agent.BackupHome(c.Config, n.DataDir), c.File, archive)
	if err != nil {
		return err
	}
	record, done := setup.Restored(n.DataDir, content.Header)
	sameFlags := record.Keep == c.Keep && record.NoFiles == c.NoFiles
	if done && sameFlags && !c.Again && !c.DryRun {
		return c.repeat(ctx, g, n, &record, content.Files)
	}
	if err := c.prepare(ctx, g, n, content); err != nil {
		return err
	}
	p, err := agent.PlanRestore(ctx, n.Config, content, quietLogger(g))
	if err != nil {
		return err
	}
	if _, known := content.Store.View().Node(p.Node); !known && !p.New {
		return fmt.Errorf("node %s is not in this backup; restore it on a node that is. To restore it here as on a new machine, "+
			"move %s aside, and remove node.id from %s", p.Node, n.DataDir, c.Config)
	}
	if !c.NoFiles {
		p.Archive = io.NewSectionReader(archive, 0, math.MaxInt64)
	}
	return c.propose(ctx, g, n, p, content)
}

// propose prints the plan, and carries it out once it is confirmed.
func (c *RestoreCmd) propose(ctx context.Context, g *cli.Globals, n *newNode, p *agent.RestorePlan, content *backup.Content) (err error) {
	var prefixes map[string]string
	if p.New || n.blank != nil {
		if prefixes, err = setup.RestoredPrefixes(ctx, &n.Config, content.Store.View(), p.Replaced); err != nil {
			return err
		}
	}
	out := restoreOutput{Fleet: p.Fleet, Node: p.Node, Epoch: p.NewEpoch, Files: content.Files, Lost: []string{}, Returning: []string{}}
	for _, l := range p.Lost(c.Keep) {
		out.Lost = append(out.Lost, l.String())
	}
	for _, r := range p.Returns {
		out.Returning = append(out.Returning, r.String())
	}
	out.Revoked, out.Unconfirmed = p.Credentials.Revoked, p.Credentials.Unconfirmed
	out.ConfigDiffers = configDifferences(n.SharedKeys(), content)
	if !g.JSON() {
		c.printPlan(g, p, content.Files, prefixes)
		for _, line := range out.ConfigDiffers {
			cli.Printf(g, "CONFIG    %s, unlike the fleet in the backup; correct %s\n", cli.Cell(line), cli.Cell(c.Config))
		}
	}
	if c.DryRun {
		if g.JSON() {
			return g.PrintJSON(out)
		}
		return nil
	}
	if err := c.confirm(g, p, len(out.Lost)); err != nil {
		return err
	}
	if err := n.savePrefixes(ctx, prefixes); err != nil {
		return err
	}
	return c.restore(ctx, g, n, p, out)
}

// prepare gives a machine without an identity an id that the backup does not have. It may be a new one, which is checked first, or a node
// that has lost its data directory.
func (c *RestoreCmd) prepare(ctx context.Context, t console.Terminal, n *newNode, content *backup.Content) error {
	if agent.Belongs(n.Config) {
		return nil
	}
	for name, number := setup.Unnumbered(n.Node), 2; ; number++ {
		if _, taken := content.Store.View().Node(n.Node.ID); !taken {
			return (&joinFlags{SkipCheck: c.SkipCheck || n.blank == nil}).check(ctx, t, n.checkOptions())
		}
		if err := n.renumber(name, number); err != nil {
			return err
		}
	}
}

// finishRestore writes the config of a new machine and starts its agent. On other nodes, the admin starts the agent.
func (n *newNode) finishRestore(ctx context.Context, t console.Terminal, record *setup.Restore) error {
	if !record.NewMachine {
		return datadir.HandOver(n.DataDir)
	}
	if started, err := n.finish(ctx, t); !started {
		return err
	}
	return awaitLeader(ctx, n.API.Socket)
}

// repeat finishes a restore that has already replaced the state.
func (c *RestoreCmd) repeat(ctx context.Context, t console.Terminal, n *newNode, record *setup.Restore, files *filestore.Contents) error {
	if err := n.finishRestore(ctx, t, record); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(restoreOutput{Fleet: record.Backup.Fleet, Node: n.Node.ID, Epoch: record.Epoch, Index: record.Index,
			Lost: []string{}, Returning: []string{}, Done: true, Already: true, Files: files})
	}
	return cli.AlreadySo(t, fmt.Sprintf("this backup was restored as epoch %d. Later changes were not undone", record.Epoch))
}

// restore carries out a plan that was confirmed.
func (c *RestoreCmd) restore(ctx context.Context, t console.Terminal, n *newNode, p *agent.RestorePlan, out restoreOutput) error {
	record := &setup.Restore{Backup: p.Header, Keep: c.Keep, NoFiles: c.NoFiles, Epoch: p.NewEpoch}
	record.NewMachine = n.blank != nil || n.renumbered != ""
	if err := record.Save(n.DataDir); err != nil {
		return err
	}
	done, err := p.Do(ctx, "unix:"+strconv.Itoa(os.Getuid()), c.Name, c.Zone, c.Keep)
	if err != nil {
		return err
	}
	record.Index = done.Index
	if err := errors.Join(record.Save(n.DataDir), n.finishRestore(ctx, t, record)); err != nil {
		return err
	}
	out.Epoch, out.Index, out.Kept, out.Done = done.Epoch, done.Index, done.Kept, true
	if t.JSON() {
		return t.PrintJSON(out)
	}
	cli.Printf(t, "fleet %s goes on from %s under epoch %d, at log index %d\n", done.Fleet, cli.Cell(done.Node), done.Epoch, done.Index)
	if done.Kept != "" {
		cli.Printf(t, "  what was here is kept in %s\n", cli.Cell(done.Kept))
	}
	printAfterRefound(t, done.Epoch)
	if len(out.Unconfirmed) > 0 {
		cli.Printf(t, "These credentials admit nobody yet. Confirm those that you still trust, and delete the others:\n")
	}
	for _, u := range out.Unconfirmed {
		cli.Printf(t, "  %s%s\n", cli.Cell(u.ConfirmCommand()), billingNote(&u, "    # "))
	}
	return nil
}

// billingNote returns a separator and a warning for a token that reports for billing, and "" for other credentials.
func billingNote(u *recovery.Unconfirmed, separator string) string {
	if !u.Billing {
		return ""
	}
	return separator + "it reports for BILLING, so customers who pay stay blocked while it waits"
}

// scratchFile returns a file without a name, which keeps the backup's files until the restore is confirmed.
func (c *RestoreCmd) scratchFile(dataDir string) (*os.File, error) {
	if c.DryRun || c.NoFiles {
		return os.OpenFile(os.DevNull, os.O_RDWR, 0)
	}
	if err := os.MkdirAll(dataDir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dataDir, ".backup.*")
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

// confirm returns an error unless the losses and the restore itself are confirmed.
func (c *RestoreCmd) confirm(g *cli.Globals, p *agent.RestorePlan, lost int) error {
	switch {
	case c.ConfirmLosses == nil && lost > 0:
		return cli.Usagef("%s of what is held or agreed now would be lost; carry over what can be with --keep, or give --confirm-losses %d: nothing was done", cli.Count(lost, "thing"), lost)
	case c.ConfirmLosses != nil && *c.ConfirmLosses != lost:
		return cli.Usagef("--confirm-losses: %d things would be lost, not %d: nothing was done", lost, *c.ConfirmLosses)
	case c.Yes:
		return nil
	}
	return confirmText(g, "", p.Fleet, "", "Type the id of the fleet to go on")
}

func (c *RestoreCmd) printPlan(g *cli.Globals, p *agent.RestorePlan, files *filestore.Contents, prefixes map[string]string) {
	cli.Printf(g, "backup    of fleet %s, epoch %d, log index %d, made %s by %s\n", p.Fleet, p.Epoch, p.Index, cli.LocalTime(p.At), cli.Cell(p.Header.Node))
	apicmd.PrintFiles(g.Stdout, files)
	if c.NoFiles {
		cli.Printf(g, "          they are not restored, because of --no-files\n")
	}
	role := "a member of it"
	if p.New {
		role = "would become a member of it"
	}
	cli.Printf(g, "this node %s, %s; its disk ends with log index %d, its kernel has %s\n", cli.Cell(p.Node), role, p.DiskIndex,
		cli.Count(p.Kernel, "element"))
	for driver, prefix := range prefixes {
		cli.Printf(g, "VM ids    begin with %s here, as on the node that this machine replaces (inventory.%s.prefix)\n", cli.Cell(prefix), driver)
	}
	for _, l := range p.Losses {
		what := "UNBLOCK"
		if l.Agreed {
			what = "LOSE"
		}
		switch {
		case l.Unkept != "":
			cli.Printf(g, "%-9s %s; can't be kept: %s\n", what, cli.Cell(l.String()), cli.Cell(l.Unkept))
		case !c.Keep:
			cli.Printf(g, "%-9s %s\n", what, cli.Cell(l.String()))
		default:
			cli.Printf(g, "keep      %s\n", cli.Cell(l.String()))
		}
	}
	for _, r := range p.Returns {
		what := "REBLOCK"
		if r.Block == nil {
			what = "RETURN"
		}
		cli.Printf(g, "%-9s %s\n", what, cli.Cell(r.String()))
	}
	for _, what := range p.Credentials.Revoked {
		cli.Printf(g, "revoked   %s\n", cli.Cell(what))
	}
	for _, u := range p.Credentials.Unconfirmed {
		cli.Printf(g, "CONFIRM   %s %s: %s%s\n", u.Type, cli.Cell(u.Name), cli.Cell(u.Why), billingNote(&u, "; "))
	}
	for _, id := range p.Retired {
		cli.Printf(g, "retired   %s stays retired\n", cli.Cell(id))
	}
	for _, id := range p.Replaced {
		cli.Printf(g, "retired   %s: this machine has its address now\n", cli.Cell(id))
	}
	if p.OldKeys {
		cli.Printf(g, "OLD KEYS  the backup has the keys from before a rotation; afterwards, run: palisade keys rotate\n")
	}
	cli.Printf(g, "Traffic statements that no node has any more are issued again: billing must recognize them by their key.\n")
	cli.Printf(g, "Settings become those of the backup. Tokens and users that were created since are not restored.\n\n")
}
