package apicmd

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// BlockEditCmd changes a block that is not over.
type BlockEditCmd struct {
	ID         string  `arg:"" names:"block" help:"Id of the block, for example b17."`
	At         moment  `sets:"starts_at" placeholder:"TIME" help:"New start of a pending block: +2h from now, or a time like 2026-01-31T08:00:00+01:00; now to start at once."`
	For        span    `sets:"ends_at" xor:"end" placeholder:"DURATION" help:"End automatically this long after the start."`
	Until      moment  `sets:"ends_at" xor:"end" placeholder:"TIME" help:"End automatically at this time."`
	NoEnd      bool    `xor:"end" help:"Never end automatically; lift it by hand."`
	Note       *string `clear:"" help:"New note."`
	PublicNote *string `clear:"" help:"New note for the customer page."`
	Revision   uint64  `sets:"If-Match,if_revision" placeholder:"N" help:"Only if the block still has this revision. Without it, the command reads the block first, and changes it only if nobody else has changed it in between."`
	FilterEditFlags
	Waiting
}

// Run implements the command. It reads the block, and changes it only if nobody else has changed it in between.
func (c *BlockEditCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if c.At.IsZero() && c.For == "" && c.Until.IsZero() && !c.NoEnd && c.Note == nil && c.PublicNote == nil && !c.editsFilter() {
		return cli.Usagef("nothing to change: give --at, --for, --until, --no-end, --note or --public-note; " +
			"or for a filter --from, --except-from or --port")
	}
	b, err := api.Block(ctx, c.ID)
	if err != nil {
		return err
	}
	write := c.write()
	write.IfMatch = b.Revision
	if c.Revision != 0 {
		write.IfMatch = c.Revision
	}
	read := client.Written{Block: b, Confirmed: true, Replayed: true}
	w, err := change(write, read, func(w client.Write) (client.Written, error) { return api.PatchBlock(ctx, c.ID, c.patch(&b), w) })
	return printOutcome(t, write, err, func() error { return printWritten(ctx, t, api, w, c.Wait) })
}

func (c *BlockEditCmd) patch(b *client.Block) client.BlockPatch {
	p := c.filterPatch()
	if !c.At.IsZero() {
		p.StartsAt = wire.Given(c.At.Time)
	}
	switch {
	case c.NoEnd:
		p.EndsAt = wire.Given(time.Time{})
	case !c.Until.IsZero():
		p.EndsAt = wire.Given(c.Until.Time)
	case c.For != "":
		start := b.Since
		if b.State == "pending" {
			start = b.StartsAt
		}
		if !c.At.IsZero() {
			start = c.At.Time
		}
		p.EndsAt = wire.Given(start.Add(c.For.duration()))
	}
	if c.PublicNote != nil {
		p.PublicNote = wire.Given(*c.PublicNote)
	}
	if c.Note != nil {
		p.Note = wire.Given(*c.Note)
	}
	return p
}

// BlockConfirmCmd confirms a block.
type BlockConfirmCmd struct {
	ID string `arg:"" names:"block" help:"Id of the block, for example b17."`
	Waiting
}

// Run implements the command.
func (c *BlockConfirmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	write := c.write()
	w, err := api.ConfirmBlock(ctx, c.ID, write)
	return printOutcome(t, write, err, func() error { return printWritten(ctx, t, api, w, c.Wait) })
}

var blockID = regexp.MustCompile(`^b[0-9]+$`)

// BlockLiftCmd lifts blocks by their ids, or by a reason and a target.
type BlockLiftCmd struct {
	IDs []string `arg:"" name:"id" sets:"target,within" help:"Ids of blocks, for example b17, or targets that have one block each; with --reason, one target."`
	UnblockFlags
}

