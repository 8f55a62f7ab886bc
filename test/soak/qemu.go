package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// QEMU runs QEMUOn on a separate fleet.
func QEMU(ctx context.Context, o Options) (res Result, err error) {
	if o, err = o.complete(); err != nil {
		return res, err
	}
	r, err := rig.Up(ctx, o.Binaries, fleet.Options{Guests: fleet.GuestsQEMU, GuestsPerNode: 1, Progress: o.Progress})
	if r != nil {
		defer func() { err = res.finish(ctx, r, err) }()
	}
	if err != nil {
		return res, err
	}
	res, _, err = liveStorm(ctx, r, o)
	return res, err
}

// QEMUOn live-migrates the QEMU guests of a fleet, first without agents, and then with the same moves while the first guest is blocked and
// unblocked. Afterwards the agents run, and the guest sends nothing. Errors are as for Light.
func QEMUOn(ctx context.Context, r *rig.Rig, o Options) (Result, error) {
	res, hush, err := liveStorm(ctx, r, o)
	if hush != nil {
		err = errors.Join(err, hush(context.WithoutCancel(ctx)))
	}
	return res, err
}

// liveStorm is QEMUOn without the end. hush stops the guest's traffic, which is not needed if the fleet is removed.
func liveStorm(ctx context.Context, r *rig.Rig, o Options) (res Result, hush func(context.Context) error, err error) {
	if o, err = o.complete(); err != nil {
		return res, nil, err
	}
	l := &storm{Options: o, began: time.Now(), rig: r, pauses: rig.PausesUntil(ctx)}
	res = Result{Part: "qemu", Seed: o.Seed, Failures: []string{}}
	l.guests, l.hosts, l.outside = spots(r)
	l.guests[0].suspect = true
	// Start the traffic while the guest is on its first node: a serial console does not always survive many migrations.
	if hush, err = l.speak(ctx, l.guests[0].guest); err != nil {
		return res, nil, err
	}
	moves := plan(o.Seed, o.Times, len(l.hosts), l.guests)
	without, err := l.measureBaseline(ctx, moves)
	if err != nil {
		return res, hush, err
	}
	l.say("the same moves with agents and blocks")
	err = l.live(ctx, &res, moves, without)
	res.Seconds = time.Since(l.began).Seconds()
	return res, hush, err
}

// measureBaseline measures the packet loss of the migrations without Palisade. It kills the agents, flushes their rules and disables
// the libvirt hook. Afterwards it restarts the agents and enables the hook again.
func (l *storm) measureBaseline(ctx context.Context, moves []move) (without loss, err error) {
	l.say("the moves without Palisade")
	if err := l.rig.EnableHooks(false); err != nil {
		return without, err
	}
	defer func() { err = errors.Join(err, l.rig.EnableHooks(true)) }()
	for _, n := range l.hosts {
		if err := l.rig.KillAgent(ctx, n.where, syscall.SIGKILL); err != nil {
			return without, err
		}
		if _, err := l.rig.Exec(ctx, n.where, "nft", "flush", "ruleset"); err != nil {
			return without, err
		}
	}
	err = l.beginEchoes(ctx)
	m := &movers{storm: l}
	for i := 0; i < len(moves) && err == nil; i++ {
		if _, err = m.migrate(ctx, moves[i]); err == nil {
			err = l.passing(ctx, moves[i].guest)
		}
	}
	if err = errors.Join(err, l.traffic.finish(context.WithoutCancel(ctx))); err != nil {
		return without, fmt.Errorf("without Palisade: %w", err)
	}
	without = l.lost(m.done)
	for _, n := range l.hosts {
		if err := l.rig.StartAgent(ctx, n.where); err != nil {
			return without, err
		}
	}
	return without, errors.Join(l.rig.AwaitReady(ctx), l.rig.AwaitGuests(ctx))
}

// beginEchoes starts the traffic, and waits until packets pass on all flows: from the outside to every guest and from every host to the
// suspect, with echoes, and the suspect's own packets.
func (l *storm) beginEchoes(ctx context.Context) error {
	l.ledger, l.traffic = newLedger(), newTraffic()
	var macs []string
	for _, g := range l.rig.Guests() {
		l.ledger.arrive(g.VM, g.Node, time.Now(), time.Now(), time.Time{})
		macs = append(macs, g.MAC)
	}
	for _, g := range l.guests {
		l.traffic.echo(l.outside, g)
		if g.suspect {
			for _, h := range l.hosts {
				l.traffic.echo(h, g)
			}
		}
	}
	places := append([]spot{l.outside}, l.hosts...)
	if err := errors.Join(l.traffic.watch(ctx, l.rig, places, macs), l.traffic.start(ctx, l.rig, places)); err != nil {
		return err
	}
	return l.passing(ctx, "")
}

// speak makes the suspect send pings until hush is called. It can send them even while it gets no answers: over IPv4 it has a permanent
// neighbour entry for the outside, and over IPv6 the pings go to a multicast group.
func (l *storm) speak(ctx context.Context, guest string) (hush func(context.Context) error, err error) {
	mac, err := l.rig.Exec(ctx, fleet.Outside, "cat", "/sys/class/net/br0/address")
	if err != nil {
		return nil, err
	}
	to := l.outside.v4.String()
	hush = func(ctx context.Context) error { return l.rig.Type(ctx, guest, "killall ping; arp -d "+to) }
	return hush, l.rig.Type(ctx, guest, fmt.Sprintf("arp -s %s %s; for to in %s ff05::fa11; do ping -q -i 0.04 $to >/dev/null & done", to,
		bytes.TrimSpace(mac), to))
}

