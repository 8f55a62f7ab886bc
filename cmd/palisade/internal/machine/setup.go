package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/util/console"
)

// newNodeFlags are the flags of the commands that prepare a machine.
type newNodeFlags struct {
	configFlag
	ID        string     `name:"id" help:"If the config has no node.id yet: the node's id. Without it, the machine's name."`
	Listen    netip.Addr `name:"address" placeholder:"ADDRESS" help:"If the config has no node.id yet: the address at which the other nodes reach this one. Without it, it is found. For join on a member, without a token: its new address."`
	WatchOnly bool       `help:"If the config has no node.id yet: this node sees everything and touches no packet."`
}

// newNode is the config of a machine that is to become a node.
type newNode struct {
	agent.Config
	flags    *newNodeFlags
	features func() []feature.Feature
	blank    *setup.Blank // nil if the admin has written the config
	values   setup.Values
	// renumbered is the text of a filled-in config in which a retired id was replaced, until it is written.
	renumbered string
}

// load reads the config, and fills in what a blank one lacks, without writing it. from is the address with which this machine has reached
// the fleet, if it has.
func (f *newNodeFlags) load(g *cli.Globals, from netip.Addr) (n *newNode, err error) {
	n = &newNode{flags: f, features: g.Build.Features, blank: setup.ReadBlank(f.Config)}
	if n.blank == nil {
		if n.Config, err = agent.LoadConfig(f.Config, n.features()...); err != nil {
			return nil, err
		}
		listen, _ := netip.ParseAddrPort(n.Cluster.Listen) // the config was validated
		otherAddress := f.Listen.IsValid() && f.Listen != listen.Addr()
		renumbered := f.ID == n.Node.Name && strings.HasPrefix(n.Node.ID, f.ID+"-")
		if f.ID != "" && f.ID != n.Node.ID && !renumbered || otherAddress || f.WatchOnly && !n.Node.WatchOnly {
			return nil, cli.Usagef("%s is filled in already, and says otherwise than --id, --address or --watch-only; change it there", f.Config)
		}
		if id := setup.Successor(&n.Config); id != "" { // a join was interrupted before it wrote the config
			return n, n.replaceID(id, setup.Unnumbered(n.Node))
		}
		return n, nil
	}
	set, _ := netip.ParseAddrPort(n.blank.Listen)
	n.values = setup.Values{ID: f.ID, Address: cmp.Or(set.Addr(), f.Listen, from), Driver: setup.Hypervisor(os.DirFS("/")),
		WatchOnly: f.WatchOnly}
	if n.values.ID == "" {
		n.values.ID, err = setup.HostID()
	}
	if err == nil && !n.values.Address.IsValid() {
		n.values.Address, err = setup.OnlyAddress()
	}
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	if err := n.parse(); err != nil {
		return nil, err
	}
	return n, n.resume()
}

// resume takes the id with which an interrupted command has made this machine a member. It refuses the identity of a node at another
// address: the disk may be a copy, whose agent would replace that node.
func (n *newNode) resume() error {
	id := setup.MemberID(&n.Config)
	switch {
	case id == "":
		return nil
	case !setup.HasMembersAddress(&n.Config):
		return fmt.Errorf("this node belongs to a fleet already, as %s at another address. If its disk is a copy, move %s aside; "+
			"otherwise give the earlier --address, or fill in %s", id, n.DataDir, n.flags.Config)
	case strings.HasPrefix(id, n.values.ID+"-"):
		n.values.ID, n.values.Name = id, n.values.ID
	case n.flags.ID == "":
		n.values.ID = id
	}
	return n.parse()
}

// replaceID changes the id in a config that is filled in, without writing it.
func (n *newNode) replaceID(id, name string) (err error) {
	if n.renumbered, err = setup.WithID(n.flags.Config, id, name); err != nil {
		return err
	}
	if n.Config, err = agent.ParseConfig(n.renumbered, n.features()...); err != nil || n.Node.ID != id {
		return errors.Join(fmt.Errorf("the node.id in %s was retired; change it to a new id, such as %q", n.flags.Config, id), err)
	}
	return nil
}

