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
	// replugged says that the hypervisor has reported other NICs or devices for touched VMs. taps has their interfaces, old and new.
	replugged bool
	taps      map[string]bool
	left      []string // guests that are no longer among ids

	ids    []string         // sorted
	extra  []string         // those of ids that count although they may be on other nodes
	guests map[string]Guest // by ids; nil if the last round needed none
	links  []Link           // from which the guests follow, by index
}

// noteTouched must be called with every change, before that replaces r.last.
func (r *Enforcer[T]) noteTouched(c *Change) {
	touched := &r.roster.touched
	touched.All = touched.All || c.Reset || r.standingChanged(c) || r.expired()
	touched.Note(r.last.View, c.View, c.Events)
	touched.All = touched.All || slices.ContainsFunc(c.Events, func(e *fsm.Event) bool { return e.Object != nil && r.reads(c, e.Object) })
	for id := range r.replugged(c) {
		touched.Add(id)
		r.roster.replugged = true
		for _, n := range slices.Concat(r.last.Local.NICs.Get(id), c.Local.NICs.Get(id)) {
			r.roster.noteTap(n.Tap)
		}
	}
}

// noteTap notes that an interface has changed, or has another owner.
func (l *roster) noteTap(name string) {
	if l.taps == nil {
		l.taps = map[string]bool{}
	}
	l.taps[name] = name != ""
}

// update brings the ids up to date. It returns the touched ones, and whether Definition.Decide must get all VMs even so.
func (l *roster) update(view *fsm.View, local *enforce.Local, extra []string) (touched []string, all bool) {
	l.touched.AddByNICs(local.NICs.All())
	relist := l.touched.All || !slices.Equal(extra, l.extra)
	for _, id := range l.touched.IDs() {
		stays := belongs(view, local, extra, id)
		relist = relist || stays != l.has(id)
		if stays {
			touched = append(touched, id)
		} else if _, wasGuest := l.guests[id]; wasGuest {
			l.left = append(l.left, id)
		}
	}
	if l.touched.All || !slices.Equal(extra, l.extra) {
		l.guests = nil
	}
	all = relist || l.replugged
	l.touched, l.replugged = follow.Touched{}, false
	if !relist {
		return touched, all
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
	l.ids, l.extra = sortedOnce(ids), extra
	return touched, all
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
	defer func() { l.taps, l.left = nil, nil }()
	links = slices.SortedFunc(slices.Values(links), func(a, b Link) int { return a.Index - b.Index })
	if l.guests == nil {
		l.guests, l.links = guestsOf(s, vmsOf(s.View, l.ids), links), links
		return false
	}
	sameLinks := l.followLinks(links)
	if len(l.taps) > 0 {
		for id, g := range l.guests {
			if slices.ContainsFunc(g.NICs, func(n fsm.NIC) bool { return l.taps[n.Tap] || l.taps[Venet] && onVenet(n) }) && l.has(id) {
				touched = append(touched, id)
			}
		}
	}
	changed := guestsOf(s, vmsOf(s.View, touched), links)
	maps.DeleteFunc(changed, func(id string, g Guest) bool {
		old, known := l.guests[id]
		return known && reflect.DeepEqual(g, old)
	})
	if len(changed) == 0 && len(l.left) == 0 {
		return sameLinks
	}
	l.guests = maps.Clone(l.guests)
	maps.Copy(l.guests, changed)
	for _, id := range l.left {
		delete(l.guests, id)
	}
	return false
}

// followLinks notes the interfaces that differ from the last round's, and reports whether none does. Both lists are sorted by index.
func (l *roster) followLinks(now []Link) (same bool) {
	before := l.links
	l.links, same = now, true
	for len(before) > 0 || len(now) > 0 {
		switch {
		case len(before) > 0 && len(now) > 0 && before[0] == now[0]:
			before, now = before[1:], now[1:]
			continue
		case len(now) == 0 || len(before) > 0 && before[0].Index <= now[0].Index:
			l.noteTap(before[0].Name)
			before = before[1:]
		default:
			l.noteTap(now[0].Name)
			now = now[1:]
		}
		same = false
	}
	return same
}

// toDecide returns the VMs for Definition.Decide: the touched ones, and those that the last measures name. Any other VM has added nothing
// to these measures, and would add nothing now.
func (r *Enforcer[T]) toDecide(touched []string, all bool) []string {
	if all {
		return r.roster.ids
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
