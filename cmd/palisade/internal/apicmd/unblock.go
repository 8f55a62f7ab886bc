package apicmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// UnblockCmd lifts a block on a target: now, at a time, or for a while.
type UnblockCmd struct {
	Target string `arg:"" names:"target" sets:"within" help:"Address, CIDR, VM, account or list. Or the id of a block."`
	UnblockFlags

	FromList       string `xor:"senders" placeholder:"LIST" help:"Lift the filter of TARGET that was added with this --from-list."`
	ExceptFrom     string `xor:"senders" placeholder:"ADDRESS" help:"Lift the filter of TARGET that was added with this --except-from. Separate several addresses by commas."`
	ExceptFromList string `xor:"senders" placeholder:"LIST" help:"Lift the filter of TARGET that was added with this --except-from-list."`
}

// Run implements the command.
func (c *UnblockCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	if c.Bans || c.Actor != "" || c.VMs {
		if c.liftsFilter() {
			return cli.Usagef("--bans, --actor and --vms lift no filter")
		}
		return (&BlockLiftCmd{IDs: []string{c.Target}, UnblockFlags: c.UnblockFlags}).Run(ctx, t, api)
	}
	if err := c.check(); err != nil {
		return err
	}
	ids, err := c.chooseFilter(ctx, t, api)
	if ids != nil {
		c.From = "" // it has named senders, and the whole filter is meant
	} else if err == nil {
		ids, err = c.choose(ctx, t, api)
	}
	if err != nil {
		return err
	}
	defer c.warnOfAttempts(ctx, t, c.Target, ids...)()
	id, err := c.unblockDuplicates(ctx, t, api, c.Target, ids)
	if err != nil {
		return err
	}
	write := c.write()
	write.IfMatch = c.Revision
	w, err := sendUnblock(ctx, api, id, c.request(c.Target), write)
	return printOutcome(t, write, err, func() error { return printWritten(ctx, t, api, w, c.Wait) })
}

// choose returns the id of the block that is meant, and those of equal ones. It never picks one of several that differ, or one that is on
// more than the target: each block has its own reason, and somebody else may have made it.
func (c *UnblockCmd) choose(ctx context.Context, t console.Terminal, api *client.Client) ([]string, error) {
	if c.From != "" {
		id, err := c.chooseFrom(ctx, t, api)
		return []string{id}, err
	}
	name := cli.Cell(c.Target)
	if c.Sort == (Sort{}) && blockID.MatchString(c.Target) {
		if _, err := api.VM(ctx, c.Target); !cli.IsNotFound(err) {
			return nil, cli.Usagef("%s can be a block or a VM: palisade block lift %[1]s, or palisade unblock --vm %[1]s", name)
		}
		if c.Only || c.Reason != "" {
			return nil, cli.Usagef("--only and --reason go with a VM or an address, as in: palisade unblock 192.0.2.7 --from %s", name)
		}
		return []string{c.Target}, nil
	}
	exact, wider, err := c.candidates(ctx, api)
	switch {
	case err != nil:
		return nil, err
	case c.Only && equalIDs(wider) != nil:
		return equalIDs(wider), nil
	case c.Only && len(wider) == 0:
		return nil, fmt.Errorf("no block on an account, a network or a list applies to %s; to change an exception, give --from BLOCK", name)
	case c.Only:
		return nil, cli.Usagef("%d blocks apply to %s; choose one with --from:%s", len(wider), name, blockLines(wider))
	case equalIDs(exact) != nil:
		return equalIDs(exact), nil
	case len(exact) == 0 && len(wider) > 0:
		return nil, fmt.Errorf("no block is on exactly %s, so nothing was lifted. It is covered by:%s\nTo free only %[1]s, add --only",
			name, blockLines(wider))
	case len(exact) == 0:
		hint := unlistedFilters(ctx, api, c.target(c.Target))
		return nil, fmt.Errorf("no block is on exactly %s%s, so nothing was lifted%s", name, c.withReason(), hint)
	case !t.JSON():
		if err := printBlocks(t, exact, "all", time.Now()); err != nil {
			return nil, err
		}
	}
	hint := "choose by id"
	if slices.ContainsFunc(exact, func(b client.Block) bool { return b.Reason != exact[0].Reason }) {
		hint = "choose with --reason, or"
	}
	return nil, cli.Usagef("%d blocks are on %s, and none was lifted; %s: palisade unblock ID...", len(exact), name, hint)
}

// chooseFrom returns the id of the block that --from names.
func (c *UnblockCmd) chooseFrom(ctx context.Context, t console.Terminal, api *client.Client) (string, error) {
	id, err := resolveBlock(ctx, t, api, c.From, false)
	if cli.IsNotFound(err) { // a list also stands for its filter for all VMs
		_, wider, _ := c.candidates(ctx, api)
		other := func(b client.Block) bool { return !hasSenders(b.Terms, &wire.Peers{List: c.From}, nil) }
		if wider = slices.DeleteFunc(wider, other); len(wider) == 1 {
			return wider[0].ID, nil
		}
	}
	if p, refused := errors.AsType[*client.Problem](err); refused {
		p.Detail = "--from: " + p.Detail
	}
	return id, err
}

// candidates returns the blocks with the wanted reason that are on exactly the target, and those that are on more.
func (c *UnblockCmd) candidates(ctx context.Context, api *client.Client) (exact, wider []client.Block, err error) {
	target := c.target(c.Target)
	exact, wider, err = blocksApplying(ctx, api, []client.Target{target})
	if err == nil && exact == nil && target.Prefix != "" && !c.Prefix { // an address also stands for its VM
		var targets []client.Target
		if targets, err = targetsNamed(ctx, api, c.Target); err == nil {
			exact, wider, err = blocksApplying(ctx, api, targets)
		}
	}
	otherReason := func(b client.Block) bool { return c.Reason != "" && b.Reason != c.Reason }
	return slices.DeleteFunc(exact, otherReason), slices.DeleteFunc(wider, otherReason), err
}

func (c *UnblockCmd) withReason() string {
	if c.Reason == "" {
		return ""
	}
	return " for the reason " + cli.Cell(c.Reason)
}

// openBlocks returns the active and the pending blocks on exactly one target.
func openBlocks(ctx context.Context, api *client.Client, t client.Target) ([]client.Block, error) {
	var open []client.Block
	f := client.BlockFilter{VM: t.VM, Prefix: t.Prefix, Account: t.Account, List: t.List, ToVM: t.ToVM, ToAccount: t.ToAccount}
	for _, f.State = range []string{"active", "pending"} {
		for b, err := range api.Blocks(ctx, f) {
			if err != nil {
				return nil, err
			}
			open = append(open, b)
		}
	}
	return open, nil
}