// Run implements the command.
func (c *BlockLiftCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	switch err := c.check(); {
	case err != nil:
		return err
	case c.Reason != "" && len(c.IDs) != 1:
		return cli.Usagef("--reason lifts on one target; give one")
	case c.Bans && len(c.IDs) != 1:
		return cli.Usagef("--bans lifts inside one prefix; give one")
	case c.Bans:
		return c.liftBans(ctx, t, api, c.IDs[0])
	case len(c.IDs) > 1 && (c.Revision != 0 || c.DryRun):
		return cli.Usagef("--revision and --dry-run go with one block")
	}
	if c.Reason != "" && c.isPlainLift() {
		return eachPart(c.target(c.IDs[0]), c.Writing, func(target client.Target, flags Writing) error {
			part := *c
			part.Writing = flags
			return part.liftReason(ctx, t, api, target)
		})
	}
	equal := make([][]string, len(c.IDs))
	for i, word := range c.IDs { // all of them first, so that a wrong one changes nothing
		var err error
		if equal[i], err = c.resolve(ctx, t, api, word); err != nil {
			return err
		}
	}
	defer c.warnOfAttempts(ctx, t, c.IDs[0], slices.Concat(equal...)...)()
	var done []client.Block
	var refused cli.SeveralError
	var pending error // set if not all live nodes have confirmed a lift; the other blocks are lifted nevertheless
	for i, ids := range equal {
		write := c.write()
		write.IfMatch = c.Revision
		if i > 0 && c.Key != "" {
			write.Key = fmt.Sprintf("%s#%d", c.Key, i) // each request needs its own key
		}
		var w client.Written
		id, err := c.unblockDuplicates(ctx, t, api, c.IDs[i], ids)
		if err == nil {
			w, err = sendUnblock(ctx, api, id, c.request(c.IDs[i]), write)
		}
		switch {
		case err == nil && write.Preview != nil:
			return printPreview(t, write.Preview)
		case err == nil && len(c.IDs) == 1:
			return printWritten(ctx, t, api, w, c.Wait)
		case err == nil:
			done = append(done, w.Block)
			if !w.Confirmed {
				pending = unconfirmed(&w.Block)
			}
			if !t.JSON() {
				_ = printWritten(ctx, t, api, w, c.Wait) // the error is in pending already
			}
			continue
		}
		refused = append(refused, err)
		if cli.ExitCode(err) != cli.ExitRefused {
			break // the next block would fail in the same way
		}
	}
	if t.JSON() && len(done) > 0 {
		if err := t.PrintJSON(wire.Page[client.Block]{Items: done}); err != nil {
			return err
		}
	}
	if len(refused) > 0 {
		return refused
	}
	return pending
}

// resolve returns the ids of the equal blocks that an argument stands for.
func (c *BlockLiftCmd) resolve(ctx context.Context, t console.Terminal, api *client.Client, word string) ([]string, error) {
	if c.Sort == (Sort{}) && c.Reason == "" && !c.isPartial() {
		return resolveEqualBlocks(ctx, t, api, word)
	}
	return (&UnblockCmd{Target: word, UnblockFlags: c.UnblockFlags}).choose(ctx, t, api)
}

func (c *BlockLiftCmd) liftReason(ctx context.Context, t console.Terminal, api *client.Client, target client.Target) error {
	write := c.write()
	lift := client.Lift{Target: target, Reason: c.Reason, Actor: c.Actor, VMs: c.VMs, Note: c.Note}
	blocks, confirmed, err := api.LiftMatching(ctx, lift, write)
	if err != nil {
		return err
	}
	if write.Preview != nil {
		return printPreview(t, write.Preview)
	}
	if t.JSON() {
		if err := t.PrintJSON(wire.Page[client.Block]{Items: blocks}); err != nil {
			return err
		}
	}
	for i := range blocks {
		w := client.Written{Block: blocks[i], Confirmed: true}
		if !t.JSON() {
			if err := printWritten(ctx, t, api, w, c.Wait); err != nil {
				return err
			}
		}
	}
	if confirmed {
		return nil
	}
	return unconfirmed(together(blocks))
}

// unconfirmed returns the error for a change that is committed, but that not all live nodes have confirmed in time.
func unconfirmed(b *client.Block) error {
	if len(b.NotCutOff) > 0 {
		return notCutOff(b)
	}
	if enforced := notLifted(b); len(enforced.VMs) > 0 {
		return enforced
	}
	var missing []string
	for _, u := range b.Unconfirmed {
		missing = append(missing, u.Node)
	}
	return &cli.UnconfirmedError{Nodes: missing}
}

// BlockReceiptsCmd shows which nodes have the last change of a block.
type BlockReceiptsCmd struct {
	ID   string        `arg:"" names:"any-block" help:"Id of the block, for example b17."`
	Wait time.Duration `placeholder:"DURATION" help:"Wait until every live node has the block in its kernel, but at most for this time (100ms to 60s)."`
}

// Run implements the command. The exit code is 6 if a live node has not confirmed the block by the end of a wait.
func (c *BlockReceiptsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	r, err := api.BlockReceipts(ctx, c.ID, c.Wait)
	if err != nil {
		return err
	}
	if t.JSON() {
		if err := t.PrintJSON(r); err != nil {
			return err
		}
	} else {
		table := cli.NewTable(t, "NODE", "CONFIRMED", "INDEX", "SINCE")
		for _, n := range r.Receipts {
			table.Row(n.Node, "yes", strconv.FormatUint(n.Index, 10), cli.LocalTime(n.At))
		}
		for _, n := range r.Unconfirmed {
			table.Row(n.Node, "NO", "", cli.LocalTime(n.Since)+because(n.Why))
		}
		if err := table.Flush(); err != nil {
			return err
		}
		cli.Printf(t, "needs index %d; the slowest node has %d in its kernel\n", r.Index, r.EnforcedIndex)
	}
	if c.Wait == 0 || r.Complete {
		return nil
	}
	return unconfirmed(&client.Block{Unconfirmed: r.Unconfirmed})
}
