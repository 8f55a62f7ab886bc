package main

import (
	"context"
	"os"
	"strings"

	"github.com/palisade/palisade/agent"
)

// NodeBypassCmd takes Palisade out of this node's packet path.
type NodeBypassCmd struct {
	configFlag
	Undo bool `help:"End the bypass: all blocks are in force again."`
}

func (c *NodeBypassCmd) Run(ctx context.Context, g *Globals) error {
	if len(g.Server) > 0 || os.Geteuid() != 0 {
		return usagef("this acts on the node where it runs: run it there as root, without --server")
	}
	cfg, err := agent.BootConfig(c.Config, features()...) // a broken config must not stand in the way of an emergency
	if err != nil {
		g.notef("%s; going on with the data directory %s\n", clean(err.Error()), cell(cfg.DataDir))
	}
	if c.Undo {
		return c.undo(ctx, g, cfg)
	}
	moved, err := agent.Bypass(ctx, cfg)
	switch {
	case err != nil:
		return err
	case g.JSON():
		return g.PrintJSON(map[string]any{"bypassed": true, "moved_vms": append([]string{}, moved...)})
	}
	g.printf("Palisade is bypassed on this node, also after a reboot: blocked VMs are ONLINE here. To end that: palisade node bypass --undo\n")
	if len(moved) > 0 {
		g.printf("Links stay for these moved VMs, which have no other way to their network: %s\n", cell(strings.Join(moved, ", ")))
	}
	return nil
}

func (c *NodeBypassCmd) undo(ctx context.Context, g *Globals, cfg agent.Config) error {
	was, enforces, err := agent.EndBypass(ctx, cfg)
	switch {
	case err != nil:
		return err
	case g.JSON():
		return g.PrintJSON(map[string]bool{"bypassed": false, "enforces": enforces})
	case !enforces:
		g.printf("this node is not bypassed, but it only watches: see palisade watch-only\n")
	case was:
		g.printf("the bypass has ended: the blocks in this node's kernel are in force again\n")
	default:
		g.printf("this node was not bypassed\n")
	}
	return nil
}