// migrate makes one live migration, records it, and returns the time when libvirt had finished.
func (m *movers) migrate(ctx context.Context, mv move) (doneAt time.Time, err error) {
	g, to, err := m.ends(mv)
	if err != nil {
		return doneAt, err
	}
	done, err := m.rig.Migrate(ctx, mv.guest, to)
	if err != nil {
		return doneAt, err
	}
	m.ledger.arrive(mv.guest, to, done.Incoming, done.Gone, time.Time{})
	mv.kind = live
	m.done = append(m.done, moved{move: mv, gap: gap{done.Incoming.UnixNano(), done.Gone.UnixNano()}})
	m.say("%d moves: %s went from %s to %s in %v", len(m.done), g.Name, g.Node, to, done.Gone.Sub(done.Incoming).Round(time.Millisecond))
	// The next move begins when the losses of this one are over, so that each loss belongs to one move.
	return done.Gone, pause(ctx, resolve)
}

// live makes the moves with agents while the suspect is blocked and unblocked, and judges the result.
func (l *storm) live(ctx context.Context, res *Result, moves []move, without loss) error {
	m := &movers{storm: l, agents: true}
	err := errors.Join(l.monitor(), l.beginEchoes(ctx))
	l.blocks = newBlocks(l.rig, l.ledger, l.guests)
	if err == nil {
		err = l.alternate(ctx, m, moves)
	}
	if err == nil {
		if perr := l.passing(ctx, ""); perr != nil {
			res.fail("after all blocks were lifted: %v", perr)
		}
	}
	if err = errors.Join(err, l.traffic.finish(context.WithoutCancel(ctx))); err != nil {
		return err
	}
	return l.judge(ctx, res, m, without)
}

// alternate makes the moves. The suspect is blocked during most of them, and unblocked at the end.
func (l *storm) alternate(ctx context.Context, m *movers, moves []move) error {
	rnd := rand.New(rand.NewPCG(l.Seed, 4))
	var current *block
	for _, mv := range moves {
		if current == nil && rnd.IntN(4) > 0 {
			current = &block{guests: []string{l.guests[0].guest}}
			req := client.BlockRequest{Reason: "storm", Target: client.Target{VM: l.guests[0].guest}}
			if err := l.blocks.add(ctx, l.blocks.pick(rnd), req, current); err != nil {
				return err
			}
		}
		right, err := l.follow(ctx, m, mv)
		if err != nil {
			return err
		}
		last := &m.done[len(m.done)-1]
		if last.took, last.whole = right, right; right > rightWithin {
			m.failures = append(m.failures, fmt.Sprintf("%s (migrated live): the registry was right after %v", mv.guest,
				right.Round(time.Millisecond)))
		}
		if current == nil || !slices.Contains(current.guests, mv.guest) {
			if perr := l.passing(ctx, mv.guest); perr != nil {
				return fmt.Errorf("nothing blocks %s: %w", mv.guest, perr)
			}
		}
		if current != nil && rnd.IntN(3) == 0 {
			if err := l.blocks.lift(ctx, l.blocks.pick(rnd), current); err != nil {
				return err
			}
			current = nil
		}
	}
	if current != nil {
		return l.blocks.lift(ctx, l.blocks.nodes[0], current)
	}
	return nil
}

// follow makes one migration, and waits until the registry is right. It returns how long that took after libvirt had finished.
func (l *storm) follow(ctx context.Context, m *movers, mv move) (time.Duration, error) {
	_, to, err := l.ends(mv)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		at  time.Time
		err error
	}
	right := make(chan answer, 1)
	go func() {
		var last time.Time
		at, err := m.registry(ctx, mv.guest, to)
		for _, t := range at {
			if t.After(last) {
				last = t
			}
		}
		right <- answer{last, err}
	}()
	doneAt, err := m.migrate(ctx, mv)
	if err != nil {
		cancel()
		<-right
		return 0, err
	}
	a := <-right
	return max(l.pauses.Ran(doneAt, a.at), 0), a.err
}

// watchedLeaks describes the frames of suspects that passed a node although a block was in force there. It also counts the frames that the
// node has dropped.
func (l *storm) watchedLeaks() (leaked []string, tried int) {
	for where, frames := range l.traffic.frames {
		for _, f := range frames {
			g := l.guests[f.Address]
			if !g.suspect {
				continue
			}
			var id string
			if where == fleet.Outside {
				id = l.ledger.blockOf(stream{from: place{guest: g.guest}}, f.At, f.At)
			} else {
				id = l.ledger.blockAt(g.guest, where, f.At)
			}
			switch {
			case id == "":
			case f.Passed:
				leaked = append(leaked, fmt.Sprintf("a frame of %s (from it: %v) passed on %s at %s although %s was in force", g.guest, f.From,
					where, clock(f.At), id))
			default:
				tried++
			}
		}
	}
	return leaked, tried
}
