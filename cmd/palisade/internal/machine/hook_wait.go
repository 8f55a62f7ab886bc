package machine

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/internal/linux/bootwait"
)

// HookWaitCmd is the program of palisade-wait.service. Hypervisors start when it has ended, whatever its result.
type HookWaitCmd struct {
	Limit time.Duration `arg:"" help:"How long to wait at most, such as 90s."`
}

// Run implements the command.
func (c *HookWaitCmd) Run(ctx context.Context, g *cli.Globals) error {
	dir, packaged := bootwait.FromEnvironment()
	if !packaged {
		return cli.Usagef("only palisade-wait.service runs this command")
	}
	if bootIsOver(ctx) {
		cli.Printf(g, "this machine is not booting, so VMs do not wait\n")
		return nil
	}
	cfg, _ := agent.BootConfig(setup.ConfigOfService, g.Build.Features()...) // palisade-boot and the agent report an invalid config
	if err := dir.Wait(ctx, c.Limit, func() bool { return agent.Enforces(cfg) }); err != nil {
		return err
	}
	if agent.Enforces(cfg) {
		cli.Printf(g, "the agent is ready, so VMs may start\n")
	} else {
		cli.Printf(g, "this node is in no fleet, bypassed or in watch-only mode, so VMs do not wait\n")
	}
	return nil
}

// bootIsOver reports whether systemd has finished booting. It returns false if systemd gives no answer, since the wait has a limit anyway.
func bootIsOver(ctx context.Context) bool {
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails in every state but "running"
	return slices.Contains([]string{"running", "degraded", "stopping"}, strings.TrimSpace(string(state)))
}
