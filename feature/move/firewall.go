package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/move/internal/netdev"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/internal/util/loop"
)

// Test frames begin and end at a bridge, and are not IP. A node's firewall may let them pass and still drop what the bridge of a link
// forwards, for example if it accepts only br0. So IP packets are sent into a port of that bridge, which sends them back (hairpin mode).

// minForwardTime is the least time that a bridge gets to forward a test packet through a new port.
const minForwardTime = 1500 * time.Millisecond

// passesFirewall returns an error if the bridge of a link does not forward what the VM's usual bridge on this node does.
func (m *mover) passesFirewall(ctx context.Context, l *state.StoredLink) error {
	m.setTesting(l.Number, true)
	defer m.setTesting(l.Number, false)                                        // reconcile removes the veth pair
	for !topology.New(m.node.Links.All()).Named[l.TunnelName()].HasCarrier() { // reconcile makes it after the bridge
		if !loop.Sleep(ctx, againPause/2) {
			return fmt.Errorf("%s has not made the tunnel's interfaces: %w", m.node.ID, ctx.Err())
		}
	}
	limit := shareOf(ctx, 4, minForwardTime)
	got, err := m.kernel.Forwards(ctx, l, l.SegmentName(), limit)
	if err != nil || got == (netdev.Passed{IPv4: true, IPv6: true}) {
		return err
	}
	need := netdev.Passed{IPv4: !slices.ContainsFunc(l.Addresses, netip.Addr.Is6) || slices.ContainsFunc(l.Addresses, netip.Addr.Is4)}
	need.IPv6 = slices.ContainsFunc(l.Addresses, netip.Addr.Is6)
	existing, port := topology.New(m.node.Links.All()), ""
	if nics := maps.Collect(m.node.Guests())[l.VM]; len(nics) > 0 {
		port = existing.PortOfNICs(nics, l.MACs)
	}
	usual := topology.BridgeOf(m.likelyPlace(cmp.Or(l.Plugged, existing.PlaceOf(port)), l.Home.Bridge))
	if l.Gateway == nil && existing.Named[usual].Kind == "bridge" && !hasSpanningTree(usual) {
		if need, err = m.kernel.Forwards(ctx, l, usual, limit); err != nil {
			return err
		}
	}
	return missingRules(m.node.ID, got, need)
}

// hasSpanningTree reports whether a new port of a bridge would take long to forward, and change the topology.
func hasSpanningTree(bridge string) bool {
	return isOn("/sys/class/net/" + bridge + "/bridge/stp_state")
}

func isOn(path string) bool {
	text, err := os.ReadFile(path)
	return err == nil && strings.TrimSpace(string(text)) != "0"
}

// missingRules returns an error that names the rules for what is needed and has not passed, or nil.
func missingRules(node string, got, need netdev.Passed) error {
	var dropped, rules []string
	for _, family := range []struct {
		name, program string
		missing       bool
	}{{"IPv4", "iptables", need.IPv4 && !got.IPv4}, {"IPv6", "ip6tables", need.IPv6 && !got.IPv6}} {
		if family.missing {
			dropped = append(dropped, family.name)
			rules = append(rules, fmt.Sprintf("%s -I FORWARD -i %s+ -o %[2]s+ -j ACCEPT", family.program, state.SegmentPrefix))
		}
	}
	if len(rules) == 0 {
		return nil
	}
	return fmt.Errorf(`%w of %s drops %s in the bridges of tunnels; run '%s', or add 'iifname "%s*" oifname "%[5]s*" accept' `+
		"to its forward chain", errFirewall, node, strings.Join(dropped, " and "), strings.Join(rules, "; "), state.SegmentPrefix)
}

var errFirewall = errors.New("the firewall")

func (m *mover) setTesting(number uint32, runs bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.testing[number] = runs; !runs {
		delete(m.testing, number)
		loop.Wake(m.wake)
	}
}

func (m *mover) tests(number uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.testing[number]
}

// firewallInterval is the time between two tests of the firewall while it lets links pass.
const firewallInterval = time.Minute

// watchFirewall repeats the test with one link in use until ctx ends, because a firewall may be installed or reloaded later. It tests only
// while br_netfilter shows bridged packets to iptables.
func (m *mover) watchFirewall(ctx context.Context) error {
	round := func(ctx context.Context) (time.Duration, error) {
		why, next := "", reconcile.Idle
		used := inUse(m.node.ID, state.Links(m.node.View()), topology.New(m.node.Links.All()))
		if len(used) > 0 && (isOn("/proc/sys/net/bridge/bridge-nf-call-iptables") || isOn("/proc/sys/net/bridge/bridge-nf-call-ip6tables")) {
			end := m.alone(used[0].VM)
			if err := m.passesFirewall(ctx, &used[0]); errors.Is(err, errFirewall) {
				why, next = err.Error(), pathInterval
			}
			end()
		}
		m.mu.Lock()
		m.firewall = why
		m.mu.Unlock()
		return next, nil
	}
	return reconcile.Loop{Node: &m.node, Reconcile: round, Delay: firewallInterval, Every: firewallInterval, While: hasLinks}.Run(ctx)
}

func (m *mover) firewallProblem() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.firewall
}
