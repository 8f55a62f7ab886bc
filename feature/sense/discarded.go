package sense

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// discarded counts the packets to a VM that were discarded by blocks, as a total or per second. These packets are missing from the
// counters at the VM's interface. Packets from a VM are not missing, because they are counted before blocks apply.
type discarded struct {
	limited amount // by rate limits, which discard a share of all packets
	cut     amount // by other blocks, which discard all packets that match them
	both    amount // by other blocks in both directions; includes what the VM sends
	gated   amount // the part of cut that gates have discarded

	limitedBoth amount // by rate limits in both directions; includes what the VM sends

	// These are known only per second. sampled counts the gate drops that a gate has classified.
	// Of these drops, clients came from real clients, and synFlood from a SYN flood. See feature.Discarded.
	sampled, clients, synFlood amount
}

func (s *discarded) add(other *discarded) {
	*s = discarded{
		limited: s.limited.plus(other.limited), limitedBoth: s.limitedBoth.plus(other.limitedBoth),
		cut: s.cut.plus(other.cut), both: s.both.plus(other.both), gated: s.gated.plus(other.gated),
		sampled: s.sampled.plus(other.sampled), clients: s.clients.plus(other.clients), synFlood: s.synFlood.plus(other.synFlood),
	}
}

// splitGated divides what the gate of one node has discarded in a second, by the shares that the gate reports.
func (s *discarded) splitGated(list []feature.Discarded) {
	for _, c := range list {
		if c.Sampled {
			s.sampled, s.clients, s.synFlood = s.gated, s.gated.times(c.ClientShare), s.gated.times(c.SYNFloodShare)
		}
	}
}

type amount struct{ packets, bytes float64 }

func (a *amount) add(packets, bytes float64) { a.packets, a.bytes = a.packets+packets, a.bytes+bytes }

func (a amount) plus(b amount) amount { return amount{a.packets + b.packets, a.bytes + b.bytes} }

func (a amount) minus(b amount) amount {
	return amount{max(0, a.packets-b.packets), max(0, a.bytes-b.bytes)}
}

func (a amount) times(f float64) amount { return amount{a.packets * f, a.bytes * f} }

// total returns the public and the private traffic in one direction of a Moment. Captures and most blocks see both.
func total(d *count.Direction) amount {
	return amount{float64(d.Packets + d.PrivatePackets), float64(d.Bytes + d.PrivateBytes)}
}

// in returns an amount in the unit of a rule.
func (a amount) in(r *detect.Rule) float64 {
	if r.Mbit {
		return a.bytes * 8 / 1e6
	}
	return a.packets
}

// fewPackets is how many packets per second must pass a rate limit to show which kinds of packets were sent to the VM.
const fewPackets = 50

// of returns how much of an attack was discarded, in the unit of the rule.
func (s *discarded) of(o *open, r *detect.Rule, m *detect.Moment, usual detect.Load) float64 {
	in := &m.Second.In
	out := 0.0
	// A rate limit lets the same share of each kind of packets through. So the discarded packets have the same mix as those that pass.
	if all := total(in).in(r); in.Packets >= fewPackets && all > 0 {
		out = s.limitedIn(m).in(r) * min(1, s.passed(r, m)/all)
	}
	cutOff := s.cut.minus(s.gated).plus(s.both.minus(total(&m.Second.Out)))
	cut := withoutRetries(cutOff, usual).plus(s.gatedAttack(r)).in(r)
	if cut >= o.record.highestPassed()/remainder { // a smaller amount comes from clients that try again after the attack
		out += cut
	}
	return out
}

// ownAtMost limits the value that an attack records while its VM has another one: drops of unknown kind may belong to that, so they raise
// no peak. The caller holds mu.
func (d *detector) ownAtMost(o *open, r *detect.Rule, m *detect.Moment, passed float64) float64 {
	s, some := d.discarded[o.record.VM]
	if r.FromVM || !some || !d.underAttackBesides(o.record.VM, o) {
		return math.Inf(1)
	}
	s.both, s.gated = amount{}, amount{}
	if r.ID == kindSYNFlood { // the only kind that gates tell apart
		s.gated = s.sampled
	}
	s.cut = s.gated
	return max(o.record.Peak, passed+s.of(o, r, m, d.usualLoad(o.record.VM)))
}

