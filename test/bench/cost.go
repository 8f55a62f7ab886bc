package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// cost measures what Palisade costs packets that it does not block, beside the same node without it and one with ipset.
func (b *bench) cost(ctx context.Context) error {
	return b.costAfter(ctx, (*costs).ofNoise, (*costs).ofStatefulRule, row("nothing blocked", "<= 1.15"),
		(*costs).addBlocks, row("1,000 blocks, 25,000 prefixes", "bridged <= 1.25"), (*costs).ofIPSet, (*costs).ofTCP, (*costs).ofFlood,
		(*costs).closeMail, (*costs).addQuotas, (*costs).ofEverything)
}

// costOfProducts measures what a block on all VMs and quotas add to these packets.
func (b *bench) costOfProducts(ctx context.Context) error {
	return b.costAfter(ctx, row("nothing blocked", "<= 1.15"), (*costs).closeMail, row("mail closed for all VMs", "<= 1.30"),
		(*costs).addQuotas, row("the same with quotas", ""))
}

// costOfAMillion measures these packets beside a very long list.
func (b *bench) costOfAMillion(ctx context.Context) error {
	return b.costAfter(ctx, (*costs).addBlocks, (*costs).addAMillion, row("a million prefixes, anti-spoofing", "<= 1.40"))
}

// costOfFilters measures the packets of VMs that have no filters, while ever more are added for others.
func (b *bench) costOfFilters(ctx context.Context) error {
	return b.costAfter(ctx, row("nothing blocked", "<= 1.15"),
		(*costs).keepListFromTwoVMs, row("2 filters for other VMs", ""),
		(*costs).keepSendersFromMostVMs, row("962 filters for other VMs", "as with 2"),
		(*costs).keepListFromAllVMs, row("the same, and a list for all VMs", ""))
}

// costStep changes the nodes or measures them.
type costStep func(*costs, context.Context) error

// row returns the step that measures small packets on the node with Palisade.
func row(what, target string) costStep {
	return func(c *costs, ctx context.Context) error { return c.onEachPath(ctx, what, c.ours, target) }
}

// costAfter starts three nodes (without a filter, with ipset, with Palisade) and runs the measurements on them.
func (b *bench) costAfter(ctx context.Context, steps ...costStep) (err error) {
	c := costs{bench: b}
	defer func() {
		for _, n := range c.nodes {
			err = errors.Join(err, n.close(ctx))
		}
	}()
	for _, prefix := range []string{"palcostb", "palcosti", "palcostw"} {
		if err := c.startNode(ctx, b, prefix); err != nil {
			return err
		}
	}
	c.bare, c.ipset, c.ours = c.nodes[0], c.nodes[1], c.nodes[2]
	if err := errors.Join(c.bare.removePalisade(ctx), c.ipset.removePalisade(ctx), c.avoidIncidents(ctx)); err != nil {
		return err
	}
	if err := c.run(ctx, steps...); err != nil {
		return err
	}
	return c.checkNoIncident(ctx)
}

// costs has the nodes of the part cost.
type costs struct {
	*bench
	ours, bare, ipset *costNode
	nodes             []*costNode // all that must be closed
}

// startNode adds a node that runs the binary of b.
func (c *costs) startNode(ctx context.Context, b *bench, prefix string) error {
	err := b.upOf(ctx, fleet.Options{Prefix: prefix, Nodes: 1, GuestsPerNode: bridgedGuests, RoutedGuests: routedGuests})
	if b.fleet != nil { // also one that is half built
		c.nodes, b.fleet = append(c.nodes, &costNode{Fleet: b.fleet, outside: prefix + "-n0"}), nil
	}
	return err
}

func (c *costs) run(ctx context.Context, steps ...costStep) error {
	for _, step := range steps {
		if err := step(c, ctx); err != nil {
			return err
		}
	}
	return nil
}

// ofNoise compares two nodes without a filter, so it must run before addBlocks.
func (c *costs) ofNoise(ctx context.Context) error {
	if err := c.onEachPath(ctx, "noise: without against without", c.ipset, ""); err != nil {
		return err
	}
	return c.throughputOfTCP(ctx, "noise: throughput of TCP between two VMs", c.ipset, "")
}

func (c *costs) ofTCP(ctx context.Context) error {
	return c.throughputOfTCP(ctx, "1,000 blocks, throughput of TCP between two VMs", c.ours, ">= 0.97")
}

func (c *costs) throughputOfTCP(ctx context.Context, what string, n *costNode, target string) error {
	r, err := c.compareStreams(ctx, n, way{from: freeGuest, to: secondFree}.stream)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	c.report(what, 1/r.ratio, "x", target)
	return nil
}

