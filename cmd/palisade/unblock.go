package main

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/httpapi/client"
)

// UnblockCmd lifts the only block on a target.
type UnblockCmd struct {
	Target string `arg:"" help:"Address, CIDR, VM id, or a name that only one VM has; an account or list with its flag. Or the id of a block."`
	Sort
	Waiting
}

// Run implements the command. It never chooses between blocks: each has its own reason, and somebody else may have made it.
func (c *UnblockCmd) Run(ctx context.Context, g *Globals, api *client.Client) error {
	lift := func(id string) error { return (&BlockLiftCmd{IDs: []string{id}, Waiting: c.Waiting}).Run(ctx, g) }
	if c.Sort == (Sort{}) && blockID.MatchString(c.Target) {
		if _, err := api.VM(ctx, c.Target); !isNotFound(err) {
			return usagef("%s can be a block or a VM: palisade block lift %[1]s, or palisade unblock --vm %[1]s", cell(c.Target))
		}
		return lift(c.Target)
	}
	t := c.target(c.Target)
	var open []client.Block
	for _, state := range []string{"active", "pending"} {
		for b, err := range api.Blocks(ctx, client.BlockFilter{VM: t.VM, Prefix: t.Prefix, Account: t.Account, List: t.List, State: state}) {
			if err != nil {
				return err
			}
			open = append(open, b)
		}
	}
	switch {
	case len(open) == 1:
		return lift(open[0].ID)
	case len(open) == 0:
		(&BlockLsCmd{Target: c.Target, Sort: c.Sort, State: "active"}).noteOthers(ctx, g, api, nil)
		return fmt.Errorf("no block is on exactly %s, so nothing was lifted", cell(c.Target))
	case !g.JSON():
		if err := g.printBlocks(open, "all", time.Now()); err != nil {
			return err
		}
	}
	return usagef("%d blocks are on %s, and none was lifted; choose: palisade block lift ID", len(open), cell(c.Target))
}
