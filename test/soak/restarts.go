package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// reached is the part of the packet rate that must have been sent. The agents need some CPU time, too.
const reached = 0.9

// Restarts runs RestartsOn on a separate fleet.
func Restarts(ctx context.Context, o Options) (res Result, err error) {
	r, err := rig.Up(ctx, o.Binaries, fleet.Options{Progress: o.Progress})
	if r != nil {
		defer func() { err = res.finish(ctx, r, err) }()
	}
	if err != nil {
		return res, err
	}
	suspect := r.Guests()[0]
	liar := spot{where: suspect.VM, guest: suspect.VM}
	if err := disguise(ctx, r, &liar, 1); err != nil {
		return res, err
	}
	return restartStorm(ctx, r, o, liar.spoof)
}

// RestartsOn repeatedly kills the agent of the first guest's node. Meanwhile packets of that guest, which is blocked, and of unblocked
// guests pass the node. Half of the kills wait until the agent has become ready, the others come at a random moment of its start.
// Afterwards the agent runs and the guest is unblocked. Errors are as for Light.
func RestartsOn(ctx context.Context, r *rig.Rig, o Options) (res Result, err error) {
	return restartStorm(ctx, r, o, nil)
}

// restartStorm is RestartsOn with a guest that can also send from false addresses.
func restartStorm(ctx context.Context, r *rig.Rig, o Options, spoof []netip.Addr) (res Result, err error) {
	if o, err = o.complete(); err != nil {
		return res, err
	}
	l := &storm{Options: o, began: time.Now(), rig: r, ledger: newLedger()}
	res = Result{Part: "restarts", Seed: o.Seed, Failures: []string{}}
	l.guests, l.hosts, l.outside = spots(r)
	l.guests[0].suspect, l.guests[0].spoof = true, spoof
	node := r.Guests()[0].Node
	for _, g := range r.Guests() {
		l.ledger.arrive(g.VM, g.Node, time.Now(), time.Now(), time.Now())
	}
	c := l.load(node)
	started := time.Now()
	if err := l.traffic.start(ctx, r, c.places); err != nil {
		return res, errors.Join(err, l.traffic.close())
	}
	if err := l.passing(ctx, ""); err != nil {
		return res, errors.Join(err, l.traffic.close())
	}
	c.begin()
	ready, err := l.restarts(ctx, &res, node)
	sending := time.Since(started)
	if err = errors.Join(err, l.traffic.finish(context.WithoutCancel(ctx))); err != nil {
		return res, err
	}
	res.count("restarts", o.Times)
	res.count("restarts after which the agent became ready", len(ready))
	res.millis("until the agent was ready, median", median(ready))
	res.millis("until the agent was ready, worst", quantile(ready, 1))
	c.judge(&res, sending)
	res.Seconds = time.Since(l.began).Seconds()
	return res, nil
}

// restarts blocks the suspect, restarts the agent of a node a number of times, and lifts the block. It returns the times until the agent
// was ready, for the restarts in which it could become ready.
func (l *storm) restarts(ctx context.Context, res *Result, node string) (ready []time.Duration, err error) {
	i := slices.IndexFunc(l.hosts, func(h spot) bool { return h.where != node })
	l.blocks = newBlocks(l.rig, l.ledger, l.guests)
	current := &block{guests: []string{l.guests[0].guest}}
	if err := l.blocks.add(ctx, l.hosts[i].where, client.BlockRequest{Reason: "restarts", Target: client.Target{VM: l.guests[0].guest}},
		current); err != nil {
		return nil, err
	}
	rnd := rand.New(rand.NewPCG(l.Seed, 5)) // the moments of the kills
	for i := range l.Times {
		if i%max(l.Times/10, 1) == 0 {
			sent, _ := l.traffic.watched()
			l.say("%d of %d restarts, %d packets sent", i, l.Times, sent)
		}
		if err := l.rig.KillAgent(ctx, node, syscall.SIGKILL); err != nil {
			return ready, err
		}
		launched := time.Now()
		if err := l.rig.LaunchAgent(ctx, node); err != nil {
			return ready, err
		}
		if i%2 == 0 && i < l.Times-1 {
			if err := pause(ctx, time.Duration(rnd.IntN(500))*time.Millisecond); err != nil {
				return ready, err
			}
			continue
		}
		if err := l.rig.AwaitReady(ctx); err != nil {
			return ready, err
		}
		ready = append(ready, time.Since(launched))
	}
	if err := l.blocks.lift(ctx, node, current); err != nil {
		return ready, err
	}
	if err := l.passing(ctx, ""); err != nil {
		res.fail("after the block was lifted: %v", err)
	}
	return ready, nil
}

