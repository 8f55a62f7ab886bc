package apicmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// BlockSyncCmd changes the caller's blocks for a reason so that they are on exactly the targets in a file.
type BlockSyncCmd struct {
	File         string `arg:"" help:"File with the id, name or address of a VM, or an account, on each line, a table, or any file that list put takes; - for the standard input."`
	Reason       string `required:"" complete:"unpaid abuse attack maintenance legal manual" help:"Reason of the blocks. Only blocks that your syncs, or your token, have made for this reason are changed."`
	VM           bool   `name:"vm" xor:"names" help:"The lines name VMs."`
	Prefix       bool   `xor:"names" help:"The lines are addresses or CIDRs, which are blocked whichever VM has them."`
	Account      bool   `xor:"names" help:"The lines name accounts: all VMs that each owns, now and later."`
	By           string `enum:",id,name,address" default:"" placeholder:"WHAT" help:"Match VMs only by their id, name or address. Use id if customers choose the names."`
	Column       string `placeholder:"NAME" help:"Column of a table with the names: its name or number. Without it, the column is found by its content."`
	OwnerColumn  string `placeholder:"NAME" help:"Column with the account of each VM. A VM that has another owner is refused."`
	Kind         string `enum:",drop,reject,redirect" default:"" placeholder:"KIND" help:"Kind of all these blocks: drop, reject or redirect. Without it, new blocks drop, and existing ones keep their kind."`
	Note         string `help:"Free-text note for all these blocks."`
	For          span   `sets:"duration" xor:"end" placeholder:"DURATION" help:"New blocks end automatically this long after their start, for example 30d."`
	Until        moment `sets:"ends_at" xor:"end" placeholder:"TIME" help:"All these blocks end automatically at this time."`
	AllowLifting int    `placeholder:"N" help:"Lift up to N blocks even if that is more than half of them. Without it, the command refuses that, because the file may be empty or cut off by mistake."`
	Force        bool   `help:"Allow more newly blocked VMs than one block may have, except for the reason unpaid. Needs the role admin."`
	DryRun       bool   `help:"Change nothing; say what would happen."`
}

// Run implements the command. The exit code is 3 if a line was refused, and 7 if a VM is not cut off or not unblocked.
func (c *BlockSyncCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	body, lines, err := c.read(g)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	s := client.Sync{
		Force: c.Force, By: c.By, Column: c.Column, OwnerColumn: c.OwnerColumn,
		Kind: c.Kind, Note: c.Note, EndsAt: c.Until.Time, Duration: string(c.For), AllowLifting: c.AllowLifting, DryRun: c.DryRun,
	}
	switch {
	case c.VM:
		s.Names = "vm"
	case c.Prefix:
		s.Names = "prefix"
	case c.Account:
		s.Names = "account"
	}
	r, err := api.SyncBlocks(ctx, c.Reason, body, s)
	if err != nil {
		return err
	}
	lines.restore(r.Results)
	if g.JSON() {
		err = g.PrintJSON(r)
	} else {
		c.print(g, &r)
	}
	switch {
	case err != nil:
		return err
	case r.Problem != nil:
		return r.Problem
	}
	var all cli.SeveralError // the last one decides the exit code
	if len(r.Unconfirmed) > 0 {
		all = append(all, &cli.UnconfirmedError{Nodes: r.Unconfirmed})
	}
	synced := &client.Block{Shape: wire.ShapeDrop, Terms: wire.Terms{Direction: "both"}, StillBlocked: r.StillBlocked, NotCutOff: r.NotCutOff}
	if enforced := notLifted(synced); len(enforced.VMs) > 0 {
		all = append(all, enforced)
	}
	if len(r.NotCutOff) > 0 {
		all = append(all, notCutOff(synced))
	}
	if r.Refused > 0 {
		all = append(all, syncRefusal(&r))
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// read returns the body of the request. The API reads names and tables; the other forms of lists are converted to a prefix on each line.
func (c *BlockSyncCmd) read(g *cli.Globals) ([]byte, lineNumbers, error) {
	raw, err := ReadUnpacked(g, c.File)
	if err != nil {
		return nil, nil, err
	}
	body, encoding := DecodeText(raw)
	if c.Account || c.OwnerColumn != "" || c.By == "id" || c.By == "name" {
		return body, nil, encoding
	}
	file, err := readAddresses(raw, c.Column)
	err = cmp.Or(err, file.invalidError())
	switch onlyAddresses := c.Prefix || c.Column != "" || file.addressesFirst; {
	case file.structured && err != nil:
		return nil, nil, fmt.Errorf("%w; nothing was changed", err)
	case file.structured:
	case err != nil, len(file.entries) == 0, !onlyAddresses, !file.needsConversion && encoding == nil:
		return body, nil, encoding
	}
	if err := file.checkNoPayers(lenientText(raw), c.Reason); err != nil { // the API will not see the other columns
		return nil, nil, err
	}
	var converted bytes.Buffer
	var lines lineNumbers
	// What a list takes for a title may be the name of a VM, whose block must not be lifted. So the API decides on these lines.
	for _, e := range slices.Concat(file.titles, file.entries) {
		converted.WriteString(e.text + "\n")
		lines = append(lines, e.line)
	}
	return converted.Bytes(), lines, nil
}

func syncRefusal(r *client.SyncResult) error {
	lines := r.Kept + r.Blocked + r.Changed + r.Refused
	for _, one := range r.Results {
		if one.Problem != nil {
			return &cli.RefusedError{Refused: r.Refused, Of: lines, First: one.Problem}
		}
	}
	return nil
}

func (c *BlockSyncCmd) print(g *cli.Globals, r *client.SyncResult) {
	noteTitles(g, r.Titles)
	if len(r.IgnoredColumns) > 0 {
		cli.Printf(g, "ignored columns: %s\n", cli.Clean(strings.Join(r.IgnoredColumns, ", ")))
	}
	left := 0
	for i, one := range r.Results {
		if i >= mostLines && one.Problem == nil {
			left++
			continue
		}
		switch b := one.Block; {
		case one.Problem != nil:
			cli.Printf(g, "line %d: %s [%s]\n", one.Line, cli.Cell(g.Names.Rewrite(one.Problem.Detail)), one.Problem.Code)
		case b == nil:
		case one.Line == 0:
			cli.Printf(g, "%s  %s is lifted\n", b.ID, cli.Cell(targetText(b)))
		default:
			cli.Printf(g, "%s  %s %s%s\n", b.ID, cli.Cell(targetText(b)), what(b), due(b))
		}
	}
	if left > 0 {
		cli.Printf(g, "and %d more; -o json shows all\n", left)
	}
	if warnOfLines(g, r.Results); r.DryRun { // in a real run, the command's error names these VMs
		warnNotCutOff(g, r.Results)
	}
	if others := stillBlocked(&client.Block{StillBlocked: r.StillBlocked}); others != "" {
		g.Note("palisade: warning: %s\n", cli.Clean(others))
	}
	prefix := ""
	if r.DryRun {
		prefix = "dry run, nothing was changed: "
	}
	cli.Printf(g, "%s%d blocked, %d lifted, %d changed, %d as before, %d refused\n", prefix, r.Blocked, r.Lifted, r.Changed, r.Kept, r.Refused)
}
