package main

import (
	"context"
	"fmt"
	"strings"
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
	open, err := openBlocks(ctx, api, c.target(c.Target))
	if err != nil {
		return err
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

// openBlocks returns the active and the pending blocks on exactly one target.
func openBlocks(ctx context.Context, api *client.Client, t client.Target) ([]client.Block, error) {
	var open []client.Block
	for _, state := range []string{"active", "pending"} {
		for b, err := range api.Blocks(ctx, client.BlockFilter{VM: t.VM, Prefix: t.Prefix, Account: t.Account, List: t.List, State: state}) {
			if err != nil {
				return nil, err
			}
			open = append(open, b)
		}
	}
	return open, nil
}

// candidates returns a line for each block on the target that was given in the place of an id, or "" if the fleet can't be asked.
func (c *BlockLiftCmd) candidates(ctx context.Context, g *Globals) string {
	api, err := g.Client()
	if err != nil || len(c.IDs) != 1 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	open, _ := openBlocks(ctx, api, c.target(c.IDs[0]))
	var lines strings.Builder
	for _, b := range open {
		fmt.Fprintf(&lines, "\n  palisade block lift %s  # %s, %s, reason %s", b.ID, b.State, b.Kind, cell(b.Reason))
	}
	return lines.String()
}
