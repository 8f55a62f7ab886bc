package soak

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/palisade/palisade/test/rig"
)

// A move can also cost packets that were due shortly before it or after it. The constant before allows for a sender that had paused, and
// sent such a packet later, during the move. The constant resolve allows for the guest's interface, which comes up again, and for
// neighbours that must be resolved, with a retry after 1 s.
const (
	before  = 250 * time.Millisecond
	resolve = 1200 * time.Millisecond
)

// loss has the losses of the flows between unblocked guests.
type loss struct {
	packets int
	perMove []int    // packets that a flow lost in a move of one of its ends, without those that were sent while the guest was on no node
	outside []string // losses outside of moves
}

// lost returns the losses of flows between unblocked guests, in the moves of their ends and outside of them.
func (l *storm) lost(moves []moved) loss {
	byGuest := map[string][]moved{}
	for _, m := range moves {
		if m.kind != aborted {
			byGuest[m.guest] = append(byGuest[m.guest], m)
		}
	}
	unblocked := map[string]bool{"": true}
	for _, g := range l.guests {
		unblocked[g.guest] = !g.suspect
	}
	ran := func(from, to int64) time.Duration { return l.pauses.Ran(time.Unix(0, from), time.Unix(0, to)) }
	// blame returns the index of the move that has caused a loss, or -1. If several moves follow closely, it is the last that had begun.
	blame := func(moves []moved, at int64) int {
		i := sort.Search(len(moves), func(i int) bool { return ran(at, moves[i].from) > before })
		if i == 0 || ran(moves[i-1].to, at) > resolve {
			return -1
		}
		return i - 1
	}
	var out loss
	for _, id := range slices.Sorted(maps.Keys(l.traffic.tracks)) {
		t := l.traffic.tracks[id]
		if !unblocked[t.from.guest] || !unblocked[t.to.guest] {
			continue
		}
		theirs := slices.Concat(byGuest[t.from.guest], byGuest[t.to.guest])
		slices.SortFunc(theirs, func(a, b moved) int { return int(a.from - b.from) })
		in := make([]int, len(theirs))
		for _, at := range t.lost() {
			out.packets++
			if i := blame(theirs, at); i >= 0 && !theirs[i].away(at) {
				in[i]++
			}
		}
		for _, at := range l.traffic.missing(t) {
			if blame(theirs, at) < 0 {
				out.outside = append(out.outside, fmt.Sprintf("%s: a packet sent at %s was lost, but nobody moved", t.name, clock(at)))
			}
		}
		out.perMove = append(out.perMove, in...)
	}
	return out
}

// mean returns the average number of packets that a flow lost in a move. spread is its standard error.
func (l loss) mean() (mean, spread float64) {
	n := float64(max(len(l.perMove), 1))
	for _, lost := range l.perMove {
		mean += float64(lost) / n
	}
	for _, lost := range l.perMove {
		spread += (float64(lost) - mean) * (float64(lost) - mean)
	}
	return mean, math.Sqrt(spread / max(n-1, 1) / n)
}

// worse says in what respect the moves clearly cost more packets than the same moves without Palisade. On a busy machine both numbers vary,
// and a single long pause changes the mean of a few moves very much. So the difference of the means must also exceed three standard errors.
// With fewer than 20 figures, the 95th percentile is the worst figure and says nothing.
func (l loss) worse(without loss) (in []string) {
	const few = 4 // the spread of fewer figures is not known
	if min(len(l.perMove), len(without.perMove)) < few {
		return nil
	}
	a, aSpread := l.mean()
	b, bSpread := without.mean()
	if a > 1.5*b+1+3*math.Hypot(aSpread, 1.5*bSpread) {
		in = append(in, fmt.Sprintf("a flow between unblocked VMs loses %.1f packets in a move, %.1f without Palisade (means)", a, b))
	}
	if min(len(l.perMove), len(without.perMove)) < 20 {
		return in
	}
	if a, b := quantile(l.perMove, 0.95), quantile(without.perMove, 0.95); a > 2*b+rate/4 {
		in = append(in, fmt.Sprintf("a flow between unblocked VMs loses %d packets in a move, %d without Palisade (95th percentiles)", a, b))
	}
	return in
}

