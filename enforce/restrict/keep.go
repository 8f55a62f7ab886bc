package restrict

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// merge returns the wanted measures, followed by those of the record that must stay although the state lacks them.
func (r *Enforcer[T]) merge(wanted []Measure[T], c *Change, now time.Time) (all, kept []Measure[T]) {
	type identity struct{ vm, what, effect string }
	before, replaced := map[identity]Measure[T]{}, map[identity]bool{}
	for _, m := range r.record.Measures {
		before[identity{m.VM, m.What, m.Effect}] = m
	}
	for i := range wanted {
		m := &wanted[i]
		replaced[identity{m.VM, m.What, m.Effect}] = true
		old, known := before[identity{m.VM, m.What, m.Effect}]
		m.Index, m.Since = old.Index, old.Since
		if _, _, lost := KeepUnknown(c.View, old.Index); lost || !known {
			m.Index = c.View.Index()
		}
		if !known && r.origin != foreign {
			m.Since = now
		}
	}
	for _, m := range r.record.Measures {
		sameBlock := func(w Measure[T]) bool { return m.Block != "" && w.Block == m.Block && w.VM == m.VM }
		if replaced[identity{m.VM, m.What, m.Effect}] || !r.mustStay(&m, c, now) || slices.ContainsFunc(wanted, sameBlock) {
			continue
		}
		if m.VM == "" && m.What != "" { // a kept measure must spare VMs that are protected now
			m.Exempt = slices.AppendSeq(slices.Clone(m.Exempt), maps.Keys(c.View.ProtectedVMs()))
			slices.Sort(m.Exempt)
			m.Exempt = slices.Compact(m.Exempt)
		}
		kept = append(kept, m)
	}
	return append(wanted, kept...), kept
}

// mustStay reports whether a measure that the state lacks stays in force.
func (r *Enforcer[T]) mustStay(m *Measure[T], c *Change, now time.Time) bool {
	if _, _, lost := KeepUnknown(c.View, m.Index); lost && m.What != "" {
		_, protected := c.View.ProtectedVMs()[m.VM]
		return !protected
	}
	// An earlier process may have started a block without a leader. It must not pause until the leader starts it.
	if b, known := c.View.Block(m.Block); known && b.State == fsm.BlockPending && !b.Due().After(now) {
		return true
	}
	return !c.CaughtUp && r.origin != foreign // a later log entry may want it again
}

// Unsettled reports whether a log index is from before the fleet's present epoch, and no administrator has run "palisade settle" yet. A
// recovery or a restore begins a new epoch, and can lose blocks that were confirmed to their callers.
func Unsettled(view *fsm.View, index uint64) (*fsm.Fleet, bool) {
	f, formed := view.Fleet()
	return f, formed && index > 0 && index < f.Since.Index && f.Since.Settled < f.Epoch
}

// KeepUnknown reports whether a state may have lost what it had at a log index, which must then stay in the kernel. from and until are
// phrases for people: where these blocks come from, and how long they stay.
func KeepUnknown(view *fsm.View, index uint64) (from, until string, keep bool) {
	if f, unsettled := Unsettled(view, index); unsettled {
		return fmt.Sprintf("from before epoch %d", f.Epoch), `until blocked again or removed by "palisade settle"`, true
	}
	if view.Index() < index {
		return fmt.Sprintf("of log index %d", index),
			fmt.Sprintf("until this fleet (at %d) has reached that index, or until blocked again", view.Index()), true
	}
	return "", "", false
}

// describeKept names the measures that a restore has taken from the state, "" if there are none.
func describeKept[T any](kept []Measure[T], p *Plan[T]) string {
	var names []string
	var reason string
	for _, m := range kept {
		from, until, lost := KeepUnknown(p.View, m.Index)
		switch {
		case !lost || m.What == "":
			continue
		case m.VM == "":
			names = append(names, m.What+" for all VMs")
		case p.Guests[m.VM].Here:
			names = append(names, m.What+" for VM "+m.VM)
		default:
			names = append(names, m.What+" for VM "+m.VM+" (only while it runs on this node)")
		}
		reason = fmt.Sprintf("%s that the state does not have, kept %s", from, until)
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the kernel has restrictions %s: %s", reason, text.FirstFew(names, 5, ", "))
}
