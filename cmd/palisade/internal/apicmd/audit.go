package apicmd

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/when"
)

// AuditCmd has the commands for the audit.
type AuditCmd struct {
	Ls     AuditLsCmd     `cmd:"" aliases:"list" list:"time" help:"List records, the newest first."`
	Export AuditExportCmd `cmd:"" help:"Write the records as JSON lines, with their hash chain."`
	Verify AuditVerifyCmd `cmd:"" help:"Check by the hash chain that no record was changed, removed or moved."`
}

// AuditFlags select records.
type AuditFlags struct {
	Actor   string        `help:"Only records of this actor, for example ann, root or token:billing."`
	Object  string        `help:"Only records about the object, VM, account, address or user with this id or name."`
	Search  string        `help:"Only records with this text, or about the VM with this name or address, its blocks too."`
	Action  string        `help:"Only records of this action (block.add, user.put:password) or of one kind of object (block)."`
	Outcome string        `help:"Only records with this outcome: done, or the code of a refusal."`
	Until   when.PastFlag `placeholder:"TIME" help:"Only records before this time: 2d (ago), yesterday or 2026-01-31 08:00."`
}

func (f *AuditFlags) filter(since time.Time) client.AuditFilter {
	return client.AuditFilter{
		Actor: f.Actor, Object: f.Object, Action: f.Action, Outcome: f.Outcome, Search: f.Search, Since: since, Until: f.Until.Time,
	}
}

// AuditLsCmd lists records.
type AuditLsCmd struct {
	After uint64 `placeholder:"SEQ" help:"Only records after this number."`
	AuditFlags
	Limit  int  `default:"50" all:"0" help:"At most this many; 0 for all."`
	Oldest bool `help:"The oldest first."`
}

// Run implements the command.
func (c *AuditLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	filter := c.filter(list.Since.From.Time)
	filter.After, filter.Oldest = c.After, c.Oldest
	records := api.Audit(ctx, filter)
	some := func(yield func(client.AuditRecord, error) bool) {
		n := 0
		for r, err := range records {
			if !yield(r, err) {
				return
			}
			if n++; n == c.Limit {
				return
			}
		}
	}
	columns := []string{"SEQ", "TIME", "ACTOR", "FROM", "ACTION", "OBJECT", "OUTCOME", "NODE"}
	return cli.PrintList(t, some, columns, func(r client.AuditRecord) []string {
		actor, from, action, object := withDisplayName(r.Actor, r.ActorName), r.From, r.Action, auditObject(&r)
		if r.Change != "" {
			action += ":" + r.Change
		}
		if users, addresses := refusedLogins(&r); len(addresses) > 0 { // the record's actor is the node that has counted them
			actor, from, object = "anonymous", list.Some(addresses, 3), list.Some(users, 3)
		}
		return []string{strconv.FormatUint(r.Seq, 10), cli.LocalTime(r.Time), actor, from, action, object, r.Outcome, r.Node}
	})
}

// auditObject returns the object of a record. The record of a refused request for a block has none, so auditObject returns the requested
// target.
func auditObject(r *client.AuditRecord) string {
	if r.Object != "" || len(r.Asked) == 0 {
		return r.Object
	}
	var asked struct {
		Target client.Target `json:"target"`
	}
	if err := json.Unmarshal(r.Asked, &asked); err != nil {
		return "" // the request was not for a block
	}
	return asked.Target.String()
}

// refusedLogins returns the known users and the addresses in a record of refused logins.
func refusedLogins(r *client.AuditRecord) (users, addresses []string) {
	var asked struct{ Logins []struct{ User, From string } }
	_ = json.Unmarshal(r.Asked, &asked) // other records have no logins
	for _, login := range asked.Logins {
		if login.User != "" && !slices.Contains(users, login.User) {
			users = append(users, login.User)
		}
		if !slices.Contains(addresses, login.From) {
			addresses = append(addresses, login.From)
		}
	}
	return users, addresses
}

// AuditExportCmd writes records of the audit as JSON lines.
type AuditExportCmd struct {
	First uint64 `placeholder:"SEQ" help:"Number of the first record; the oldest one that is still stored if that is later."`
	Last  uint64 `placeholder:"SEQ" help:"Number of the last record; the newest if not given."`
	File  string `arg:"" optional:"" help:"File to write, which must not exist; standard output if it is not given."`
	AuditFlags
	Since when.PastFlag `placeholder:"TIME" help:"Only records since this time: 2d (ago), yesterday or 2026-01-31 08:00."`
}

