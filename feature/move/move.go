// Package move lets a VM keep its address and its connections when it migrates to a node in another subnet: a link stretches its home
// segment to the new node, for this VM alone. docs/guides/move.md describes it for users, and DESIGN.md has the reasons for the design.
package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/homeapi"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/policystep"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

// Config is the section [move] of the config file.
type Config struct {
	// Mode is "on" or "off". With "off", VMs that migrate between this node and another subnet lose their network.
	Mode string `toml:"mode"`
	// Port is the UDP port of links whose home is this node.
	Port uint16 `toml:"port"`
	// Address is where other nodes send the packets of links. Empty: the address of this node's peer port.
	Address string `toml:"address"`
	// AllowClearText permits links of this node that are not encrypted, where encryption can't work.
	AllowClearText bool `toml:"allow_clear_text"`
	// Bridges overrides whether VMs that leave a bridge of this node get a link to it. Its patterns match bridges or their VLANs, as in
	// "vmbr0/100". The first match decides: with "!" before it they get none, otherwise they get one wherever the segment is not heard.
	Bridges []string `toml:"bridges"`
	// Migrate lets Palisade ask this node's hypervisor to migrate VMs to other nodes.
	Migrate bool `toml:"migrate"`
	// Pool has addresses of this node's network, as prefixes. VMs from other networks get one of them in addition to their own.
	Pool []string `toml:"pool"`
	// DNS says how the DNS names of VMs are pointed at these addresses.
	DNS DNSConfig `toml:"dns"`
}

const (
	on, off = "on", "off"
	// defaultPort is the port of VXLAN (RFC 7348).
	defaultPort = 4789
)

// Validate implements feature.Config.
func (c *Config) Validate() error {
	if c.Mode != on && c.Mode != off {
		return fmt.Errorf("mode: %q is neither %q nor %q", c.Mode, on, off)
	}
	if c.Port == 0 {
		return errors.New("port: 0 is not possible")
	}
	if a, err := netip.ParseAddr(c.Address); c.Address != "" && (err != nil || !a.IsGlobalUnicast()) {
		return fmt.Errorf("address: %q is not the address of an interface, such as 10.0.0.1", c.Address)
	}
	if err := validatePatterns(c.Bridges); err != nil {
		return err
	}
	if _, err := c.pool(); err != nil {
		return err
	}
	return c.DNS.validate()
}

// NeedsWireGuard reports whether the node makes tunnels, and may make none in clear text.
func (c *Config) NeedsWireGuard() bool { return c.Mode != off && !c.AllowClearText }

func (c *Config) migrates() bool { return c.Migrate && c.Mode != off }

// New returns the feature.
func New() feature.Feature {
	cfg := &Config{Mode: on, Port: defaultPort}
	commands := map[string]any{"vm": &vmCommands{}}
	return feature.Feature{Name: "move", Config: cfg, Describe: homeapi.Describe, Subcommands: commands,
		New: func(n feature.Node) feature.Parts {
			return parts(newMover(n, cfg), migrate.New(n, cfg.migrates))
		}}
}

