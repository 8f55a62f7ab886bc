package restrict

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// identity tells measures apart, also across a restore, after which blocks may have other ids.
type identity struct{ vm, account, what, effect, block string }

func (m *Measure[T]) identity() identity {
	return identity{vm: m.VM, account: m.Account, what: m.What, effect: m.Effect}
}

// blockIdentity is the same for the measures of a block before and after a change of its terms.
func (m *Measure[T]) blockIdentity() identity {
	return identity{vm: m.VM, account: m.Account, block: m.Block}
}

// merge returns the wanted measures, followed by those of the record that must stay although the state lacks them.
func (r *Enforcer[T]) merge(wanted []Measure[T], c *Change, now time.Time) (all, kept []Measure[T]) {
	saved, mayBeLost := r.record.Measures, lossTest(c.View)
	places, gone := alike(saved, wanted)
	for i := range wanted {
		m, old := &wanted[i], &Measure[T]{}
		known := places[i] >= 0
		if known {
			old = &saved[places[i]]
		}
		m.Index, m.Since, m.text = old.Index, old.Since, nil
		if !known || mayBeLost(old.Index) {
			m.Index = c.View.Index()
		}
		if !known && r.origin != foreign {
			m.Since = now
		}
		if known && m.savedLike(old) {
			m.text = old.text
		}
	}
	gone = slices.DeleteFunc(gone, func(i int) bool { return !r.mustStay(&saved[i], c, now) })
	replaced := map[identity]bool{}
	for i := 0; i < len(wanted) && len(gone) > 0; i++ {
		if replaced[wanted[i].identity()] = true; wanted[i].Block != "" {
			replaced[wanted[i].blockIdentity()] = true
		}
	}
	for _, i := range gone {
		m := saved[i]
		if replaced[m.identity()] || m.Block != "" && replaced[m.blockIdentity()] {
			continue
		}
		if m.ForAllVMs() && m.What != "" { // a kept measure must spare VMs that are protected now
			m.Exempt, m.text = sortedOnce(slices.AppendSeq(slices.Clone(m.Exempt), maps.Keys(c.View.ProtectedVMs()))), nil
		}
		kept = append(kept, m)
	}
	return append(wanted, kept...), kept
}

// alike returns for each wanted measure the place of a saved one with its identity, or -1, and the places of the other saved ones.
func alike[T any](saved, wanted []Measure[T]) (places, others []int) {
	places = make([]int, len(wanted))
	first, savedEnd, wantedEnd := 0, len(saved), len(wanted) // most rounds change one place, so only the part between these needs a map
	for ; first < min(savedEnd, wantedEnd) && saved[first].identity() == wanted[first].identity(); first++ {
		places[first] = first
	}
	for first < min(savedEnd, wantedEnd) && saved[savedEnd-1].identity() == wanted[wantedEnd-1].identity() {
		savedEnd, wantedEnd = savedEnd-1, wantedEnd-1
		places[wantedEnd] = savedEnd
	}
	between, found := make(map[identity]int, savedEnd-first), map[identity]bool{}
	for i := first; i < savedEnd; i++ {
		between[saved[i].identity()] = i
	}
	for i := first; i < wantedEnd; i++ {
		place, known := between[wanted[i].identity()]
		if places[i], found[wanted[i].identity()] = place, known; !known {
			places[i] = -1
		}
	}
	for i := first; i < savedEnd; i++ {
		if !found[saved[i].identity()] {
			others = append(others, i)
		}
	}
	return places, others
}

// savedLike reports whether a measure has the same JSON as another of its identity.
func (m *Measure[T]) savedLike(o *Measure[T]) bool {
	return m.Block == o.Block && m.Index == o.Index && slices.Equal(m.Exempt, o.Exempt) && slices.Equal(m.Ahead, o.Ahead) &&
		reflect.DeepEqual(&m.Terms, &o.Terms)
}

// mustStay reports whether a measure that the state lacks stays in force.
func (r *Enforcer[T]) mustStay(m *Measure[T], c *Change, now time.Time) bool {
	if _, _, lost := KeepUnknown(c.View, m.Index); lost && m.What != "" {
		_, protected := c.View.ProtectedVMs()[m.VM]
		return !protected || r.def.ByReference // filters protect, so they apply to protected VMs too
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

// lossTest returns the last result of KeepUnknown as a function of the index, for callers with many.
func lossTest(view *fsm.View) func(index uint64) bool {
	if _, unsettled := Unsettled(view, 1); !unsettled {
		return func(index uint64) bool { return view.Index() < index }
	}
	return func(index uint64) bool {
		_, _, lost := KeepUnknown(view, index)
		return lost
	}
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
		case m.Account != "":
			names = append(names, m.What+" for account "+m.Account)
		case m.VM == "":
			names = append(names, m.What+" for all VMs")
		case p.Guests[m.VM].Here || p.Members != nil:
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
