package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"syscall"

	"github.com/palisade/palisade/httpapi/client"
)

// avoidIncidents keeps the agent from taking the benchmark for an attack: it would capture packets, and not charge the victim's quota.
// Packets are counted as before.
func (c *costs) avoidIncidents(ctx context.Context) error {
	_, err := c.ours.Palisade(ctx, "incident", "ceilings",
		"volume_in=0", "udp_flood=0", "flood_in=0", "flood_out=0", "udp_flood_out=0", "volume_out=0")
	return err
}

func (c *costs) checkNoIncident(ctx context.Context) error {
	var incidents struct{ Items []struct{ VM, Kind string } }
	err := c.ours.Call(ctx, costHost, http.MethodGet, "/v1/incidents", nil, &incidents)
	if len(incidents.Items) > 0 {
		return fmt.Errorf("the figures include the cost of incidents: %v", incidents.Items)
	}
	return err
}

func (c *costs) addBlocks(ctx context.Context) error {
	list := randomPrefixes(20_000)
	addresses, err := c.blockAThousand(ctx)
	if err != nil {
		return err
	}
	return errors.Join(c.blockList(ctx, "feed", list), c.ipset.loadIPSet(ctx, addresses, list))
}

func (c *costs) closeMail(ctx context.Context) error {
	_, err := c.ours.Palisade(ctx, "block", "add", "--all-vms", "--port", "smtp", "--direction", "out", "--wait")
	return err
}

func (c *costs) addQuotas(ctx context.Context) error {
	for _, guest := range slices.Backward(c.ours.Guests()) { // awaitCounting watches the first guests, so they come last
		if _, err := c.ours.Palisade(ctx, "quota", "set", guest.VM, "100TB"); err != nil {
			return err
		}
	}
	return c.ours.awaitCounting(ctx, (*costNode).bytesInQuota)
}

func (c *costs) addAMillion(ctx context.Context) error {
	if _, err := c.ours.Palisade(ctx, "settings", "set", "--source-guard", "on"); err != nil {
		return err
	}
	return c.blockList(ctx, "million", randomPrefixes(1_000_000))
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