// Run implements the command.
func (c *AuditExportCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	export := func(w io.Writer) error {
		return api.ExportAuditFiltered(ctx, c.First, c.Last, c.filter(c.Since.Time), w)
	}
	if c.File == "" || c.File == "-" {
		return export(g.Stdout)
	}
	f, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(export(f), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(c.File)) // a partial file would make the next try fail
	}
	return nil
}

// AuditVerifyCmd checks the hash chain of the audit.
type AuditVerifyCmd struct {
	File string `arg:"" optional:"" help:"Exported file to check, without a connection to the fleet; - for standard input. Without it, the node checks its own files, and this command checks what the node exports."`
	Head string `placeholder:"SHA256" help:"Expected SHA-256 of the last record. Without it, a change of the last record in a file is not detected."`
}

// auditVerdict is the result of a check, as it is printed as JSON.
type auditVerdict struct {
	Records uint64 `json:"records"`
	First   uint64 `json:"first"`
	Last    uint64 `json:"last"`
	Head    string `json:"head"`
	LeftOut uint64 `json:"left_out,omitempty"`
	// Node is the result of the node's own check.
	Node *client.AuditCheck `json:"node,omitempty"`
}

// Run implements the command.
func (c *AuditVerifyCmd) Run(ctx context.Context, g *cli.Globals) error {
	var found auditVerdict
	var err error
	if c.File != "" {
		found, err = c.verifyFile(g)
	} else {
		found, err = verifyNode(ctx, g)
	}
	if err != nil {
		return err
	}
	if c.Head != "" && !strings.EqualFold(c.Head, found.Head) {
		return fmt.Errorf("%w: record %d has the SHA-256 %s, not %s", errAudit, found.Last, found.Head, c.Head)
	}
	if g.JSON() {
		return g.PrintJSON(found)
	}
	if found.Records == 0 {
		cli.Printf(g, "there are no records\n")
		return nil
	}
	cli.Printf(g, "%d records, %d to %d: each continues the one before\nSHA-256 of record %d: %s\n", found.Records, found.First,
		found.Last, found.Last, found.Head)
	if found.LeftOut > 0 {
		cli.Printf(g, "of %d of them only size and SHA-256 are here\n", found.LeftOut)
	}
	if n := found.Node; n != nil {
		cli.Printf(g, "node %s says the same of its disk (up to record %d) and its state\n", cli.Cell(n.Node), n.Written)
	}
	return nil
}

// errAudit is wrapped by the error of an audit that does not pass the check.
var errAudit = errors.New("the audit log does not verify")

func (c *AuditVerifyCmd) verifyFile(g *cli.Globals) (auditVerdict, error) {
	in, err := g.Open(c.File)
	if err != nil {
		return auditVerdict{}, err
	}
	defer in.Close()
	return verifyLines(in)
}

func verifyLines(in io.Reader) (auditVerdict, error) {
	sum, err := audit.Check(in)
	if err != nil {
		return auditVerdict{}, fmt.Errorf("%w: %w", errAudit, err)
	}
	head := hex.EncodeToString(sum.Chain.Head[:])
	return auditVerdict{Records: sum.Records, First: sum.First, Last: sum.Chain.Seq, Head: head, LeftOut: sum.LeftOut}, nil
}

// verifyNode compares the result of the node's own check with the records that the node exports.
func verifyNode(ctx context.Context, g *cli.Globals) (auditVerdict, error) {
	api, err := g.Client()
	if err != nil {
		return auditVerdict{}, err
	}
	node, err := api.VerifyAudit(ctx)
	if err != nil {
		return auditVerdict{}, err
	}
	switch {
	case node.Problem != "":
		return auditVerdict{}, fmt.Errorf("%w: node %s: %s", errAudit, cli.Clean(node.Node), cli.Clean(node.Problem))
	case len(node.Gaps) > 0:
		return auditVerdict{}, fmt.Errorf("%w: node %s has no records %d to %d", errAudit, cli.Clean(node.Node),
			node.Gaps[0].First, node.Gaps[0].Last)
	case node.Records == 0:
		return auditVerdict{Node: &node}, nil
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	out, in := io.Pipe()
	go func() { _ = in.CloseWithError(api.ExportAudit(ctx, 0, node.Last, in)) }() // ends at the latest when out is closed
	defer func() { _ = out.Close() }()
	found, err := verifyLines(out)
	if err != nil {
		return auditVerdict{}, err
	}
	if found.Last != node.Last || found.Head != node.Head {
		return auditVerdict{}, fmt.Errorf("%w: node %s says that record %d has the SHA-256 %s; it exports record %d with %s",
			errAudit, cli.Clean(node.Node), node.Last, cli.Clean(node.Head), found.Last, found.Head)
	}
	found.Node = &node
	return found, nil
}