// counted has counters of packets, for a storm with too many packets to keep.
type counted struct {
	*storm
	places []spot
	seen   map[uint64][]bool // by stream and packet
	first  map[uint64]int    // by stream: the first packet that counts; before it, neighbours were being resolved
	leaks  int
	leaked []string // only the first ones
}

// load adds streams in both directions and both families. Those of the suspect are with a neighbour on its node and with the outside. The
// others are between the neighbour and the node, and between the neighbour and the outside. All share the rate.
func (l *storm) load(node string) *counted {
	suspect, near, host := l.guests[0], spot{}, spot{}
	for i, g := range l.rig.Guests() {
		if i > 0 && g.Node == node && !g.Routed {
			near = l.guests[i]
		}
	}
	for _, h := range l.hosts {
		if h.where == node {
			host = h
		}
	}
	c := &counted{storm: l, places: []spot{suspect, near, host, l.outside}, seen: map[uint64][]bool{}, first: map[uint64]int{}}
	l.traffic = newTraffic()
	l.traffic.connect(suspect, near)
	l.traffic.connect(suspect, l.outside)
	l.traffic.connect(near, host)
	l.traffic.connect(near, l.outside)
	if suspect.spoof != nil {
		l.traffic.lie(suspect, l.outside)
	}
	for _, t := range l.traffic.tracks {
		t.Rate = l.Rate / len(l.traffic.tracks)
	}
	l.traffic.hear = c.hear
	return c
}

// hear counts a packet, and keeps it only until the next one.
func (c *counted) hear(t *track, h probe.Heard) {
	t.heard = append(t.heard[:0], h)
	seen := c.seen[t.ID]
	if missing := int(h.Seq) + 1 - len(seen); missing > 0 {
		seen = append(seen, make([]bool, missing)...)
	}
	seen[h.Seq] = true
	c.seen[t.ID] = seen
	if id := c.ledger.blockOf(t.stream, h.Sent, h.At); id != "" {
		if c.leaks++; c.leaks <= shown {
			c.leaked = append(c.leaked, fmt.Sprintf("%s: packet %d passed at %s although %s was in force", t.name, h.Seq, clock(h.At), id))
		}
	}
}

// begin starts counting after the last received packets.
func (c *counted) begin() {
	c.traffic.mu.Lock()
	defer c.traffic.mu.Unlock()
	for id, t := range c.traffic.tracks {
		c.first[id] = int(t.heard[0].Seq)
	}
}

// judge adds the numbers of sent and received packets to the result.
func (c *counted) judge(res *Result, sending time.Duration) {
	sent, stopped, unblocked := 0, 0, 0
	var lost []string
	for _, id := range slices.Sorted(maps.Keys(c.traffic.tracks)) {
		t := c.traffic.tracks[id]
		var missing []int
		for seq := c.first[id]; seq < int(t.sent); seq++ {
			if seq >= len(c.seen[id]) || !c.seen[id][seq] {
				missing = append(missing, seq)
			}
		}
		sent += int(t.sent)
		if suspect := c.guests[0].guest; t.from.guest == suspect || t.to.guest == suspect {
			stopped += len(missing)
		} else if n := len(missing); n > 0 {
			unblocked += n
			lost = append(lost, fmt.Sprintf("%s: %d of %d packets, from number %d to %d", t.name, n, t.sent, missing[0], missing[n-1]))
		}
	}
	rate := float64(sent) / sending.Seconds()
	res.packets("sent", float64(sent))
	res.packets("sent in a second", rate)
	res.packets("of the blocked VM, stopped", float64(stopped))
	res.packets("of the blocked VM, passed", float64(c.leaks))
	res.packets("of unblocked VMs, lost", float64(unblocked))
	if c.leaks > 0 {
		res.fail("packets of the blocked VM passed: %d", c.leaks)
		res.Failures = append(res.Failures, c.leaked...)
	}
	res.failAll("flows of unblocked VMs that lost packets", lost)
	if !c.Untimed && rate < reached*float64(c.Rate) {
		res.fail("%.0f packets a second were sent, not %d: this machine is too slow, or too busy, to show anything for that rate", rate, c.Rate)
	}
	if stopped == 0 {
		res.fail("no packet of the blocked VM was stopped: the restarts show nothing")
	}
}