// judge compares the promises with the measurements and the received packets.
func (l *storm) judge(ctx context.Context, res *Result, m *movers, without loss) error {
	var leaked []string
	stopped := 0
	for _, id := range slices.Sorted(maps.Keys(l.traffic.tracks)) {
		list, n := l.ledger.leaks(l.traffic.tracks[id])
		leaked, stopped = append(leaked, list...), stopped+n
	}
	frames, tried := l.watchedLeaks()
	leaked, stopped = append(leaked, frames...), stopped+tried
	with := l.lost(m.done)
	kinds := map[string]int{}
	var took, unheard, down, whole []time.Duration
	for _, mv := range m.done {
		whole = append(whole, mv.whole)
		kinds[mv.kind]++
		switch {
		case mv.kind == unnoticed:
			unheard = append(unheard, mv.took)
		case mv.down:
			down = append(down, mv.took)
		default:
			took = append(took, mv.took)
		}
	}
	sent, received := l.traffic.watched()
	compare := func(name string, n float64) {
		if !l.Untimed { // otherwise there is nothing to compare with
			res.packets(name, n)
		}
	}
	res.count("moves", len(m.done))
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		res.count("moves, "+kind, kinds[kind])
	}
	if l.faults != nil {
		res.count("agents killed", l.faults.count())
	}
	res.count("blocks made and lifted", l.blocks.count())
	res.packets("watched: sent", float64(sent))
	res.packets("watched: received", float64(received))
	res.packets("of blocked VMs, stopped", float64(stopped))
	res.packets("of blocked VMs, passed", float64(len(leaked)))
	res.packets("of unblocked VMs, lost while nobody moved", float64(len(with.outside)))
	compare("of unblocked VMs, lost while nobody moved, without Palisade", float64(len(without.outside)))
	res.packets("of unblocked VMs, lost by a flow in a move, median", float64(median(with.perMove)))
	compare("of unblocked VMs, the same without Palisade", float64(median(without.perMove)))
	res.packets("of unblocked VMs, lost by a flow in a move, 95th percentile", float64(quantile(with.perMove, 0.95)))
	compare("of unblocked VMs, the same without Palisade", float64(quantile(without.perMove, 0.95)))
	withMean, _ := with.mean()
	withoutMean, _ := without.mean()
	res.packets("of unblocked VMs, lost by a flow in a move, mean", withMean)
	compare("of unblocked VMs, the same without Palisade", withoutMean)
	res.count("moves while the agents of both ends ran", len(took))
	res.millis("until the registry was right everywhere, median", median(took))
	res.millis("until the registry was right everywhere, worst", quantile(took, 1))
	if len(down) > 0 {
		res.count("moves while an agent of an end was down", len(down))
		res.millis("the same from when it was ready again, worst", quantile(down, 1))
	}
	if len(unheard) > 0 {
		res.count("moves whose notification was lost", len(unheard))
		res.millis("the same, worst", quantile(unheard, 1))
	}
	if l.faults != nil {
		res.millis("the same with the time in which agents were down, worst", quantile(whole, 1))
	}
	res.millis("until all nodes had given their receipts, worst", l.blocks.slow)

	res.failAll("packets of blocked VMs passed", leaked)
	if stopped == 0 {
		res.fail("no packet of a blocked VM was stopped: the storm shows nothing")
	}
	if !l.Untimed {
		res.failAll("packets of unblocked VMs were lost while nobody moved", with.outside)
		res.failAll("the registry was right too late", m.failures)
		for _, finding := range with.worse(without) {
			res.fail("%s", finding)
		}
	}
	if err := l.untouched(res); err != nil {
		return err
	}
	if err := l.agreed(ctx); err != nil {
		res.fail("at the end: %v", err)
	}
	if err := l.blocks.kept(ctx); err != nil {
		res.fail("acknowledged writes: %v", err)
	}
	return ctx.Err()
}

// monitor records from now on which elements are added to the nodes' kernels.
func (l *storm) monitor() error {
	l.kernels = map[string]*rig.Monitor{}
	for _, n := range l.hosts {
		m, err := l.rig.Monitor(n.where)
		if err != nil {
			return err
		}
		l.kernels[n.where] = m
	}
	return nil
}

// untouched checks that no kernel ever had an element of an unblocked guest. Then Palisade can't have dropped the packets of such a guest.
func (l *storm) untouched(res *Result) error {
	var list []string
	for node, m := range l.kernels {
		elements, err := m.End()
		if err != nil {
			return err
		}
		for i, g := range l.rig.Guests() {
			if l.guests[i].suspect {
				if !elements.Contains(g.MAC) {
					res.fail("the monitor of %s did not see the MAC address of %s, which was blocked", node, g.VM)
				}
				continue
			}
			for _, mark := range append([]string{g.MAC, g.Tap}, g.Addresses...) {
				if mark != "" && elements.Contains(mark) {
					list = append(list, fmt.Sprintf("the kernel of %s had %s of %s", node, mark, g.VM))
				}
			}
		}
	}
	res.failAll("kernels that had elements of unblocked VMs", list)
	return nil
}