// renumber gives a machine its old name with a new id, because ids are never used again.
func (n *newNode) renumber(name string, number int) error {
	if n.blank == nil {
		return n.replaceID(setup.NumberedID(name, number), name)
	}
	n.values.ID, n.values.Name = setup.NumberedID(name, number), name
	return n.parse()
}

func (n *newNode) checkOptions() setup.Options {
	o := setup.Options{Config: n.Config}
	if n.blank != nil {
		o.BlankConfig = n.flags.Config
	}
	return o
}

// finish does the steps that are left once this node has its identity, and reports whether systemd runs the agent. It can be repeated.
func (n *newNode) finish(ctx context.Context, t console.Terminal) (started bool, err error) {
	if id := setup.MemberID(&n.Config); id != n.Node.ID {
		return false, fmt.Errorf("this node belongs to a fleet already, as %q and not as %q; see %s", id, n.Node.ID, n.DataDir)
	}
	if err := errors.Join(setup.Retired(&n.Config), datadir.HandOver(n.DataDir)); err != nil {
		return false, err
	}
	if err := n.save(t); err != nil {
		return false, err
	}
	if !setup.IsService(ctx, n.flags.Config) {
		return false, nil
	}
	changes := setup.GrantAccess(ctx, &n.Inventory)
	reportFindings(t, changes...)
	if n.renumbered != "" || slices.ContainsFunc(changes, func(f setup.Finding) bool { return f.Result == setup.OK }) {
		return setup.RestartService(ctx, n.flags.Config) // the agent gets its id and its groups when it starts
	}
	return setup.StartService(ctx, n.flags.Config)
}

func (n *newNode) parse() (err error) {
	if n.Config, err = agent.ParseConfig(n.blank.Filled(n.values), n.features()...); err != nil {
		return fmt.Errorf("%s: %w", n.flags.Config, err)
	}
	return nil
}

// save writes a config that was changed. It is called once the node is a member, so that a failed attempt leaves the file as it was.
func (n *newNode) save(t console.Terminal) error {
	text, change := n.renumbered, "in place of a retired id"
	if n.blank != nil {
		text, change = n.blank.Filled(n.values), fmt.Sprintf("at %s, hypervisor %v", n.values.Address, n.Inventory.Driver)
	}
	if text == "" {
		return nil
	}
	if err := setup.Write(n.flags.Config, text); err != nil {
		return fmt.Errorf("this node is a member as %s, but its config can't be written: %w; fix that, and repeat the command", n.Node.ID, err)
	}
	if !t.JSON() {
		cli.Printf(t, "wrote %s: node %s %s\n", cli.Cell(n.flags.Config), cli.Cell(n.Node.ID), change)
	}
	return nil
}

// joinFlags are the flags of init and join.
type joinFlags struct {
	newNodeFlags
	SkipCheck bool `help:"Do not check the machine first; see palisade check."`
	IfMissing bool `help:"If this node is a member already, succeed without waiting for its agent."`
}

// check refuses a machine that can't work as a member.
func (f *joinFlags) check(ctx context.Context, t console.Terminal, o setup.Options) error {
	if f.SkipCheck {
		return nil
	}
	o.GrantsAccess = setup.IsService(ctx, f.Config)
	found := setup.Check(ctx, o)
	if !t.JSON() {
		printFindings(t, slices.DeleteFunc(slices.Clone(found), func(f setup.Finding) bool { return f.Result == setup.Failed }))
	}
	if err := failures(found); err != nil {
		return fmt.Errorf("%w\nnothing was changed; --skip-check goes on all the same", err)
	}
	return nil
}

func failures(found []setup.Finding) (err error) {
	for _, f := range found {
		if f.Result == setup.Failed {
			err = errors.Join(err, errors.New(f.Text))
		}
	}
	return err
}

func printFindings(t console.Terminal, found []setup.Finding) {
	for _, f := range found {
		cli.Printf(t, "%-8s %-11s %s\n", f.Result, f.Check, cli.Cell(f.Text))
	}
}
