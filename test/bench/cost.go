package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// costRounds is how often each node has its turn for one figure.
const costRounds = 9

// cost measures what Palisade costs packets that it does not block, beside the same node without it and one with ipset.
func (b *bench) cost(ctx context.Context) error {
	return b.costAfter(ctx, (*costs).withoutBlocks, (*costs).besideBlocks, (*costs).ofFlood, (*costs).besideAMillion)
}

// costOfProducts measures what a block on all VMs and a quota add to these packets.
func (b *bench) costOfProducts(ctx context.Context) error {
	return b.costAfter(ctx, (*costs).withoutBlocks, (*costs).withMailClosed, (*costs).withAQuota)
}

// costAfter starts three nodes (without a filter, with ipset, with Palisade) and runs the measurements on them.
func (b *bench) costAfter(ctx context.Context, steps ...func(*costs, context.Context) error) (err error) {
	var nodes []*costNode
	defer func() {
		for _, n := range nodes {
			err = errors.Join(err, n.close(ctx))
		}
	}()
	for _, prefix := range []string{"palcostb", "palcosti", "palcostw"} {
		o := fleet.Options{Prefix: prefix, Nodes: 1, GuestsPerNode: 5, RoutedGuests: 1}
		err := b.upOf(ctx, o)
		if b.fleet != nil { // also one that is half built
			nodes, b.fleet = append(nodes, &costNode{Fleet: b.fleet, outside: prefix + "-n0"}), nil
		}
		if err != nil {
			return err
		}
	}
	c := costs{bench: b, bare: nodes[0], ipset: nodes[1], ours: nodes[2]}
	if err := errors.Join(c.bare.removePalisade(ctx), c.ipset.removePalisade(ctx)); err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(&c, ctx); err != nil {
			return err
		}
	}
	return nil
}

// costs has the nodes of the part cost.
type costs struct {
	*bench
	ours, bare, ipset *costNode
}

func (c *costs) withoutBlocks(ctx context.Context) error {
	return c.onEachPath(ctx, "nothing blocked", c.ours, "<= 1.10")
}

func (c *costs) withMailClosed(ctx context.Context) error {
	if _, err := c.ours.Palisade(ctx, "block", "add", "--all-vms", "--port", "smtp", "--direction", "out", "--wait"); err != nil {
		return err
	}
	return c.onEachPath(ctx, "mail closed for all VMs", c.ours, "<= 1.30")
}

func (c *costs) withAQuota(ctx context.Context) error {
	if _, err := c.ours.Palisade(ctx, "quota", "set", c.ours.Guests()[freeGuest].VM, "100TB"); err != nil {
		return err
	}
	err := fleet.Until(ctx, time.Minute, 50*time.Millisecond, func() error {
		_, err := c.ours.Exec(ctx, costHost, "nft", "list", "table", "inet", "palisade_traffic")
		return err
	})
	if err != nil {
		return err
	}
	return c.onEachPath(ctx, "the same with a quota", c.ours, "")
}

func (c *costs) besideBlocks(ctx context.Context) error {
	list := randomPrefixes(20_000)
	addresses, err := c.blockAThousand(ctx)
	if err == nil {
		err = errors.Join(c.blockList(ctx, "feed", list), c.ipset.loadIPSet(ctx, addresses, list))
	}
	if err == nil {
		err = c.onEachPath(ctx, "1,000 blocks, 20,000 prefixes", c.ours, "<= 1.30")
	}
	if err == nil {
		err = c.onEachPath(ctx, "the same in ipset", c.ipset, "")
	}
	if err != nil {
		return err
	}
	r, err := c.ratio(ctx, c.ours, false, (*costNode).timeOfTransfer)
	c.report("the same, throughput of TCP between two VMs", 1/r, "x", ">= 0.97")
	return err
}

// ofFlood compares the packets of a flood at a blocked VM with those that one rule drops at the uplink.
func (c *costs) ofFlood(ctx context.Context) error {
	victim := c.bare.Guests()[blockedGuest].Addresses[0]
	rule := "add table netdev t; add chain netdev t c { type filter hook ingress device eth0 priority 0; ip daddr " + victim + " drop; }"
	if _, err := c.bare.Exec(ctx, costHost, "nft", rule); err != nil {
		return err
	}
	r, err := c.ratio(ctx, c.ours, false, func(n *costNode) (float64, error) {
		return n.timeOfPacket(ctx, way{guest: blockedGuest})
	})
	c.report("a packet to a blocked VM, beside one rule at the uplink", r, "x", "<= 1.1")
	if err == nil {
		_, err = c.bare.Exec(ctx, costHost, "nft", "flush ruleset")
	}
	return err
}

func (c *costs) besideAMillion(ctx context.Context) error {
	if _, err := c.ours.Palisade(ctx, "settings", "set", "--source-guard", "on"); err != nil {
		return err
	}
	if err := c.blockList(ctx, "million", randomPrefixes(1_000_000)); err != nil {
		return err
	}
	return c.onEachPath(ctx, "a million prefixes, anti-spoofing", c.ours, "<= 1.40")
}

