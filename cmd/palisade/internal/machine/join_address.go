package machine

import (
	"context"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/internal/util/console"
)

// relocate gives a member its own new address, the address of another member, or both.
func (c *JoinCmd) relocate(ctx context.Context, t console.Terminal, cfg agent.Config, member string) error {
	if !c.Listen.IsValid() {
		return meet(t, cfg, member)
	}
	if err := setup.ChangeAddress(ctx, c.Config, cfg.Cluster.Listen, c.Listen); err != nil {
		return err
	}
	started, err := setup.RestartService(ctx, c.Config)
	if err != nil {
		return err
	}
	if !t.JSON() {
		cli.Printf(t, "wrote %s: node %s at %s; its agent tells the other nodes\n", cli.Cell(c.Config), cli.Cell(cfg.Node.ID), c.Listen)
		if !started {
			cli.Printf(t, "Restart the agent: systemctl restart palisade\n")
		}
	}
	switch {
	case member != "":
		return meet(t, cfg, member)
	case t.JSON():
		return t.PrintJSON(map[string]string{"node": cfg.Node.ID, "listen": c.Listen.String()})
	}
	return nil
}

// meet gives this node, which is already a member, another address at which to look for its fleet.
func meet(t console.Terminal, cfg agent.Config, address string) error {
	if err := agent.Meet(cfg, address); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(map[string]string{"node": cfg.Node.ID, "address": address})
	}
	cli.Printf(t, "this node is a member of its fleet: while it hears no leader, it looks for the others at %s too\n", cli.Cell(address))
	return nil
}
