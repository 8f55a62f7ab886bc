package restrict

import (
	"maps"
	"reflect"
	"slices"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
)

// roster has what a round has found out about the VMs of the node, so that the next one reads only those that were touched in between.
// Published plans share its slices and its map, so these are replaced, and never changed.
type roster struct {
	touched follow.Touched
	ids     []string         // sorted
	extra   []string         // those of ids that count although they may be on other nodes
	guests  map[string]Guest // by ids; nil if the last round needed none
	links   []Link           // from which the guests follow, by index
}

// noteTouched must be called with every change, before that replaces r.last.
func (r *Enforcer[T]) noteTouched(c *Change) {
	touched := &r.roster.touched
	touched.All = touched.All || c.Reset || r.localChanged(c) || r.expired()
	touched.Note(r.last.View, c.View, c.Events)
	touched.All = touched.All || slices.ContainsFunc(c.Events, func(e *fsm.Event) bool { return e.Object != nil && r.reads(c, e.Object) })
}

// update brings the ids up to date. It returns the touched ones, or all, in which case it has dropped the guests.
func (l *roster) update(view *fsm.View, local *enforce.Local, extra []string) (touched []string) {
	l.touched.AddByNICs(local.NICs.All())
	all := l.touched.All || !slices.Equal(extra, l.extra)
	for _, id := range l.touched.IDs() {
		listed := l.has(id)
		all = all || listed != belongs(view, local, extra, id)
		if listed {
			touched = append(touched, id)
		}
	}
	if !all {
		l.touched = follow.Touched{}
		return touched
	}
	ids := slices.Clone(extra)
	for id := range local.NICs.All() {
		ids = append(ids, id)
	}
	for id := range local.Devices.All() {
		ids = append(ids, id)
	}
	for vm := range view.VMsOn(local.Node) {
		if vm.State != fsm.VMGone {
			ids = append(ids, vm.ID)
		}
	}
	*l = roster{ids: sortedOnce(ids), extra: extra}
	return l.ids
}

// belongs reports whether update would list a VM.
func belongs(view *fsm.View, local *enforce.Local, extra []string, id string) bool {
	_, hasNICs := local.NICs.Lookup(id)
	_, hasDevices := local.Devices.Lookup(id)
	vm, here := follow.On(view, local.Node, id)
	registered := here && vm.State != fsm.VMGone
	_, isExtra := slices.BinarySearch(extra, id)
	return hasNICs || hasDevices || registered || isExtra
}

func (l *roster) has(id string) bool {
	_, found := slices.BinarySearch(l.ids, id)
	return found
}

// updateGuests brings the guests up to date, and reports whether they and the links are those of the last round.
func (l *roster) updateGuests(s *State, touched []string, links []Link) (same bool) {
	links = slices.SortedFunc(slices.Values(links), func(a, b Link) int { return a.Index - b.Index })
	if l.guests == nil || !slices.Equal(links, l.links) {
		l.guests, l.links = guestsOf(s, vmsOf(s.View, l.ids), links), links
		return false
	}
	changed := guestsOf(s, vmsOf(s.View, touched), links)
	maps.DeleteFunc(changed, func(id string, g Guest) bool { return reflect.DeepEqual(g, l.guests[id]) })
	if len(changed) == 0 {
		return true
	}
	l.guests = maps.Clone(l.guests)
	maps.Copy(l.guests, changed)
	return false
}

// toDecide returns the VMs for Definition.Decide: the touched ones, and those that the last measures name. Any other VM has added nothing
// to these measures, and would add nothing now.
func (r *Enforcer[T]) toDecide(touched []string) []string {
	if len(touched) == len(r.roster.ids) {
		return touched
	}
	ids := slices.Clone(touched)
	for i := range r.record.Measures {
		m := &r.record.Measures[i]
		if ids = append(ids, m.Exempt...); !r.def.ByReference {
			ids = append(ids, m.VM)
		}
		if r.def.NamedIn != nil {
			ids = append(ids, r.def.NamedIn(&m.Terms)...)
		}
	}
	return sortedOnce(slices.DeleteFunc(ids, func(id string) bool { return !r.roster.has(id) }))
}

// vmsOf returns VMs by their ids. One that the log does not have yet has only its id.
func vmsOf(view *fsm.View, ids []string) []*fsm.VM {
	vms := make([]*fsm.VM, len(ids))
	for i, id := range ids {
		vm, known := view.VM(id)
		if !known {
			vm = &fsm.VM{ID: id}
		}
		vms[i] = vm
	}
	return vms
}

func sortedOnce(ids []string) []string {
	slices.Sort(ids)
	return slices.Compact(ids)
}