// onEachPath reports for each path the worst of four ways: IPv4 and IPv6, to and from the VM.
func (c *costs) onEachPath(ctx context.Context, what string, n *costNode, target string) error {
	for _, path := range []struct {
		name      string
		guest     int
		netfilter bool
	}{{"bridged", freeGuest, false}, {"br_netfilter", freeGuest, true}, {"routed", routedGuest, false}} {
		if n == c.ipset && path.name == "bridged" {
			continue // iptables does not see these packets
		}
		var ratios []float64
		for _, w := range []way{{path.guest, false, false}, {path.guest, false, true}, {path.guest, true, false}, {path.guest, true, true}} {
			r, err := c.ratio(ctx, n, path.netfilter, func(n *costNode) (float64, error) { return n.timeOfPacket(ctx, w) })
			if err != nil {
				return fmt.Errorf("%s, %s: %w", what, path.name, err)
			}
			ratios = append(ratios, r)
		}
		c.say("%s, %s: IPv4 to %.2f, from %.2f; IPv6 to %.2f, from %.2f", what, path.name, ratios[0], ratios[1], ratios[2], ratios[3])
		c.report(what+", "+path.name+", worst way", slices.Max(ratios), "x", target)
	}
	return nil
}

// timing returns how long something takes on a node.
type timing func(*costNode) (float64, error)

// ratio returns how many times as long something takes on a node as on the bare one: the median of rounds in which they take turns.
func (c *costs) ratio(ctx context.Context, n *costNode, netfilter bool, took timing) (float64, error) {
	if err := errors.Join(n.useNetfilter(ctx, netfilter), c.bare.useNetfilter(ctx, netfilter)); err != nil {
		return 0, err
	}
	var ratios []float64
	for range costRounds {
		with, err := took(n)
		without, failed := took(c.bare)
		if err := errors.Join(err, failed); err != nil {
			return 0, err
		}
		ratios = append(ratios, with/without)
	}
	return median(ratios), nil
}

// blockAThousand blocks three guests, and strangers' addresses and networks, in all ways. It returns those of the strangers.
func (c *costs) blockAThousand(ctx context.Context) (strangers []netip.Prefix, err error) {
	kinds := []client.BlockRequest{
		{}, {Kind: "ports", Direction: "out", Ports: []client.Port{{Protocol: "tcp", From: 25}}}, {Kind: "redirect"}, {Kind: "reject"},
		{Kind: "limit", Rate: &client.Rate{BitsPerSecond: 1e7}}, {Direction: "out"},
	}
	var lines bytes.Buffer
	for i := range 1000 {
		request := kinds[i%len(kinds)]
		if i < 3 {
			request.Target.VM = c.ours.Guests()[blockedGuest+i].VM
		} else {
			text := []string{"100.64.%d.%d/32", "100.64.%d.%d/32", "100.%d.%d.0/24", "2001:db8:%d::%d/128", "2001:db8:%d:%d::/64"}[i%5]
			request.Target.Prefix = fmt.Sprintf(text, 65+i/250, i%250)
			strangers = append(strangers, netip.MustParsePrefix(request.Target.Prefix))
		}
		if request.Kind == "redirect" && i >= 3 {
			request.Kind = "drop" // only VMs have a page
		}
		if err := json.NewEncoder(&lines).Encode(request); err != nil {
			return nil, err
		}
	}
	return strangers, c.bulk(ctx, lines.Bytes(), 1000)
}

// blockList drops what comes from some prefixes, and waits until that is in force.
func (c *costs) blockList(ctx context.Context, name string, prefixes []netip.Prefix) error {
	var text bytes.Buffer
	for _, p := range prefixes {
		fmt.Fprintln(&text, p)
	}
	if _, err := c.clients[0].PutList(ctx, name, &text, client.ListPut{}); err != nil {
		return err
	}
	_, err := c.ours.Palisade(ctx, "block", "add", name, "--list", "--direction", "out", "--force", "--wait", "--timeout", "60s")
	return err
}

// randomPrefixes returns IPv4 prefixes of nine lengths. In a long list nearly all are single addresses, or they would cover each other.
func randomPrefixes(n int) (all []netip.Prefix) {
	rnd := rand.New(rand.NewPCG(1, uint64(n)))
	for i := range n {
		bits := 32
		if i < 20_000 {
			bits = []int{16, 18, 19, 20, 21, 22, 23, 24, 24, 24, 32, 32, 32, 32, 32}[rnd.IntN(15)]
		}
		a := [4]byte{byte(20 + rnd.IntN(79)), byte(rnd.IntN(256)), byte(rnd.IntN(256)), byte(rnd.IntN(256))}
		all = append(all, netip.PrefixFrom(netip.AddrFrom4(a), bits).Masked())
	}
	return all
}

func (n *costNode) removePalisade(ctx context.Context) error {
	if err := n.KillAgent(ctx, costHost, syscall.SIGTERM); err != nil {
		return err
	}
	_, err := n.Exec(ctx, costHost, "nft", "flush ruleset")
	return err
}

// loadIPSet drops packets as hosters do it today: from and to the blocked addresses, and from the list.
func (n *costNode) loadIPSet(ctx context.Context, blocked, list []netip.Prefix) error {
	var script strings.Builder
	script.WriteString("create blocked4 hash:net\ncreate blocked6 hash:net family inet6\ncreate feed hash:net\n")
	for _, p := range blocked {
		fmt.Fprintf(&script, "add %s %s\n", map[bool]string{true: "blocked4", false: "blocked6"}[p.Addr().Is4()], p)
	}
	for _, p := range list {
		fmt.Fprintf(&script, "add feed %s\n", p)
	}
	cmd, err := n.Command(ctx, costHost, "sh", "-ec", `ipset -exist restore
		for side in src dst; do
			iptables -t raw -A PREROUTING -m set --match-set blocked4 $side -j DROP
			ip6tables -t raw -A PREROUTING -m set --match-set blocked6 $side -j DROP
		done
		iptables -t raw -A PREROUTING -m set --match-set feed src -j DROP`)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(script.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ipset: %w: %s", err, out)
	}
	return nil
}
