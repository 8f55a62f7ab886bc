package main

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
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
)

// newNodeFlags are the flags of the commands that prepare a machine.
type newNodeFlags struct {
	configFlag
	ID        string     `name:"id" help:"If the config has no node.id yet: the node's id. Without it, the machine's name."`
	Listen    netip.Addr `name:"address" placeholder:"ADDRESS" help:"If the config has no node.id yet: the address at which the other nodes reach this one. Without it, it is found."`
	WatchOnly bool       `help:"If the config has no node.id yet: this node sees everything and touches no packet."`
}

// newNode is the config of a machine that is to become a node.
type newNode struct {
	agent.Config
	flags  *newNodeFlags
	blank  *setup.Blank // nil if the admin has written the config
	values setup.Values
}

// load reads the config, and fills in what a blank one lacks, without writing it. from is the address with which this machine has reached
// the fleet, if it has.
func (f *newNodeFlags) load(from netip.Addr) (n *newNode, err error) {
	n = &newNode{flags: f, blank: setup.ReadBlank(f.Config)}
	if n.blank == nil {
		if n.Config, err = agent.LoadConfig(f.Config, features()...); err != nil {
			return nil, err
		}
		otherAddress := f.Listen.IsValid() && !strings.HasPrefix(strings.TrimPrefix(n.Cluster.Listen, "["), f.Listen.String())
		if f.ID != "" && f.ID != n.Node.ID || otherAddress || f.WatchOnly && !n.Node.WatchOnly {
			return nil, usagef("%s is filled in already, and says otherwise than --id, --address or --watch-only; change it there", f.Config)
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
		return nil, usageError{err}
	}
	return n, n.parse()
}

func (n *newNode) parse() (err error) {
	if n.Config, err = agent.ParseConfig(n.blank.Filled(n.values), features()...); err != nil {
		return fmt.Errorf("%s: %w", n.flags.Config, err)
	}
	return nil
}

// save writes a config that was filled in. It is called once the node is a member, so that a failed attempt leaves the file as it was.
func (n *newNode) save(g *Globals) error {
	if n.blank == nil {
		return nil
	}
	if err := setup.Write(n.flags.Config, n.blank.Filled(n.values)); err != nil {
		return fmt.Errorf("this node is a member as %s, but its config can't be written: %w", n.Node.ID, err)
	}
	if !g.JSON() {
		g.printf("wrote %s: node %s at %s, hypervisor %v\n", cell(n.flags.Config), cell(n.Node.ID), n.values.Address, n.Inventory.Driver)
	}
	return nil
}

// joinFlags are the flags of init and join.
type joinFlags struct {
	newNodeFlags
	SkipCheck bool `help:"Do not check the machine first; see palisade check."`
	IfMissing bool `help:"If this node is a member already, say so and exit with 0."`
}

// check refuses a machine that can't work as a member.
func (f *joinFlags) check(ctx context.Context, g *Globals, o setup.Options) error {
	if f.SkipCheck {
		return nil
	}
	found := setup.Check(ctx, o)
	if !g.JSON() {
		g.printFindings(slices.DeleteFunc(slices.Clone(found), func(f setup.Finding) bool { return f.Result == setup.Failed }))
	}
	if err := failures(found); err != nil {
		return fmt.Errorf("%w\nnothing was changed; --skip-check goes on all the same", err)
	}
	return nil
}

// alreadyMember handles --if-missing on a node that is already a member: it only makes sure that the service runs.
func (f *joinFlags) alreadyMember(ctx context.Context, g *Globals, n *newNode) error {
	if _, err := setup.StartService(ctx, f.Config); err != nil {
		return err
	}
	return g.alreadySo("node " + n.Node.ID + " is a member")
}

// alreadySo says that a command with --if-missing had nothing to do.
func (g *Globals) alreadySo(what string) error {
	if g.JSON() {
		return g.PrintJSON(map[string]bool{"already": true})
	}
	g.notef("already so: %s\n", cell(what))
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

func (g *Globals) printFindings(found []setup.Finding) {
	for _, f := range found {
		g.printf("%-8s %-11s %s\n", f.Result, f.Check, cell(f.Text))
	}
}

// CheckCmd tests whether this machine can work as a node.
type CheckCmd struct {
	newNodeFlags
	Token string `arg:"" optional:"" help:"Before joining: a join token, or - to read it from the input. A member then tries this machine's ports; the token is not used up."`
}

func (c *CheckCmd) Run(ctx context.Context, g *Globals) error {
	var o setup.Options
	var from netip.Addr
	var err error
	if c.Token != "" || g.TokenFile != "" {
		if o.Token, err = g.joinToken(c.Token); err == nil {
			o.Member, from, err = reachFleet(ctx, "", o.Token)
		}
		if err != nil {
			return err
		}
	}
	n, err := c.load(from)
	if err != nil {
		return err
	}
	o.Config, o.Peers = n.Config, peersOf(ctx, &n.Config)
	found := setup.Check(ctx, o)
	if g.JSON() {
		err = g.PrintJSON(map[string]any{"items": found})
	} else {
		g.printFindings(found)
	}
	if failures(found) != nil {
		return errors.New("this machine can't work as a member until what has failed is mended")
	}
	return err
}

// peersOf returns the TCP addresses of some other members, if the agent of this node knows any.
func peersOf(ctx context.Context, cfg *agent.Config) (addresses []string) {
	const limit = 10
	api, err := client.New(client.Options{Socket: cfg.API.Socket, RetryFor: -1})
	if err != nil {
		return nil
	}
	for n, err := range api.Nodes(ctx) {
		if err != nil || len(addresses) >= limit {
			break
		}
		if n.ID != cfg.Node.ID && n.State != "retired" && n.Address != "" {
			addresses = append(addresses, n.Address, n.Gossip)
		}
	}
	return addresses
}
