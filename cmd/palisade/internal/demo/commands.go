package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/deploy/fleet/relay"
	"github.com/palisade/palisade/internal/util/console"
)

// Commands has the commands for the demo fleet: nodes, agents and guests on this one machine.
type Commands struct {
	Up        demoUpCmd        `cmd:"" help:"Build the fleet, and show that it blocks a VM. Without root, it runs in a user namespace."`
	Status    demoStatusCmd    `cmd:"" help:"Show nodes and VMs."`
	Migrate   demoMigrateCmd   `cmd:"" help:"Migrate a running VM to another node."`
	Stop      demoStopCmd      `cmd:"" help:"Stop the agent of a node. Its kernel goes on enforcing all blocks."`
	Start     demoStartCmd     `cmd:"" help:"Start the agent of a node again."`
	Misbehave demoMisbehaveCmd `cmd:"" help:"Make a VM send mail or scan ports, as a hacked VM does, to see the incident."`
	Attack    demoAttackCmd    `cmd:"" help:"Send a small flood to a VM from outside, and lower its threshold flood_in, to see the response."`
	Panel     demoPanelCmd     `cmd:"" help:"Suspend, unsuspend or reinstall a VM, as the panel of a hoster does."`
	Exec      demoExecCmd      `cmd:"" help:"Run a command on a node, in a VM, or outside of the fleet."`
	Down      demoDownCmd      `cmd:"" help:"Remove everything that the demo made."`
	Guest     demoGuestCmd     `cmd:"" hidden:"" help:"What a light VM runs: echo on port 7, HTTP on port 80."`
	Site      demoSiteCmd      `cmd:"" hidden:"" help:"Passes connections from this machine on to the example site."`
	Connect   demoConnectCmd   `cmd:"" hidden:"" help:"What a light VM runs while it misbehaves."`
	Visit     demoVisitCmd     `cmd:"" hidden:"" help:"Downloads files from light VMs, as their visitors do."`
	Relay     demoRelayCmd     `cmd:"" hidden:"" help:"Delays and drops the packets of a distant machine."`
	Hold      demoHoldCmd      `cmd:"" hidden:"" help:"Keeps the user namespace of a demo without root open."`
}

// demoState has the flag for the directory of the demo.
type demoState struct {
	State string `default:"/var/tmp/palisade-demo" env:"PALISADE_DEMO" placeholder:"DIR" help:"Directory of the demo (default ${default})."`
}

func (s demoState) load() (*fleet.Fleet, error) {
	if err := Enter(s.State); err != nil {
		return nil, err
	}
	f, err := fleet.Load(s.State)
	switch {
	case errors.Is(err, fleet.ErrNotUp):
		return nil, fmt.Errorf("%w (start it with: palisade demo up --state %s)", err, s.State)
	case errors.Is(err, fleet.ErrHalf):
		return nil, fmt.Errorf("%w: palisade demo down --state %s", err, s.State)
	}
	return f, err
}

type demoStatusCmd struct{ demoState }

func (c *demoStatusCmd) Run(_ context.Context, t console.Terminal) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(f.Status())
	}
	return printDemo(t, f.Status())
}

type demoMigrateCmd struct {
	demoState
	VM   string `arg:"" name:"vm" help:"Id or name of the VM."`
	Node string `arg:"" help:"Node to which it migrates."`
}

func (c *demoMigrateCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	to, err := f.Node(c.Node)
	if err != nil {
		return err
	}
	if !to.Agent.Alive() { // light guests have no hook that would refuse
		return fmt.Errorf("the agent of %s does not run and may have missed a block, so no VM may migrate there; start it with: "+
			"palisade demo start %[1]s", c.Node)
	}
	m, err := f.Migrate(ctx, c.VM, c.Node)
	return cli.Show(t, m, err, func(m *fleet.Migration) error {
		cli.Printf(t, "%s moved from %s to %s in %v\n", m.VM, m.From, m.To, m.Gone.Sub(m.Incoming).Round(time.Millisecond))
		return nil
	})
}

type demoDownCmd struct{ demoState }

func (c *demoDownCmd) Run(ctx context.Context, t console.Terminal) error {
	if err := c.remove(ctx, t); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(map[string]bool{"down": true})
	}
	cli.Printf(t, "the demo is down\n")
	return nil
}

func (c *demoDownCmd) remove(ctx context.Context, t console.Terminal) error {
	if Emulated(c.State) {
		return RemoveVM(ctx, c.State)
	}
	if err := Enter(c.State); err != nil {
		return err
	}
	err := fleet.Down(ctx, c.State, func(line string) { t.Note("%v\n", line) })
	switch {
	case errors.Is(err, fleet.ErrNotUp):
		t.Note("%v\n", err) // there is nothing to remove
	case err != nil:
		return err
	}
	return Release(c.State)
}

type demoGuestCmd struct {
	Name string `default:"guest" help:"What the HTTP response says."`
}

func (c *demoGuestCmd) Run(ctx context.Context) error { return fleet.ServeGuest(ctx, c.Name) }

type demoSiteCmd struct {
	Address string `arg:""`
}

func (c *demoSiteCmd) Run(ctx context.Context) error { return fleet.ServeSite(ctx, c.Address) }

type demoRelayCmd struct {
	Delay time.Duration `arg:""`
	Loss  float64       `arg:""`
}

// Run serves the two taps that the fleet has passed to this process, one for each direction.
func (c *demoRelayCmd) Run(ctx context.Context) error {
	failed := make(chan error, 2)
	for _, fd := range []uintptr{3, 4} {
		go func() { failed <- relay.Run(os.NewFile(fd, "tap"), c.Delay, c.Loss) }()
	}
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}
