package machine

import (
	"context"
	"os"
	"strings"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/util/console"
)

// NodeBypassCmd takes Palisade out of this node's packet path.
type NodeBypassCmd struct {
	configFlag
	Undo bool `help:"End the bypass: all blocks are in force again."`
}

// Run implements the command.
func (c *NodeBypassCmd) Run(ctx context.Context, g *cli.Globals) error {
	if len(g.Server) > 0 || os.Geteuid() != 0 {
		return cli.Usagef("this acts on the node where it runs: run it there as root, without --server")
	}
	cfg, err := agent.BootConfig(c.Config, g.Build.Features()...) // a broken config must not stand in the way of an emergency
	if err != nil {
		g.Note("%s; going on with the data directory %s\n", cli.Clean(err.Error()), cli.Cell(cfg.DataDir))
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
	cli.Printf(g, "Palisade is bypassed on this node, also after a reboot: blocked VMs are ONLINE here. To end that: palisade node bypass --undo\n")
	if len(moved) > 0 {
		cli.Printf(g, "Tunnels stay for these moved VMs, which have no other way to their network: %s\n", cli.Cell(strings.Join(moved, ", ")))
	}
	return nil
}

func (c *NodeBypassCmd) undo(ctx context.Context, t console.Terminal, cfg agent.Config) error {
	was, enforces, err := agent.EndBypass(ctx, cfg)
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(map[string]bool{"bypassed": false, "enforces": enforces})
	case !enforces:
		cli.Printf(t, "this node is not bypassed, but it only watches: see palisade watch-only\n")
	case was:
		cli.Printf(t, "the bypass has ended: the blocks in this node's kernel are in force again\n")
	default:
		cli.Printf(t, "this node was not bypassed\n")
	}
	return nil
}
