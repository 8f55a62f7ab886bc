package main

import (
	"context"
	"errors"
	"fmt"
)

// taps measures the CPU time that a node spends on the traffic between two of its VMs, which have tap devices as under QEMU.
func (b *bench) taps(ctx context.Context) error {
	ours := func(what string) costStep {
		return func(c *costs, ctx context.Context) error { return c.overTaps(ctx, what, c.ours) }
	}
	noise := func(c *costs, ctx context.Context) error { return c.overTaps(ctx, "noise: no filter", c.ipset) }
	return b.costAfter(ctx, (*costs).useTaps, noise, ours("nothing blocked"), checkCounted((*costNode).bytesInCounters),
		(*costs).addBlocks, ours("1,000 blocks, 25,000 prefixes"),
		(*costs).closeMail, (*costs).addQuotas, ours("the same, mail closed, quotas"), checkCounted((*costNode).bytesInQuota))
}

func (c *costs) useTaps(ctx context.Context) error {
	for _, n := range []*costNode{c.ours, c.bare, c.ipset} {
		if err := errors.Join(n.useNetfilter(ctx, false), n.useTap(ctx, freeGuest), n.useTap(ctx, secondFree)); err != nil {
			return err
		}
	}
	return c.ours.awaitCounting(ctx, (*costNode).bytesInCounters)
}

func (c *costs) overTaps(ctx context.Context, what string, n *costNode) error {
	w := way{from: freeGuest, to: secondFree}
	tcp, err := c.compareStreams(ctx, n, withoutGuests(w.stream))
	udp, failed := compare(n, c.bare, withoutGuests(w.smallPackets))
	if err := errors.Join(err, failed); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	report := func(name string, r comparison, turns float64) {
		c.report(name, r.with.Seconds()*1e3*turns, "ms of CPU", "")
		c.report(name+", without", r.without.Seconds()*1e3*turns, "ms of CPU", "")
		c.report(name+", ratio", r.ratio, "x", "")
	}
	report(what+", 1 GB of TCP", tcp, 1e9/bytesPerTurn)
	report(what+", a million packets", udp, 1e6/packetsPerTurn)
	added := func(r comparison) float64 { return (r.ratio - 1) * r.without.Seconds() }
	c.report(what+", added for 10 Gbit/s of TCP", added(tcp)*10e9/8/bytesPerTurn, "cores", "")
	c.report(what+", added for small packets", added(udp)*1e6/packetsPerTurn, "cores/Mpps", "")
	return nil
}
