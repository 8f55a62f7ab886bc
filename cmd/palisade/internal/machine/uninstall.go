package machine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/cmd/palisade/internal/uninstall"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

// UninstallCmd removes Palisade from this node.
type UninstallCmd struct {
	configFlag
	Yes     bool   `help:"Do it. Without this flag, nothing is changed."`
	Force   bool   `help:"Also if the fleet is unreachable, or moved VMs lose their network."`
	Backups string `placeholder:"keep|delete" help:"Keep or delete this node's backups with their keys, if no fleet retires it now."`
}

// Run implements the command.
func (c *UninstallCmd) Run(ctx context.Context, g *cli.Globals) error {
	if len(g.Server) > 0 || os.Geteuid() != 0 || g.JSON() {
		return cli.Usagef("this acts on the node where it runs: run it there as root, without --server and --json")
	}
	if !slices.Contains([]string{"", backupsKeep, backupsDelete}, c.Backups) {
		return cli.Usagef("--backups: %q is neither %s nor %s", c.Backups, backupsKeep, backupsDelete)
	}
	path, err := filepath.Abs(c.Config)
	if err != nil {
		return err
	}
	service := path == setup.ConfigOfService
	cfg, err := agent.BootConfig(c.Config, g.Build.Features()...)
	_, identity := os.Stat(cfg.CAFile())
	member := !errors.Is(identity, fs.ErrNotExist)
	unused := !member && setup.ReadBlank(c.Config) != nil // an invalid config may name another data_dir
	if err != nil && (!service || !unused && !c.Force) {  // the defaults may be those of another node
		return err
	}
	if g.Socket != hook.DefaultSocket && g.Socket != cfg.API.Socket {
		return cli.Usagef("%s is not the socket of the node in %s; choose the node with --config", g.Socket, c.Config)
	}
	g.Socket = cfg.API.Socket
	if id := runningNode(ctx, g); id != "" && (!member || cfg.Node.ID != "" && id != cfg.Node.ID) {
		return cli.Usagef("node %s runs here, but not with %s; choose its config with --config", cli.Cell(id), c.Config)
	}
	node := uninstall.Node{Config: c.Config, DataDir: cfg.DataDir, Socket: g.Socket, Service: service}
	cli.Printf(g, "All blocks, limits and anti-spoofing end on this machine.\n")
	moved, obstacle := uninstall.MovedVMs()
	if len(moved) > 0 {
		obstacle = fmt.Errorf("these moved VMs lose their network unless you migrate them first: %s", strings.Join(moved, ", "))
	}
	home := agent.BackupHome(path, cfg.DataDir)
	var leaving []uninstall.Step
	if member {
		if leaving, err = c.planLeaving(ctx, g, home); err != nil {
			obstacle = errors.Join(obstacle, fmt.Errorf("the fleet can't be told, and more may be unblocked than is listed: %w\n%s\n%s",
				err, quorumWarning, retireHint(cfg.Node.ID)))
		}
	}
	var backups backupPlan
	if len(leaving) == 0 {
		if backups, err = planBackups(home, c.Backups); err != nil {
			return err
		}
	} else if c.Backups == backupsKeep {
		return cli.Usagef("--backups keep: a retired node deletes its backups; the other voters have their own")
	}
	node.Backups = backups.steps
	cli.Printf(g, "%s", backups.note)
	return c.carryOut(g, append(leaving, node.Steps(ctx)...), obstacle, backups.question)
}

// carryOut prints the steps, and does them if the flags confirm that. --force overrides the obstacle, but does not answer the question.
func (c *UninstallCmd) carryOut(g *cli.Globals, steps []uninstall.Step, obstacle error, question string) error {
	cli.Printf(g, "Steps:\n")
	for _, s := range steps {
		cli.Printf(g, "  %s\n", cli.Cell(s.Text))
	}
	if obstacle != nil {
		g.Note("%s\n", cli.Clean(obstacle.Error()))
	}
	if question != "" {
		g.Note("%s\n", question)
	}
	switch {
	case obstacle != nil && !c.Force:
		return cli.Usagef("nothing was changed; to go on nevertheless, give --yes and --force")
	case question != "":
		return cli.Usagef("nothing was changed; to go on, give --yes with --backups delete or --backups keep")
	case !c.Yes:
		return cli.Usagef("nothing was changed; to do this, add --yes")
	}
	for _, s := range steps {
		if err := s.Do(); err != nil {
			return fmt.Errorf("%s: %w", s.Text, err)
		}
	}
	return cli.PrintDone(g, "Palisade is removed from this node\n")
}

