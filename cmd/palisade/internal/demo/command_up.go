package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/util/console"
)

type demoUpCmd struct {
	demoState
	Nodes         int    `default:"3" help:"How many nodes, 1 to 32."`
	Segments      int    `default:"1" help:"Number of subnets into which the nodes are divided, behind one router. VMs keep their connections when they migrate to another."`
	Subnet        int    `default:"90" placeholder:"N" help:"The fleet has the addresses 10.N.0.0/16 and fdN::/64, and those of the next subnets. N is 1 to 90 (default ${default}). Choose others if your network uses these."`
	GuestsPerNode int    `default:"2" help:"Number of VMs on each node."`
	Guests        string `default:"netns" enum:"netns,qemu" help:"Light VMs (netns), or real QEMU VMs under libvirt (qemu)."`
	Database      bool   `help:"Also start a MariaDB server, in which the agents keep their record."`
	Apps          bool   `help:"Also lend four machines to the fleet, three of them behind routers, and run a small web site on them."`
	Hoster        bool   `help:"Make the VMs of six customers, with private networks, NAT, a failover address and DHCP, instead of the usual ones."`
	Sample        bool   `help:"Add customers, traffic, a scheduled block, a list, a quota, an incident, an abuse report and a login, and print only a summary."`
	Prefix        string `help:"First part of the names of the network namespaces (default pal, or pal2 and so on while another demo has it)."`

	RTT  time.Duration `name:"rtt" placeholder:"DURATION" help:"Put the last node this far away, or the last subnet with --segments: a round-trip time such as 150ms."`
	Loss float64       `placeholder:"PERCENT" help:"Drop this percentage of the packets to and from the last node or subnet."`
}

// demoUpOutput is what up prints as JSON: the status, and the steps of the proof.
type demoUpOutput struct {
	fleet.Status
	Proof        []fleet.Step `json:"proof"`
	CustomerPage string       `json:"customer_page,omitempty"` // of the last VM's owner
	Login        *Login       `json:"login,omitempty"`         // with --sample
}

// demoCustomerPort is where the nodes listen for customers, inside their namespaces.
const demoCustomerPort = "8443"

// build checks the flags, and builds the fleet. Without root, it first enters a user namespace.
func (c *demoUpCmd) build(ctx context.Context, self string, progress func(string)) (*fleet.Fleet, error) {
	if c.Sample && (c.Hoster || c.Guests != fleet.GuestsNetns || c.Nodes*c.GuestsPerNode < SampleVMs) {
		return nil, cli.Usagef("--sample needs at least %d light VMs, and can't be combined with --hoster or --guests qemu", SampleVMs)
	}
	if err := Prepare(ctx, c.State); err != nil {
		return nil, err
	}
	config := fmt.Sprintf("[customer]\nlisten = %q\n", ":"+demoCustomerPort)
	if Rootless() {
		if c.Apps || c.Database || c.Hoster || c.Guests != fleet.GuestsNetns {
			return nil, errors.New("--apps, --database, --hoster and --guests qemu need root")
		}
		config += "[sense]\ncounters = \"interfaces\"\n" // a user namespace can't load eBPF programs
	}
	if c.Apps {
		if _, err := container.Runtime(ctx); err != nil {
			return nil, err
		}
	}
	guests := c.GuestsPerNode
	if guests == 0 {
		guests = -1 // fleet.Up takes 0 for the default
	}
	return fleet.Up(ctx, fleet.Options{
		Dir: c.State, Binary: self, Prefix: c.Prefix, Nodes: c.Nodes, Segments: c.Segments, Subnet: c.Subnet, GuestsPerNode: guests,
		Guests: c.Guests, Database: c.Database, Apps: c.Apps, Hoster: c.Hoster, Progress: progress, Config: config,
		Distance: fleet.Distance{RoundTrip: c.RTT, LossPercent: c.Loss}, Moves: c.Guests == fleet.GuestsQEMU,
	})
}

func (c *demoUpCmd) Run(ctx context.Context, t console.Terminal) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	began := time.Now()
	say := func(line string) { t.Note("%6.1fs  %s\n", time.Since(began).Seconds(), line) }
	f, err := c.build(ctx, self, say)
	down := "palisade demo down --state " + c.State
	switch {
	case errors.Is(err, fleet.ErrUp):
		return fmt.Errorf("%w (palisade demo status --state %s shows it; %s removes it)", err, c.State, down)
	case errors.Is(err, fleet.ErrHalf):
		return fmt.Errorf("%w: %s", err, down)
	case err != nil && f != nil:
		t.Note("What was built stays for a look; remove it with: %s\n", down)
		return err
	case err != nil:
		if _, loadErr := fleet.Load(c.State); Rootless() && loadErr != nil && !errors.Is(loadErr, fleet.ErrHalf) {
			err = errors.Join(err, Release(c.State)) // no fleet uses the namespace
		}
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
	if c.Sample {
		say("adding customers, traffic, blocks and a VM that sends spam")
		if out.Login, err = AddSample(ctx, f); err != nil {
			return fmt.Errorf("the fleet is up, but its sample data is incomplete: %w", err)
		}
	}
	if all := f.Guests(); len(all) > 0 {
		guest := all[len(all)-1]
		if c.Sample {
			guest.Owner = SampleCustomer
		}
		if out.CustomerPage, err = f.OpenCustomerPage(ctx, guest, demoCustomerPort); err != nil {
			return fmt.Errorf("the fleet is up, but has no page for customers: %w", err)
		}
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	if c.Sample {
		printSample(t, self, c.State, out)
		return nil
	}
	cli.Printf(t, "\n")
	if err := printDemo(t, out.Status); err != nil {
		return err
	}
	if out.CustomerPage != "" {
		cli.Printf(t, "\nThe customer who has %s sees this page: %s\n", out.Guests[len(out.Guests)-1].Name, out.CustomerPage)
	}
	PrintPage(t, self, out.Status)
	printTries(t, self, c.State, out.Status)
	if socket := f.DatabaseSocket(); socket != "" {
		cli.Printf(t, "  mariadb --default-character-set=utf8mb4 --socket=%s --user=root palisade -e \"SELECT name, reason, state, set_by, began FROM vm_blocks\"\n", socket)
	}
	printSite(t, self, out.Status)
	cli.Printf(t, "Remove the demo with \"%s demo down --state %s\".\n", self, c.State)
	return nil
}
