package causes

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Waiver is an open block from which an exemption frees its subject.
type Waiver struct {
	Block *fsm.Block
	Whole bool // the block is paused or postponed, as opposed to leaving the subject out
	// Returns is when the block applies to the subject, given all other exemptions; zero if it never will.
	Returns time.Time
}

// ExemptVMs returns the VMs that an exemption frees, without deleted ones.
func ExemptVMs(view *fsm.View, e *fsm.Exemption) (vms []*fsm.VM) {
	switch s := e.Subject; {
	case s.VM != "":
		if vm, known := view.VM(s.VM); known {
			vms = append(vms, vm)
		}
	case s.Account != "":
		vms = slices.Collect(view.VMsOf(s.Account))
	case s.Prefix.IsValid() && !e.From.On.AllVMs && e.From.Incident == "": // otherwise the prefix is the remote end
		for vm := range view.VMsWithin(s.Prefix) {
			if slices.ContainsFunc(vm.HeldAddresses(), s.Prefix.Overlaps) {
				vms = append(vms, vm)
			}
		}
	}
	return slices.DeleteFunc(vms, func(vm *fsm.VM) bool { return vm.State == fsm.VMGone })
}

// Waivers returns the blocks from which an exemption frees its subject, if it lasts until end (zero: for ever). The first one to return
// comes first. The exemption may have been removed already.
func Waivers(view *fsm.View, e *fsm.Exemption, end time.Time) (all []Waiver) {
	standing := *e
	standing.EndsAt, standing.NewBlocksOnly = time.Time{}, false
	for _, b := range view.BlocksReaching(e.Subject) {
		startedBefore := b.State == fsm.BlockActive && b.Since().Before(e.EndsAt)
		if b.IsFilter() { // it restricts nobody
			continue
		}
		if !standing.AppliesTo(b) || e.NewBlocksOnly && startedBefore || isGone(view, b.Target.VM) {
			continue
		}
		whole, parts := view.ExemptPart(&standing, b)
		w, ends := Waiver{Block: b, Whole: whole || e.NewBlocksOnly}, []time.Time{end}
		switch {
		case w.Whole:
		case b.Target.AllVMs:
			ends = endsOnAllVMs(view, e, b, end)
		default:
			ends = endsOfParts(view, b, parts, end)
		}
		if len(ends) > 0 {
			w.Returns = startAfter(b, slices.MinFunc(ends, compareEnds))
			all = append(all, w)
		}
	}
	slices.SortStableFunc(all, func(a, b Waiver) int {
		if order := compareEnds(a.Returns, b.Returns); order != 0 || a.Block.CutsOff() == b.Block.CutsOff() {
			return order
		}
		if a.Block.CutsOff() { // an outage matters more than a limit
			return -1
		}
		return 1
	})
	return all
}

func isGone(view *fsm.View, id string) bool {
	vm, known := view.VM(id)
	return known && vm.State == fsm.VMGone
}

// endsOfParts returns until when a block leaves out each of the parts that it would otherwise restrict.
func endsOfParts(view *fsm.View, b *fsm.Block, parts []fsm.Target, end time.Time) (ends []time.Time) {
	for _, part := range parts {
		if b.Target.List != "" && !listContent(view, b.Target.List).Overlaps(part.Prefix) {
			continue
		}
		if part.VM != "" && len(slices.Collect(view.Targeted(part))) == 0 { // it is protected
			continue
		}
		last := end
		for _, x := range b.Exceptions() {
			if p := x.Target.Prefix; x.Target == part || p.Bits() <= part.Prefix.Bits() && p.Overlaps(part.Prefix) {
				last = later(last, x.EndsAt)
			}
		}
		ends = append(ends, last)
	}
	return ends
}

// endsOnAllVMs returns until when each VM of an exemption, or its remote network, is free from a block on all VMs.
func endsOnAllVMs(view *fsm.View, e *fsm.Exemption, b *fsm.Block, end time.Time) (ends []time.Time) {
	lastOf := func(others []*fsm.Exemption) time.Time {
		last := end
		for _, other := range others {
			if other.OpensAllOf(b) || other.AppliesTo(b) && other.From.Opens(e.From.Direction, e.From.Ports...) {
				last = later(last, other.EndsAt)
			}
		}
		return last
	}
	if e.Subject.Prefix.IsValid() {
		return []time.Time{lastOf(view.ExemptionsOn(e.Subject))}
	}
	for vm := range view.Targeted(e.Subject) {
		ends = append(ends, lastOf(view.ExemptionsOf(vm)))
	}
	return ends
}

// startAfter returns the first time from t on at which a block is in force; zero if there is none.
func startAfter(b *fsm.Block, t time.Time) time.Time {
	if b.State == fsm.BlockPending {
		t = later(t, b.StartsAt)
	}
	if compareEnds(b.EndsAt, t) <= 0 {
		return time.Time{}
	}
	return t
}

// compareEnds orders times of which zero means never.
func compareEnds(a, b time.Time) int {
	if a.IsZero() || b.IsZero() {
		return b.Compare(a)
	}
	return a.Compare(b)
}

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, compareEnds) }

// reaches reports whether the block would restrict one of the exempt VMs. It matters if the subject is a network with several customers.
func (w Waiver) reaches(view *fsm.View, vm *fsm.VM) bool {
	switch t := w.Block.Target; {
	case t.List != "":
		return slices.ContainsFunc(vm.HeldAddresses(), listContent(view, t.List).Overlaps)
	case t.Prefix.IsValid():
		return slices.ContainsFunc(vm.HeldAddresses(), t.Prefix.Overlaps)
	default:
		return t.VM == "" || t.VM == vm.ID
	}
}

// WaiversOf returns those waivers that reach one of the VMs.
func WaiversOf(view *fsm.View, all []Waiver, vms []*fsm.VM) []Waiver {
	return slices.DeleteFunc(slices.Clone(all), func(w Waiver) bool {
		return !slices.ContainsFunc(vms, func(vm *fsm.VM) bool { return w.reaches(view, vm) })
	})
}

func listContent(view *fsm.View, name string) fsm.PrefixSet {
	_, content, _ := view.List(name)
	return content
}