func parts(m *mover, moves *migrate.Migrator) feature.Parts {
	// These parts work on the state of the whole fleet, so each node has them, even one that makes no links.
	p := feature.Parts{
		Leading: []feature.Loop{
			{Name: "old links", Run: m.runTidy},
			{Name: "old offers", Run: reconcile.Loop{
				Node: &m.node, Reconcile: m.tidyOffers, Every: migrate.TidyInterval, While: reconcile.HasObjects(state.OfferKind.Name()),
				Delay: migrate.TidyInterval,
			}.Run},
			{Name: "old keys", Run: reconcile.Loop{
				Node: &m.node, Reconcile: m.tidyKeys, Kinds: []string{state.LinkKind.Name()},
				Events: func(e *fsm.Event) bool { return e.Node != nil },
			}.Run},
			{Name: "old moves", Run: moves.Tidy},
			{Name: "end of clear text", Run: m.runStrict},
		},
		Answers:  map[string]fsm.Answerer{},
		VMDetail: api.Detail(homeapi.Detail),
		Routes:   append(migrate.Routes(m.node), homeapi.Route(m.node)),

		Steps:  []feature.Step{policystep.New(m.node)},
		Extras: feature.Extras{feature.Tunnels{NeededBy: neededBy}},
	}
	answer := func(topic string, by fsm.Answerer) { p.Answers[topic] = by }
	answer(migrate.AskMigrate.By(moves.Can))
	if m.cfg.Mode == off {
		answer(protocol.AskHome.By(func(context.Context, protocol.HomeQuestion) *protocol.HomeAnswer {
			return &protocol.HomeAnswer{Off: true}
		}))
		return p
	}
	answer(protocol.AskHome.By(m.home))
	answer(protocol.AskSend.By(m.send))
	answer(protocol.AskHear.By(m.hear))
	answer(protocol.AskFullSize.By(m.sendFullSize))
	answer(protocol.AskTrial.By(m.answerTrial))
	answer(protocol.AskSurvey.By(m.answerSurvey))
	answer(protocol.AskLinks.By(m.states))
	answer(protocol.AskPorts.By(m.portStates))
	answer(protocol.AskTracked.By(m.tracked))
	answer(protocol.AskCapacity.By(m.capacity))
	p.Loops = []feature.Loop{
		{Name: "links", Run: m.Run}, {Name: "home nodes", Run: m.watchHomes}, {Name: "connections", Run: m.copyConnections},
		{Name: "paths of links", Run: m.watchPaths}, {Name: "migrations", Run: moves.Run},
		{Name: "firewall and links", Run: m.watchFirewall}, {Name: "gateways of second addresses", Run: m.standInForRouters},
		{Name: "key of tunnels", Run: m.publishKey}, {Name: "tunnels in clear text", Run: m.watchClearText},
		{Name: "proof of encryption", Run: m.proveEncryption},
	}
	p.Extras = feature.Extras{feature.Tunnels{NeededBy: neededBy, Arriving: m.Arriving}}
	p.Problems = []feature.Problem{{
		Code: "vm_not_connected", Severity: fsm.Critical, After: 2 * time.Second,
		Advice: "Check that the VM's home node runs, and that the nodes reach each other at the UDP port move.port (docs/guides/move.md).",
		Look:   func(time.Time) string { return cmp.Or(m.tasks.Failing(), m.brokenPaths(), m.firewallProblem()) },
	}, {
		Code: "encryption_unavailable", Severity: fsm.Warning,
		Advice: "Install the kernel module wireguard, or change the firewall as the problem says. " +
			"If nobody else can read the network between the nodes, set allow_clear_text in [move].",
		Look: m.cannotEncrypt,
	}, {
		Code: "tunnel_in_clear_text", Severity: fsm.Warning, After: 2 * proofInterval,
		Advice: "Remove the cause that the problem names. Palisade then encrypts the tunnel, and the VM stays online (docs/guides/move.md).",
		Look:   m.inClearText,
	}, {
		Code: "vm_left_segment", Severity: fsm.Warning,
		Advice: `If the VM works, run "palisade vm home VM --here". "palisade vm show VM" has the command that makes a tunnel.`,
		Look:   m.doubts,
	}, {
		Code: "managed_nic_tunneled", Severity: fsm.Warning,
		Advice: `"palisade vm home VM --here" returns it to the platform's network. "palisade vm home VM NODE --bridge BRIDGE" keeps a tunnel.`,
		Look:   m.unrequestedLinks,
	}, {
		Code: "second_address", Severity: fsm.Warning, After: time.Minute,
		Advice: "See docs/guides/move.md. Check pool and dns in the section [move] of this node's config.",
		Look:   func(time.Time) string { return m.extras.Failing() },
	}}
	return p
}

type vmCommands struct {
	Move migrate.Command `cmd:"" several:"" help:"Migrate a running VM to another node, by its hypervisor."`
	Home homeapi.Command `cmd:"" help:"Connect a VM with the segment of another node by a tunnel, or end its tunnel."`
}

// neededBy returns, by home node, the VMs that run elsewhere and whose packets pass that node.
func neededBy(v *fsm.View) map[string][]string {
	vms := map[string][]string{}
	for _, l := range state.ActiveLinks(v) {
		vms[l.Home.Node] = append(vms[l.Home.Node], l.VM)
	}
	return vms
}