// remainder decides when a blocked attack has ended: when the discarded traffic falls below this fraction of the most that has reached
// the VM. The peak would not do, because it includes what was discarded: an attack that has only become weaker would seem over.
const remainder = 10

// askDiscarded asks a node how many packets of the given VMs it has discarded. Packets to a VM in another subnet pass its home node first,
// and blocks there keep them from the VM's own node.
const askDiscarded fsm.Question[[]string, map[string][]feature.Discarded] = "discarded"

// Discarded answers askDiscarded. A VM whose numbers can't be read now is left out.
func (d *detector) Discarded(ctx context.Context, vms []string) *map[string][]feature.Discarded {
	all := map[string][]feature.Discarded{}
	for _, vm := range vms {
		if list, err := feature.Find[feature.Evidence](d.node.Extras).Discarded(ctx, vm); err == nil {
			all[vm] = list
		}
	}
	return &all
}

// discardCounter is the count of a VM's discarded packets on one node.
type discardCounter struct{ vm, node string }

// discardReading is the value of a counter, and its rate since the reading before.
type discardReading struct {
	at        time.Time
	all, rate discarded
}

// staleReading is how long the last rate of a counter stays in use while its node does not answer.
const staleReading = 5 * step

// readDiscarded reads once a second how many packets to attacked VMs were discarded, until ctx ends. It is a loop of its own, because
// judging must not wait for the answers.
func (d *detector) readDiscarded(ctx context.Context) error {
	if feature.Find[feature.Evidence](d.node.Extras).Discarded == nil {
		return nil
	}
	readings := map[discardCounter]discardReading{}
	round := func(ctx context.Context) (time.Duration, error) {
		d.readOnce(ctx, readings)
		if len(readings) == 0 { // no rate needs a full step, so share the sampler's wake-up
			return loop.UntilTick(step), nil
		}
		return step, nil
	}
	return reconcile.Loop{Node: &d.node, Reconcile: round}.Run(ctx)
}

// readOnce updates the readings, and sets d.discarded from them.
func (d *detector) readOnce(ctx context.Context, readings map[discardCounter]discardReading) {
	ctx, cancel := context.WithTimeout(ctx, d.node.Distance.Call(step))
	defer cancel()
	var mu sync.Mutex // guards readings
	var asked sync.WaitGroup
	for node, vms := range d.counters() {
		asked.Go(func() {
			defer supervise.Recover(ctx)
			answer := d.discardedOn(ctx, node, vms)
			mu.Lock()
			defer mu.Unlock()
			for vm, list := range answer {
				latest := discardReading{at: time.Now(), all: sumOf(list)}
				if previous, known := readings[discardCounter{vm, node}]; known {
					latest.rate = latest.all.since(&previous.all, latest.at.Sub(previous.at).Seconds())
					latest.rate.splitGated(list)
				}
				readings[discardCounter{vm, node}] = latest
			}
		})
	}
	asked.Wait()
	maps.DeleteFunc(readings, func(_ discardCounter, r discardReading) bool { return time.Since(r.at) > staleReading })
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.discarded)
	for c, r := range readings {
		sum := d.discarded[c.vm]
		sum.add(&r.rate)
		d.discarded[c.vm] = sum
	}
}

// counters returns, by node, the VMs whose discarded packets that node is asked for: the VMs on this node that are attacked or have a
// gate. A VM from another subnet is also listed under its home node.
func (d *detector) counters() map[string][]string {
	view, gates := d.gates.Select(d.node.View, d.node.Watch, isActiveGate)
	vms := append(d.attacked(), gatedOn(view, gates, d.node.ID)...)
	slices.Sort(vms)
	vms = slices.Compact(vms)
	if len(vms) == 0 {
		return nil
	}
	byNode := map[string][]string{d.node.ID: vms}
	for _, l := range feature.LinksOf(view) {
		if l.Away.Node == d.node.ID && slices.Contains(vms, l.VM) && !slices.Contains(byNode[l.Home.Node], l.VM) {
			byNode[l.Home.Node] = append(byNode[l.Home.Node], l.VM)
		}
	}
	return byNode
}

