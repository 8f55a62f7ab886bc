package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// DemoCmd has the commands for the demo fleet: nodes, agents and guests on this one machine.
type DemoCmd struct {
	Up        demoUpCmd        `cmd:"" help:"Build the fleet, and show that it blocks a VM. Needs root."`
	Status    demoStatusCmd    `cmd:"" help:"Show nodes and VMs."`
	Migrate   demoMigrateCmd   `cmd:"" help:"Migrate a running VM to another node."`
	Misbehave demoMisbehaveCmd `cmd:"" help:"Make a VM send mail or scan ports, as a hacked VM does, to see the incident."`
	Panel     demoPanelCmd     `cmd:"" help:"Suspend, unsuspend or reinstall a VM, as the panel of a hoster does."`
	Down      demoDownCmd      `cmd:"" help:"Remove everything that the demo made."`
	Guest     demoGuestCmd     `cmd:"" hidden:"" help:"What a light VM runs: echo on port 7, HTTP on port 80."`
	Site      demoSiteCmd      `cmd:"" hidden:"" help:"Passes connections from this machine on to the example site."`
	Connect   demoConnectCmd   `cmd:"" hidden:"" help:"What a light VM runs while it misbehaves."`
}

// demoState has the flag for the directory of the demo.
type demoState struct {
	State string `default:"/var/tmp/palisade-demo" env:"PALISADE_DEMO" placeholder:"DIR" help:"Directory of the demo (default ${default})."`
}

func (s demoState) load() (*fleet.Fleet, error) {
	f, err := fleet.Load(s.State)
	switch {
	case errors.Is(err, fleet.ErrNotUp):
		return nil, fmt.Errorf("%w (start it with: palisade demo up --state %s)", err, s.State)
	case errors.Is(err, fleet.ErrHalf):
		return nil, fmt.Errorf("%w: palisade demo down --state %s", err, s.State)
	}
	return f, err
}

type demoUpCmd struct {
	demoState
	Nodes         int    `default:"3" help:"How many nodes, 1 to 32."`
	Segments      int    `default:"1" help:"Number of subnets into which the nodes are divided, behind one router. VMs keep their connections when they migrate to another."`
	Subnet        int    `default:"90" placeholder:"N" help:"The fleet has the addresses 10.N.0.0/16 and fdN::/64, and those of the next subnets (default ${default}). Choose others if they are of machines that you know."`
	GuestsPerNode int    `default:"2" help:"Number of VMs on each node."`
	Guests        string `default:"netns" enum:"netns,qemu" help:"Light VMs (netns), or real QEMU VMs under libvirt (qemu)."`
	Database      bool   `help:"Also start a MariaDB server, in which the agents keep their record."`
	Apps          bool   `help:"Also lend four machines to the fleet, three of them behind routers, and run a small web site on them."`
	Hoster        bool   `help:"Make the VMs of six customers, with private networks, NAT, a failover address and DHCP, instead of the usual ones."`
	Prefix        string `help:"First part of the names of the network namespaces (default pal, or pal2 and so on while another demo has it)."`
}

// demoUpOutput is what up prints as JSON: the status, and the steps of the proof.
type demoUpOutput struct {
	fleet.Status
	Proof        []fleet.Step `json:"proof"`
	CustomerPage string       `json:"customer_page,omitempty"` // of the last VM's owner
}

// demoCustomerPort is where the nodes listen for customers, inside their namespaces.
const demoCustomerPort = "8443"

