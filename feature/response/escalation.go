package response

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// askLimitsEvery is the pause between two looks at limits that hold back a step.
	askLimitsEvery   = 10 * time.Second
	askLimitsTimeout = time.Second

	whyLimitIdle    = "the next step waits: the limit has dropped nothing"
	whyLimitUnknown = "the next step waits: the VM's node does not say whether the limit has dropped anything"
)

// limitsToExceed returns the limits of which one must have dropped packets before the next step is taken: traffic that fits into a limit is
// what the policy's author has allowed. It returns none if the step does not depend on that.
func (s *situation) limitsToExceed() (blocks []string) {
	a := s.response
	// These kinds are not about volume. A SYN flood or a scan does its harm within any limit of bandwidth.
	connections := []string{"syn_flood", "syn_flood_out", "scan", "mail", "guessing"}
	if shared.MustBeNamed(a.Kind) || slices.Contains(connections, a.Kind) {
		return nil
	}
	next := &s.policy.Steps[a.Taken]
	due, _ := next.after()
	followsLimit := slices.ContainsFunc(s.policy.Steps[:a.Taken], func(step StepRequest) bool {
		after, _ := step.after()
		return step.Kind == string(fsm.Limit) && after < due
	})
	if !followsLimit || next.Kind == kindSources || next.Kind == kindSynProxy { // these two cost honest traffic nothing
		return nil
	}
	for _, id := range a.Blocks {
		if b, known := s.block(id); known && b.LimitsRate() {
			blocks = append(blocks, id)
		}
	}
	return blocks
}

// escalate takes the step that is due, unless a limit holds it back. renew is when the response's blocks must be extended.
func (s *situation) escalate(renew time.Time) decision {
	limits := s.limitsToExceed()
	if len(limits) == 0 || s.escalatedBefore() {
		return decision{take: true}
	}
	switch why := s.heldBack(limits); why {
	case "":
		return decision{take: true}
	case s.response.Why:
		return decision{at: s.now.Add(min(askLimitsEvery, renew.Sub(s.now)))}
	default:
		a := *s.response
		a.Why = why
		return decision{response: &a}
	}
}

// escalatedBefore reports whether the inherited blocks have gone beyond a limit already, at least as far as the next step. A new limit
// can give no evidence while they drop the packets first, and lifting them to get it would let the flood through.
func (s *situation) escalatedBefore() bool {
	step := &s.policy.Steps[s.response.Taken]
	if !step.isBlock() {
		return false
	}
	next, invalid := step.block(s.response.target(), s.response.Kind)
	if invalid != nil {
		return false
	}
	var inherited []*fsm.Block
	for id := range s.response.Replaced {
		if b, known := s.block(id); known && !b.State.Over() {
			inherited = append(inherited, b)
		}
	}
	return slices.ContainsFunc(inherited, func(limit *fsm.Block) bool {
		return limit.LimitsRate() && slices.ContainsFunc(inherited, func(b *fsm.Block) bool {
			return b.ID != limit.ID && (b.CutsOff() || b.Covers(&next.Terms))
		})
	})
}

// stopWaiting removes the note that a step waits.
func (a *Response) stopWaiting() {
	if a.Why == whyLimitIdle || a.Why == whyLimitUnknown {
		a.Why = ""
	}
}

// limitReader asks nodes what limits have dropped. It remembers their replies for some seconds, so that a busy leader does not wait for a
// dead node in every round.
type limitReader struct {
	since  time.Time
	idle   map[string]bool // by the id of the first limit
	silent map[string]bool // by node
}

// heldBack returns why limits on a VM hold back the next step, or "" if one has dropped packets or can't be enforced.
func (l *limitReader) heldBack(ctx context.Context, n *feature.Node, vm string, limits []string) string {
	if now := n.Now(); now.Sub(l.since).Abs() >= askLimitsEvery/2 {
		*l = limitReader{since: now, idle: map[string]bool{}, silent: map[string]bool{}}
	}
	if l.idle[limits[0]] {
		return whyLimitIdle
	}
	known, ok := n.View().VM(vm)
	if !ok {
		return whyLimitUnknown
	}
	nodes := []string{known.Node}
	for _, link := range feature.LinksOf(n.View()) {
		if link.VM == vm { // packets to a moved VM meet the limit on its home node first
			nodes = append(nodes, link.Home.Node)
		}
	}
	why := whyLimitIdle
	for _, node := range nodes {
		reports := l.ask(ctx, n, node, limits)
		for _, id := range limits {
			r, reported := reports[id]
			if r.Packets > 0 || r.Open != "" && node == known.Node {
				return ""
			}
			if !reported { // fail open: a stricter step needs evidence
				why = whyLimitUnknown
			}
		}
	}
	l.idle[limits[0]] = why == whyLimitIdle
	return why
}

func (l *limitReader) ask(ctx context.Context, n *feature.Node, node string, limits []string) map[string]fsm.BlockReport {
	if l.silent[node] {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.Distance.Call(askLimitsTimeout))
	defer cancel()
	report, err := n.Ask(ctx, node, fsm.Query{Blocks: limits})
	l.silent[node] = err != nil
	return report.Blocks
}
