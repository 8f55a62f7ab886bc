package demo

import (
	"context"
	"fmt"
	"syscall"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/util/console"
)

// demoNode has the arguments of the commands for one node's agent.
type demoNode struct {
	demoState
	Node string `arg:"" help:"Name of the node, such as node-1."`
}

type demoStopCmd struct{ demoNode }

func (c *demoStopCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	n, err := f.Node(c.Node)
	if err != nil {
		return err
	}
	if !n.Agent.Alive() {
		return fmt.Errorf("the agent of %s does not run; start it with: palisade demo start %[1]s", c.Node)
	}
	if err := f.KillAgent(ctx, c.Node, syscall.SIGTERM); err != nil {
		return err
	}
	return cli.PrintDone(t, "the agent of %s is stopped, and its kernel keeps all blocks; start it with: palisade demo start %[1]s\n", c.Node)
}

type demoStartCmd struct{ demoNode }

func (c *demoStartCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	if err := f.LaunchAgent(ctx, c.Node); err != nil {
		return err
	}
	if err := f.AwaitAnswer(ctx, c.Node); err != nil {
		return fmt.Errorf("the agent of %s does not answer; see %s: %w", c.Node, f.AgentLog(c.Node), err)
	}
	return cli.PrintDone(t, "the agent of %s runs\n", c.Node)
}
