package tenancy

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/palisade/palisade/fsm"
)

// Period is a time in which a VM had the same name, owner and addresses.
type Period struct {
	Change
	Until time.Time // zero while it lasts
}

// Includes reports whether a time is within the period.
func (p *Period) Includes(at time.Time) bool {
	return (p.Earlier || !at.Before(p.At)) && (p.Until.IsZero() || at.Before(p.Until))
}

// History has the periods of all VMs. It does not change, and any number of goroutines may use it.
type History struct {
	of map[string][]Change // by VM, the oldest first, each different from the one before it
}

func newHistory(all []Change) *History {
	h := &History{of: map[string][]Change{}}
	slices.SortStableFunc(all, func(a, b Change) int { return cmp.Compare(a.Index, b.Index) })
	for _, c := range all {
		known := h.of[c.VM]
		if n := len(known); n > 0 && known[n-1].Same(&c) || n == 0 && c.Gone {
			continue
		}
		h.of[c.VM] = append(known, c)
	}
	return h
}

// All iterates over the changes of each VM, the oldest first. They must not be changed.
func (h *History) All() iter.Seq2[string, []Change] { return maps.All(h.of) }

// Periods returns the periods of a VM, the oldest first. There are none for the times in which it did not exist.
func (h *History) Periods(vm string) (out []Period) {
	changes := withFirstOwners(withDecidedOwners(h.of[vm]))
	for i, c := range changes {
		p := Period{Change: c}
		if i+1 < len(changes) {
			p.Until = changes[i+1].At
		}
		switch last := len(out) - 1; {
		case c.Gone:
		case last >= 0 && out[last].Until.Equal(c.At) && out[last].Same(&c):
			out[last].Until = p.Until
		default:
			out = append(out, p)
		}
	}
	return out
}

// withDecidedOwners returns changes in which the answer to a question about a reused id counts from the time when it was asked.
func withDecidedOwners(changes []Change) []Change {
	if !slices.ContainsFunc(changes, func(c Change) bool { return c.Unconfirmed }) {
		return changes
	}
	out := slices.Clone(changes)
	for i := len(out) - 2; i >= 0; i-- {
		if next := out[i+1]; out[i].Unconfirmed && !next.Gone {
			out[i].Owner, out[i].Life = next.Owner, next.Life
		}
	}
	return out
}

// ownerless is how long a new VM may have no owner. A hypervisor reports it before a billing system says whose it is.
const ownerless = time.Hour

// withFirstOwners returns changes in which a new VM belongs to its first owner from its beginning.
func withFirstOwners(changes []Change) []Change {
	out, begin := changes, 0
	for i, c := range changes {
		if i > 0 && c.Life != changes[i-1].Life {
			begin = i
		}
		switch {
		case c.Gone:
			begin = i + 1
		case c.Owner != "":
			if begin < i && c.At.Sub(changes[begin].At) < ownerless {
				out = slices.Clone(out)
				for k := begin; k < i; k++ {
					out[k].Owner = c.Owner
				}
			}
			begin = len(changes) // later owners are not the first
		}
	}
	return out
}

// Since returns the history of only those VMs that have changed since a time.
func (h *History) Since(at time.Time) *History {
	out := &History{of: map[string][]Change{}}
	for vm, changes := range h.of {
		if !changes[len(changes)-1].At.Before(at) {
			out.of[vm] = changes
		}
	}
	return out
}

// Then returns the period of a VM that includes a time. known is false if the history has none.
func (h *History) Then(vm string, at time.Time) (p Period, known bool) {
	for _, p := range h.Periods(vm) {
		if p.Includes(at) {
			return p, true
		}
	}
	return p, false
}

// ownerThen returns the owner of a VM at a time, "" if it had none. known is false if the history does not have the VM at that time.
func (h *History) ownerThen(vm string, at time.Time) (owner string, known bool) {
	changes := h.of[vm]
	if n := len(changes); n == 0 {
		return "", false
	} else if last := &changes[n-1]; last.At.Before(at) || last.Earlier { // as for most VMs
		return last.Owner, !last.Gone
	}
	p, known := h.Then(vm, at)
	return p.Owner, known
}