// compareStreams also prints the size of the segments, because a filter costs time for each frame, whatever its size.
func (c *costs) compareStreams(ctx context.Context, n *costNode, open traffic) (comparison, error) {
	sentBefore, receivedBefore, err := n.framesOfGuest(ctx)
	if err != nil {
		return comparison{}, err
	}
	r, err := compare(n, c.bare, open)
	sent, received, failed := n.framesOfGuest(ctx)
	if err := errors.Join(err, failed); err != nil {
		return comparison{}, err
	}
	segments, acks := sent-sentBefore, received-receivedBefore
	size := streamBytes / segments
	c.say("TCP: a segment has %.0f bytes and %.2f ACKs, and takes %.0f ns; without a filter %.0f ns",
		size, acks/segments, float64(r.with)*size/bytesPerTurn, float64(r.without)*size/bytesPerTurn)
	return r, nil
}

// ofFlood compares the packets of a flood at a blocked VM with those that one rule drops at the uplink.
func (c *costs) ofFlood(ctx context.Context) error {
	for _, n := range []*costNode{c.ours, c.bare} {
		g := n.Guests()[blockedGuest] // it answers no ARP
		if _, err := n.Exec(ctx, fleet.Outside, "ip", "neigh", "replace", g.Addresses[0], "dev", "br0", "lladdr", g.MAC); err != nil {
			return err
		}
	}
	victim := c.bare.Guests()[blockedGuest].Addresses[0]
	rule := "add table netdev t; add chain netdev t c { type filter hook ingress device eth0 priority 0; ip daddr " + victim + " drop; }"
	if _, err := c.bare.Exec(ctx, costHost, "nft", rule); err != nil {
		return err
	}
	r, err := compare(c.ours, c.bare, way{from: outsideHost, to: blockedGuest}.smallPackets)
	if err != nil {
		return err
	}
	c.report("a packet to a blocked VM, beside one rule at the uplink", r.ratio, "x", "<= 1.1")
	_, err = c.bare.Exec(ctx, costHost, "nft", "flush ruleset")
	return err
}

// costPath is a way in which a node connects a VM.
type costPath struct {
	name      string
	guest     int
	netfilter bool
	target    string // with everything on, relative to the other tools
}

func costPaths() []costPath {
	return []costPath{
		{"bridged", freeGuest, false, "<= 0.9"}, {"br_netfilter", freeGuest, true, "<= 1.2"}, {"routed", routedGuest, false, "<= 1.2"},
	}
}

// onEachPath reports the cost of a packet on each path, and keeps it in n.cost. It leaves br_netfilter off.
func (c *costs) onEachPath(ctx context.Context, what string, n *costNode, target string) error {
	n.cost = nil
	for _, path := range costPaths() {
		ratio, added, err := c.meanOfWays(ctx, path, n)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", what, path.name, err)
		}
		c.report(what+", "+path.name, ratio, "x", target)
		c.report(what+", "+path.name+", added", added.Seconds()*1e6, "cores/Mpps", "")
		n.cost = append(n.cost, ratio)
	}
	c.report(what+", all paths", mean(n.cost), "x", "")
	return nil
}

// meanOfWays returns the cost of a packet on n as a ratio to the node without a filter, and the time that n adds. These are
// means of eight ways: UDP and TCP, IPv4 and IPv6, to and from the VM.
func (c *costs) meanOfWays(ctx context.Context, path costPath, n *costNode) (ratio float64, added time.Duration, err error) {
	// iptables sees bridged packets only through br_netfilter, which is then a part of its cost.
	needed := path.netfilter || n.usesIPTables && path.guest == freeGuest
	if err := errors.Join(n.useNetfilter(ctx, needed), c.bare.useNetfilter(ctx, path.netfilter)); err != nil {
		return 0, 0, err
	}
	before, err := n.monitorTime()
	if err != nil {
		return 0, 0, err
	}
	var ratios, nanos, more []float64
	for _, protocol := range []func(way, *costNode) (turn, error){way.smallPackets, way.smallSegments} {
		g := path.guest
		for _, w := range []way{{outsideHost, g, false}, {g, outsideHost, false}, {outsideHost, g, true}, {g, outsideHost, true}} {
			r, err := compare(n, c.bare, func(n *costNode) (turn, error) { return protocol(w, n) })
			if err != nil {
				return 0, 0, err
			}
			bare := float64(r.without) / packetsPerTurn
			ratios, nanos, more = append(ratios, r.ratio), append(nanos, bare), append(more, (r.ratio-1)*bare)
		}
	}
	c.say("%s, IPv4 to and from the VM, then IPv6: UDP %.2f of %.0f ns, TCP %.2f of %.0f ns",
		path.name, ratios[:4], mean(nanos[:4]), ratios[4:], mean(nanos[4:]))
	after, err := n.monitorTime()
	inMonitor := float64(after-before) / float64(len(ratios)*smallPacketCount)
	if n.monitor != nil {
		c.say("%s: FastNetMon's own process adds %.2f", path.name, inMonitor/mean(nanos))
	}
	return mean(ratios) + inMonitor/mean(nanos), time.Duration(mean(more) + inMonitor), err
}

func mean(list []float64) float64 {
	var sum float64
	for _, v := range list {
		sum += v
	}
	return sum / float64(len(list))
}
