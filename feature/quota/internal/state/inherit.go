package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Successions says which VMs have replaced others, as after a reinstallation.
type Successions struct {
	Replaced map[string][]string // by the present VM
	UnderWay map[string]bool     // the new VMs that are getting the blocks and settings of old ones just now
}

// SuccessionsOf reads the successions from a state.
func SuccessionsOf(view *fsm.View) Successions {
	s := Successions{Replaced: map[string][]string{}, UnderWay: map[string]bool{}}
	for o, next := range shared.Successions.All(view) {
		if next.State == shared.Following {
			s.UnderWay[next.VM] = true
		}
		if present := shared.LastReplacement(view, o.ID); present != o.ID {
			s.Replaced[present] = append(s.Replaced[present], o.ID)
		}
	}
	return s
}

// HeirOf returns the VM whose quota counts the traffic of one that is gone, and otherwise vm. The quotas know that for longer than the
// successions are kept.
func HeirOf(view *fsm.View, vm string) string {
	heir := vm
	for id := range quotasByOrigin.IDs(view, objects.OfVM+vm) {
		if IsGone(view, vm) {
			heir = cmp.Or(VMOf(id), vm)
		}
	}
	return heir
}

// IsGone reports whether a VM was deleted or replaced.
func IsGone(view *fsm.View, id string) bool {
	vm, known := view.VM(id)
	return !known || vm.State == fsm.VMGone || shared.LastReplacement(view, id) != id
}

// Inherit adds to a VM's quota what the VMs before it have used and bought. That is needed if the VM got a quota of its own before it was
// recognized as reinstalled.
func (q *Quota) Inherit(view *fsm.View, replaced []string, now time.Time) {
	own := slices.Clone(q.VMs)
	for _, vm := range replaced {
		if slices.Contains(own, vm) {
			continue
		}
		q.Inherited = true
		old, known := Load(view, objects.OfVM+vm)
		if !known {
			old = &Quota{VMs: []string{vm}}
		} else if len(own) == 1 && q.inFirstPeriod(now) {
			old.SetTerms(q.QuotaTerms, now)
			q.Past = old.Past
		}
		q.VMs = union(old.VMs, q.VMs, func(a, b string) bool { return a == b })
		q.Additions = Last(union(old.Additions, q.Additions, Addition.same), MaxAdditions)
		q.Resets = union(old.Resets, q.Resets, time.Time.Equal)
		slices.SortFunc(q.Resets, time.Time.Compare)
		q.Resets = Last(q.Resets, MaxResets)
	}
}

// inFirstPeriod reports whether no period of the quota has ended yet.
func (q *Quota) inFirstPeriod(now time.Time) bool {
	return len(q.Past) == 0 || !q.PeriodAt(now).Start.After(q.Past[0].Until)
}

// replaced reports whether the quota's VM has been reinstalled. Its successor's quota then counts instead.
func (q *Quota) replaced(view *fsm.View) bool { return shared.LastReplacement(view, q.VM) != q.VM }

func (a Addition) same(b Addition) bool {
	return a.Reference == b.Reference && (a.Reference != "" || a.At.Equal(b.At))
}

// union returns the older elements that the newer ones lack, followed by the newer ones.
func union[T any](older, newer []T, same func(a, b T) bool) []T {
	inNewer := func(a T) bool { return slices.ContainsFunc(newer, func(b T) bool { return same(a, b) }) }
	return append(slices.DeleteFunc(slices.Clone(older), inNewer), newer...)
}

// Last returns at most count elements from the end of a slice.
func Last[T any](all []T, count int) []T { return all[max(0, len(all)-count):] }