// Had returns the periods in which VMs had addresses in a prefix, the latest first. The field Addresses has only those that overlap the
// prefix, and periods that differ only in other addresses are joined.
func (h *History) Had(prefix netip.Prefix) (out []Period) {
	overlaps := func(a netip.Prefix) bool { return a.Overlaps(prefix) }
	for vm, changes := range h.of {
		if !slices.ContainsFunc(changes, func(c Change) bool { return slices.ContainsFunc(c.Addresses, overlaps) }) {
			continue
		}
		var last *Period
		for _, p := range h.Periods(vm) {
			p.Addresses = slices.DeleteFunc(slices.Clone(p.Addresses), func(a netip.Prefix) bool { return !overlaps(a) })
			p.Unconfirmed = false
			if last != nil && last.Until.Equal(p.At) && last.Same(&p.Change) {
				last.Until = p.Until
				continue
			}
			if last = nil; len(p.Addresses) > 0 {
				out = append(out, p)
				last = &out[len(out)-1]
			}
		}
	}
	slices.SortFunc(out, latestFirst)
	return out
}

// latestFirst orders periods: first those that still last, then by their ends and beginnings, the latest first.
func latestFirst(a, b Period) int {
	end := func(p *Period) int64 {
		if p.Until.IsZero() {
			return 1<<63 - 1
		}
		return p.Until.UnixNano()
	}
	return cmp.Or(cmp.Compare(end(&b), end(&a)), b.At.Compare(a.At), cmp.Compare(a.VM, b.VM))
}

// Reader reads the history from the replicated state, and decodes only what has changed since the last call. The zero value is ready to
// use, also by several goroutines.
type Reader struct {
	mu      sync.Mutex
	change  *fsm.ObjectChange // the last one that history includes
	parts   map[string]part   // by the id of the object
	fleet   *fsm.Fleet        // whose resets of the time history includes
	history *History
}

type part struct {
	revision uint64
	changes  []Change
}

// histories has the history of each view that was read, for as long as the view is in use.
var histories sync.Map //nolint:gochecknoglobals // a cache from weak.Pointer[fsm.View] to *History

// Read returns the history that a state has. Only the first call for a view does any work, so a request may call it for each of its rows,
// while other requests read other views.
func (r *Reader) Read(view *fsm.View) *History {
	var key any = weak.Make(view)
	history, known := histories.Load(key)
	if !known {
		history, known = histories.LoadOrStore(key, r.update(view))
	}
	if !known {
		runtime.AddCleanup(view, histories.Delete, key)
	}
	return history.(*History)
}

// update brings the reader to a state, which may be older than the last one.
func (r *Reader) update(view *fsm.View) *History {
	r.mu.Lock()
	defer r.mu.Unlock()
	change := view.LastObjectChange(Object)
	if fleet, formed := view.Fleet(); formed && fleet != r.fleet {
		r.fleet, r.history = fleet, nil
	}
	if r.history != nil && r.change == change {
		return r.history
	}
	r.change = change
	same, parts, count := r.history != nil, make(map[string]part, len(r.parts)), 0
	for o := range view.Objects(Object) {
		current, known := r.parts[o.ID]
		if !known || current.revision != o.Revision {
			current, same = part{o.Revision, Changes(o)}, false
		}
		parts[o.ID] = current
		count += len(current.changes)
	}
	if same && len(parts) == len(r.parts) {
		return r.history
	}
	all := make([]Change, 0, count)
	for _, p := range parts {
		all = append(all, p.changes...)
	}
	for i := range all {
		all[i].At = view.CorrectedTime(all[i].Index, all[i].At)
	}
	r.parts, r.history = parts, newHistory(all)
	return r.history
}

// FormerOwners returns the VMs whose present owner is not the one that they had at the given time. The values are the owners at that time,
// "" for a VM that had none.
func (r *Reader) FormerOwners(view *fsm.View, at time.Time) map[string]string {
	former, history := map[string]string{}, r.Read(view)
	for vm := range view.VMs("") {
		if owner, known := history.ownerThen(vm.ID, at); known && owner != vm.Owner {
			former[vm.ID] = owner
		}
	}
	return former
}
