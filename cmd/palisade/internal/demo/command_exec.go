package demo

import (
	"context"
	"net/netip"
	"os"
	"syscall"
)

// demoExecCmd runs a command in the demo's network. Unlike "ip netns exec", it also works without root.
type demoExecCmd struct {
	demoState
	Where   string   `arg:"" help:"A node, a light VM, or \"outside\" for the host that stands for the internet."`
	Command []string `arg:"" help:"The command and its arguments, after \"--\"."`
}

func (c *demoExecCmd) Run(ctx context.Context) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	cmd, err := f.Command(ctx, c.Where, c.Command...)
	if err != nil {
		return err
	}
	return syscall.Exec(cmd.Path, cmd.Args, os.Environ())
}

type demoHoldCmd struct {
	Dir string `arg:""`
}

func (c *demoHoldCmd) Run(ctx context.Context) error { return Hold(ctx, c.Dir) }

type demoVisitCmd struct {
	Servers []netip.Addr `arg:""`
}

func (c *demoVisitCmd) Run(ctx context.Context) error {
	Visit(ctx, c.Servers)
	return nil
}