func (d *detector) discardedOn(ctx context.Context, node string, vms []string) map[string][]feature.Discarded {
	if node == d.node.ID {
		return *d.Discarded(ctx, vms)
	}
	d.sendLoads(ctx, node, vms)
	report, err := d.node.Ask(ctx, node, askDiscarded.Ask(vms))
	if answer := askDiscarded.Answer(&report); err == nil && answer != nil {
		return *answer
	}
	return nil // the next round tries again
}

func sumOf(list []feature.Discarded) (sum discarded) {
	for _, c := range list {
		to := &sum.cut
		switch {
		case c.Direction == fsm.Out:
			continue
		case c.Direction == fsm.Both && c.Kind == fsm.Limit:
			to = &sum.limitedBoth
		case c.Direction == fsm.Both:
			to = &sum.both
		case c.Kind == fsm.Limit:
			to = &sum.limited
		case c.Kind == fsm.Gate:
			sum.gated.add(float64(c.Packets), float64(c.Bytes))
		}
		to.add(float64(c.Packets), float64(c.Bytes))
	}
	return sum
}

// since returns the discarded amounts per second since an earlier reading. If an amount has fallen, a block has ended, and its packets are
// no longer included. What the other blocks have discarded since then is not known, and counts as 0.
func (s *discarded) since(earlier *discarded, seconds float64) discarded {
	each := func(now, earlier amount) amount {
		if now.packets < earlier.packets {
			return amount{}
		}
		return amount{(now.packets - earlier.packets) / seconds, (now.bytes - earlier.bytes) / seconds}
	}
	return discarded{
		limited: each(s.limited, earlier.limited), limitedBoth: each(s.limitedBoth, earlier.limitedBoth),
		cut: each(s.cut, earlier.cut), both: each(s.both, earlier.both), gated: each(s.gated, earlier.gated),
	}
}

// attacked returns the VMs here that are attacked.
func (d *detector) attacked() (vms []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, o := range d.open {
		if r := d.rule(o.record.Kind); r != nil && !r.FromVM && !slices.Contains(vms, key[0]) {
			vms = append(vms, key[0])
		}
	}
	return vms
}

// rule returns the rule for a kind, or nil.
func (d *detector) rule(kind string) *detect.Rule {
	if i := slices.IndexFunc(d.rules, func(r detect.Rule) bool { return r.ID == kind }); i >= 0 {
		return &d.rules[i]
	}
	return nil
}

// getsOut returns how much of a kind of abuse gets past the blocks. tried is the value that the rule has measured, which counts all ports
// of the kind together. If only some of these ports are closed, getsOut subtracts all connections without an answer, because any of them
// may have gone to a closed port. So the result can be too low then, but not too high.
func getsOut(blocks []*fsm.Block, kind string, m *detect.Moment, tried float64) float64 {
	ports := portsOf(kind)
	left := slices.Clone(ports)
	for _, b := range blocks {
		switch {
		case !b.ActsOn(fsm.Out), b.LimitsRate():
		case b.ClosesPorts():
			left = slices.DeleteFunc(left, func(port uint16) bool { return b.HasPort(unix.IPPROTO_TCP, port) })
		default:
			return 0
		}
	}
	switch len(left) {
	case len(ports):
		return tried
	case 0:
		return 0
	}
	return max(0, tried-float64(m.Unanswered))
}

// misleads reports whether one of the blocks drops answers to the VM. Then its ordinary traffic can look like this kind of abuse, because
// nobody seems to answer.
func misleads(blocks []*fsm.Block, kind string) bool {
	return slices.ContainsFunc(blocks, func(b *fsm.Block) bool {
		switch {
		case !b.ActsOn(fsm.In), b.ClosesPorts():
			return false
		case b.LimitsRate(), b.IsGate():
			return kind == "scan" || kind == "syn_flood_out"
		}
		return true
	})
}
