package quota

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
)

// successions says which VMs have replaced others, as after a reinstallation.
type successions struct {
	replaced map[string][]string // by the present VM
	underWay map[string]bool     // the new VMs that are getting the blocks and settings of old ones just now
}

func successionsOf(view *fsm.View) successions {
	s := successions{replaced: map[string][]string{}, underWay: map[string]bool{}}
	for o, next := range shared.Successions.All(view) {
		if next.State == shared.Following {
			s.underWay[next.VM] = true
		}
		if present := feature.Successor(view, o.ID); present != o.ID {
			s.replaced[present] = append(s.replaced[present], o.ID)
		}
	}
	return s
}

// heirsOf returns, for each VM that is gone, the VM whose quota counts its traffic. The quotas know that for longer than the successions
// are kept.
func heirsOf(view *fsm.View) map[string]string {
	heirs := map[string]string{}
	for _, q := range inheritedQuotas(view) {
		for _, vm := range q.VMs {
			if vm != q.vm && isGone(view, vm) {
				heirs[vm] = q.vm
			}
		}
	}
	return heirs
}

// inheritedQuotas returns the quotas of VMs that have replaced others.
func inheritedQuotas(view *fsm.View) (all []*quota) {
	for o := range quotasByOrigin.Objects(view, inheritedKey) {
		if q, ok := load(view, o.ID); ok {
			all = append(all, q)
		}
	}
	return all
}

func isGone(view *fsm.View, id string) bool {
	vm, known := view.VM(id)
	return !known || vm.State == fsm.VMGone || feature.Successor(view, id) != id
}

// inherit adds to a VM's quota what the VMs before it have used and bought. That is needed if the VM got a quota of its own before it was
// recognized as reinstalled.
func (q *quota) inherit(view *fsm.View, replaced []string, now time.Time) {
	own := slices.Clone(q.VMs)
	for _, vm := range replaced {
		if slices.Contains(own, vm) {
			continue
		}
		q.inherited = true
		old, known := load(view, feature.OfVM+vm)
		if !known {
			old = &quota{VMs: []string{vm}}
		} else if len(own) == 1 && q.inFirstPeriod(now) {
			old.setTerms(q.quotaTerms, now)
			q.Past = old.Past
		}
		q.VMs = union(old.VMs, q.VMs, func(a, b string) bool { return a == b })
		q.Additions = last(union(old.Additions, q.Additions, addition.same), maxAdditions)
		q.Resets = union(old.Resets, q.Resets, time.Time.Equal)
		slices.SortFunc(q.Resets, time.Time.Compare)
		q.Resets = last(q.Resets, maxResets)
	}
}

// inFirstPeriod reports whether no period of the quota has ended yet.
func (q *quota) inFirstPeriod(now time.Time) bool {
	return len(q.Past) == 0 || !q.periodAt(now).start.After(q.Past[0].Until)
}

// replaced reports whether the quota's VM has been reinstalled. Its successor's quota then counts instead.
func (q *quota) replaced(view *fsm.View) bool { return feature.Successor(view, q.vm) != q.vm }

func (a addition) same(b addition) bool {
	return a.Reference == b.Reference && (a.Reference != "" || a.At.Equal(b.At))
}

// union returns the older elements that the newer ones lack, followed by the newer ones.
func union[T any](older, newer []T, same func(a, b T) bool) []T {
	inNewer := func(a T) bool { return slices.ContainsFunc(newer, func(b T) bool { return same(a, b) }) }
	return append(slices.DeleteFunc(slices.Clone(older), inNewer), newer...)
}

func last[T any](all []T, count int) []T { return all[max(0, len(all)-count):] }
