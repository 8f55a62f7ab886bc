package api

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// maxCauses limits each list of causes.
const maxCauses = 100

// Details returns the details that belong to the verdict on the question. They cost too much for every row of a list.
func (q *Question) Details(verdict wire.Verdict) *wire.RestrictionDetails {
	r, vms, _ := q.View.RestrictionOf(q.Target, nil)
	out := &wire.RestrictionDetails{State: verdict, VMs: len(vms)}
	var addresses []netip.Prefix
	for _, vm := range vms {
		addresses = append(addresses, vm.AllAddresses()...)
		if causes.Runs(vm) {
			out.Running++
		}
		if vm.State == fsm.VMDeclared {
			out.Unseen++
		}
		if q.View.SourceGuarded(vm) {
			out.AntiSpoofing++
		}
	}
	active, _ := causes.Of(q.View, q.Target)
	if verdict == wire.VerdictOnline || verdict == wire.VerdictPlanned {
		out.State = wire.VerdictStopped
		if out.Running > 0 || len(vms) == 0 {
			out.State = stateUnder(q.View, active)
		}
	}
	describe := func(c causes.Cause, effects []fsm.Effect) wire.Cause {
		effect := fsm.Effect{Block: c.Block}
		wholeVM := len(c.VMs) == 1 && c.VMs[0].ID == c.Block.Target.VM // then its addresses would add nothing
		if i := slices.IndexFunc(effects, func(e fsm.Effect) bool { return e.Block == c.Block }); i >= 0 && !wholeVM {
			effect = effects[i]
		}
		return wireCause(q.View, c, wireEffect(&effect, addresses))
	}
	active = slices.DeleteFunc(active, func(c causes.Cause) bool { return !MayRead(q.Scope, c.Block) })
	out.Active = Each(active[:min(len(active), maxCauses)], func(c causes.Cause) wire.Cause { return describe(c, r.Effects) })

	planned := append(causes.Upcoming(q.View, q.Target, vms), causes.UpcomingOnAll(q.View, vms)...)
	planned = slices.DeleteFunc(planned, func(s causes.Start) bool { return !MayRead(q.Scope, s.Block) })
	slices.SortStableFunc(planned, func(a, b causes.Start) int { return a.At.Compare(b.At) })
	out.Planned = Each(planned[:min(len(planned), maxCauses)], func(s causes.Start) wire.Cause {
		c := describe(s.Cause, nil)
		c.Since, c.Returns = s.At, s.Block.State == fsm.BlockActive
		c.Paused = !c.Returns && (s.Block.Paused() || s.Block.GraceUntil().Equal(s.At))
		return c
	})
	out.More = len(active) - len(out.Active) + len(planned) - len(out.Planned)
	return out
}

// stateUnder returns the state of running VMs to which only blocks on all VMs apply.
func stateUnder(view *fsm.View, onAll []causes.Cause) wire.Verdict {
	state := wire.VerdictOnline
	for _, c := range onAll {
		for _, vm := range c.VMs {
			switch _, passive := view.Passive(vm.Node); {
			case !causes.Runs(vm):
			case passive:
				state = wire.VerdictNotEnforced
			case restrict.Unseen(vm.NICs...) != "", vmdevice.Bypass(vm.Devices, c.Block) != "":
				state = wire.VerdictUncertain
			default:
				return wire.VerdictRestricted
			}
		}
	}
	return state
}

func wireCause(view *fsm.View, c causes.Cause, effect wire.Effect) wire.Cause {
	b := c.Block
	o := causes.OriginOf(view, b)
	return wire.Cause{
		Block: b.ID, Source: o.Source, Target: WireBlock(view, b).Target, Effect: effect, What: effectText(b, &effect), VMs: len(c.VMs),
		Reason: b.Reason, Incident: o.Incident, IncidentKind: o.Kind, Policy: o.Policy, Since: b.Since(), Ends: o.Ends, EndsAt: o.EndsAt,
	}
}