func (c *demoUpCmd) Run(ctx context.Context, g *Globals) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	began := time.Now()
	say := func(line string) { fmt.Fprintf(g.Stderr, "%6.1fs  %s\n", time.Since(began).Seconds(), line) }
	guests := c.GuestsPerNode
	if guests == 0 {
		guests = -1 // fleet.Up takes 0 for the default
	}
	f, err := fleet.Up(ctx, fleet.Options{
		Dir: c.State, Binary: self, Prefix: c.Prefix, Nodes: c.Nodes, Segments: c.Segments, Subnet: c.Subnet, GuestsPerNode: guests,
		Guests: c.Guests, Database: c.Database, Apps: c.Apps, Hoster: c.Hoster, Progress: say,
		Config: fmt.Sprintf("[customer]\nlisten = %q\n", ":"+demoCustomerPort),
	})
	down := "palisade demo down --state " + c.State
	switch {
	case errors.Is(err, fleet.ErrUp):
		return fmt.Errorf("%w (palisade demo status --state %s shows it; %s removes it)", err, c.State, down)
	case errors.Is(err, fleet.ErrHalf):
		return fmt.Errorf("%w: %s", err, down)
	case err != nil && f != nil:
		fmt.Fprintf(g.Stderr, "What was built stays for a look; remove it with: %s\n", down)
		return err
	case err != nil:
		return err
	}
	out := demoUpOutput{Status: f.Status(), Proof: []fleet.Step{}}
	say("the fleet is up; now it proves itself")
	err = f.Prove(ctx, func(s fleet.Step) {
		say(fmt.Sprintf("%s (%v)", s.What, s.Took.Round(100*time.Microsecond)))
		out.Proof = append(out.Proof, s)
	})
	if err != nil {
		return fmt.Errorf("the fleet is up, but did not prove itself: %w", err)
	}
	if all := f.Guests(); len(all) > 0 {
		if out.CustomerPage, err = f.OpenCustomerPage(ctx, all[len(all)-1], demoCustomerPort); err != nil {
			return fmt.Errorf("the fleet is up, but has no page for customers: %w", err)
		}
	}
	if g.JSON() {
		return g.PrintJSON(out)
	}
	g.printf("\n")
	if err := g.printDemo(out.Status); err != nil {
		return err
	}
	if out.CustomerPage != "" {
		g.printf("\nThe customer who has %s sees this page: %s\n", out.Guests[len(out.Guests)-1].Name, out.CustomerPage)
	}
	g.printPage(self, out.Status)
	g.printTries(self, c.State, out.Status)
	if socket := f.DatabaseSocket(); socket != "" {
		g.printf("  mariadb --default-character-set=utf8mb4 --socket=%s --user=root palisade -e \"SELECT name, reason, state, set_by, began FROM vm_blocks\"\n", socket)
	}
	g.printSite(self, out.Status)
	g.printf("Remove the demo with \"%s demo down --state %s\".\n", self, c.State)
	return nil
}

type demoStatusCmd struct{ demoState }

func (c *demoStatusCmd) Run(g *Globals) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	if g.JSON() {
		return g.PrintJSON(f.Status())
	}
	return g.printDemo(f.Status())
}

type demoMigrateCmd struct {
	demoState
	VM   string `arg:"" name:"vm" help:"Id or name of the VM."`
	Node string `arg:"" help:"Node to which it migrates."`
}

func (c *demoMigrateCmd) Run(ctx context.Context, g *Globals) error {
	f, err := c.load()
	if err != nil {
		return err
	}
	m, err := f.Migrate(ctx, c.VM, c.Node)
	return show(g, m, err, func(m *fleet.Migration) error {
		g.printf("%s moved from %s to %s in %v\n", m.VM, m.From, m.To, m.Gone.Sub(m.Incoming).Round(time.Millisecond))
		return nil
	})
}

type demoDownCmd struct{ demoState }

func (c *demoDownCmd) Run(ctx context.Context, g *Globals) error {
	err := fleet.Down(ctx, c.State, func(line string) { fmt.Fprintln(g.Stderr, line) })
	switch {
	case errors.Is(err, fleet.ErrNotUp):
		fmt.Fprintln(g.Stderr, err) // there is nothing to remove
	case err != nil:
		return err
	}
	if g.JSON() {
		return g.PrintJSON(map[string]bool{"down": true})
	}
	g.printf("the demo is down\n")
	return nil
}

type demoGuestCmd struct {
	Name string `default:"guest" help:"What the HTTP answer says."`
}

func (c *demoGuestCmd) Run(ctx context.Context) error { return fleet.ServeGuest(ctx, c.Name) }

type demoSiteCmd struct {
	Address string `arg:""`
}

func (c *demoSiteCmd) Run(ctx context.Context) error { return fleet.ServeSite(ctx, c.Address) }