const quorumWarning = "If this node votes, the others may lose their QUORUM permanently. If it is the only voter, they then need palisade recover."

// runningNode returns the id of the member that answers on the socket, "" if none does.
func runningNode(ctx context.Context, g *cli.Globals) string {
	api, err := client.New(client.Options{Socket: g.Socket, RetryFor: -1})
	if err != nil {
		return ""
	}
	s, _ := api.Status(ctx) // empty after an error
	return s.Node
}

func retireHint(id string) string {
	return "If another member still lists this node as active or drained, run there: palisade node retire --force " + id
}

// planLeaving prints what will be unblocked. It returns the steps that take this node out of the fleet, unless it is the last one.
func (c *UninstallCmd) planLeaving(ctx context.Context, g *cli.Globals, home backup.Home) ([]uninstall.Step, error) {
	api, err := g.Client()
	if err != nil {
		return nil, err
	}
	s, err := api.Status(ctx)
	if err != nil {
		return nil, err
	}
	cli.Printf(g, "The fleet has %s and %d pending; palisade blocks lists them.\n", cli.Count(s.Counts.ActiveBlocks, "active block"),
		s.Counts.PendingBlocks)
	for vm, err := range api.VMs(ctx, client.VMFilter{Node: s.Node}) {
		if err != nil {
			return nil, err
		}
		if vm.Blocked {
			cli.Printf(g, "  UNBLOCKED here: %s (%s), now %s\n", cli.Cell(vm.ID), cli.Cell(vm.Name), cli.Cell(vm.Restriction.Text()))
		}
	}
	switch {
	case !s.Quorum:
		return nil, errors.New("this node has no quorum")
	case s.Counts.Nodes == 1:
		cli.Printf(g, "This is the LAST node: the fleet ends, with its blocks, users and records.\n"+
			"To keep them, first run palisade backup, and copy the file to another machine.\n")
		return nil, nil
	case s.Counts.Nodes == 3:
		cli.Printf(g, "Two nodes stay: %s.\n", apicmd.TwoNodes)
	}
	var caller wire.Whoami
	if err := api.Get(ctx, "/v1/whoami", nil, &caller); err != nil {
		return nil, err
	}
	for _, id := range apicmd.SilentNodes(&s) {
		cli.Printf(g, "Node %s does not answer.\n", cli.Cell(id))
	}
	return []uninstall.Step{{Text: "drain and retire " + s.Node + "; the other nodes keep all blocks", Do: func() error {
		if len(apicmd.SilentNodes(&s)) >= s.Counts.Nodes-1 {
			return errors.New("no other node answers, so nothing was changed. Start them, or retire them with --force if they are gone")
		}
		return leaveFleet(ctx, g, api, s.Node, c.Force && len(s.NeededBy) > 0)
	}}, {Text: wipeText(home), Do: func() error {
		return home.Wipe(caller.Fleet)
	}}}, nil
}

// leaveFleet retires this node, once the others have a quorum without it. force gives up the links of moved VMs, never the quorum.
func leaveFleet(ctx context.Context, t console.Terminal, api *client.Client, id string, force bool) error {
	// A plain drain does not count drained voters, although they still answer. Below, dispensable guards the quorum.
	if err := api.Send(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(id)+"/drain?force=true", nil, client.Write{}, nil); err != nil {
		return err
	}
	for end := time.Now().Add(time.Minute); !dispensable(ctx, api); {
		if time.Now().After(end) || !loop.Sleep(ctx, 200*time.Millisecond) {
			return fmt.Errorf("the others would have no quorum, so this node is only drained. Start them, or run palisade node undrain %s", id)
		}
	}
	_, err := api.RetireNode(ctx, id, force, client.Write{})
	if cli.ExitCode(err) == cli.ExitUnknown && ctx.Err() == nil { // the others refuse a retired node, maybe before they have answered it
		t.Note("%s\n", retireHint(id))
		return nil
	}
	return err
}

// dispensable reports whether another node is known to lead, and the other voters that answer are a majority.
func dispensable(ctx context.Context, api *client.Client) bool {
	s, err := api.Status(ctx)
	if err != nil || !s.Quorum || s.Leader == s.Node {
		return false
	}
	voters, others := 0, 0
	for n, err := range api.Nodes(ctx) {
		if err != nil {
			return false
		}
		if !n.Voter {
			continue
		}
		voters++
		if n.ID != s.Node && !slices.Contains(apicmd.SilentNodes(&s), n.ID) {
			others++
		}
	}
	return 2*others > voters
}
