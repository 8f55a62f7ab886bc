package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
)

// maxBlocksNamed limits the lists of blocks in a restriction.
const maxBlocksNamed = 20

// Question asks whether a target is cut off.
type Question struct {
	View    *fsm.View
	Target  fsm.Target
	Scope   fsm.Scope
	Members []*receipts.Reply
	Lifted  []*fsm.Block // blocks of a dry run that count as over
}

// RestrictionOf reports whether a target is cut off. All routes get their verdict from here. It returns nil for a list, a network or an
// unknown VM.
func (s *Shared) RestrictionOf(q *Question) *wire.Restriction {
	r, vms, ok := q.View.RestrictionOf(q.Target, q.Lifted)
	if !ok {
		return nil
	}
	out := s.verdict(q, r, vms)
	if q.Target.Prefix.IsValid() && r.Level != fsm.CutOff {
		q.addKeptOut(&out)
	}
	return &out
}

// verdict completes what the state says of some VMs with what is known of their nodes.
func (s *Shared) verdict(q *Question, r fsm.Restriction, vms []*fsm.VM) wire.Restriction {
	readable := fsm.Restriction{Level: r.Level}
	for _, e := range r.Effects {
		if MayRead(q.Scope, e.Block) {
			readable.Effects = append(readable.Effects, e)
		}
	}
	out := wireRestriction(&readable, vms)
	for _, e := range readable.Effects[:min(len(readable.Effects), maxBlocksNamed)] {
		out.By = append(out.By, BlockedBy(e.Block))
	}
	for _, start := range causes.Upcoming(q.View, q.Target, vms) {
		if b := start.Block; MayRead(q.Scope, b) && len(out.Planned) < maxBlocksNamed && !q.ends(b) {
			out.Planned, out.Starts = append(out.Planned, BlockedBy(b)), cmp.Or(out.Starts, start.At)
		}
	}
	if len(r.Effects) > 0 {
		s.Tracker.Refresh(q.View, vms, q.Members)
	}
	runs := len(vms) == 0
	for _, vm := range vms {
		runs = runs || causes.Runs(vm)
		if out.Node != "" {
			continue
		}
		if q.Target.VM == "" {
			r = q.View.RestrictionAfter(vm, q.Lifted)
		}
		s.addDoubt(q, &out, vm, &r)
	}
	_, passive := q.View.Passive(out.Node)
	if len(vms) == 0 && readable.Level != fsm.Unrestricted && q.View.WatchOnly() { // an address that no VM has
		passive, out.NotInForce = true, fsm.Passive{}.Why()
	}
	switch {
	case passive && out.NotInForce != "":
		out.Verdict = wire.VerdictNotEnforced
	case out.Node != "" || out.NotInForce != "":
		out.Verdict = wire.VerdictUncertain
	case readable.Level == fsm.CutOff:
		out.Verdict = wire.VerdictCutOff
	case readable.Level == fsm.Restricted:
		out.Verdict = wire.VerdictRestricted
	case len(out.Planned) > 0:
		out.Verdict = wire.VerdictPlanned
	case runs:
		out.Verdict = wire.VerdictOnline
	default:
		out.Verdict = wire.VerdictStopped
	}
	return out
}

// addDoubt adds to out why the VM's node may not enforce the restriction r. A VM does not count as online while its node is down.
func (s *Shared) addDoubt(q *Question, out *wire.Restriction, vm *fsm.VM, r *fsm.Restriction) {
	out.NotInForce = s.Tracker.NotInForce(q.View, vm, r, q.Members)
	if r.Level != fsm.CutOff {
		out.NotLifted = s.Tracker.NotLifted(q.View, vm, q.Members)
	}
	out.WhyCode = receipts.WhyCode(cmp.Or(out.NotLifted, out.NotInForce))
	if out.NotInForce == "" && r.Level != fsm.CutOff {
		out.NotInForce = behindNAT(vm, r)
	}
	node := receipts.ReplyOf(q.Members, vm.Node)
	running := vm.State == fsm.VMRunning || vm.State == fsm.VMMigrating
	nodeDown := node != nil && !node.Live()
	away := vm.State == fsm.VMLost || running && nodeDown
	switch {
	case out.NotInForce != "" || out.NotLifted != "":
		out.Node = vm.Node
	case away && r.Level != fsm.CutOff:
		out.Node, out.WhyCode = vm.Node, wire.WhyAgentSilent
	}
}

// behindNAT explains why a block on a translated address may drop nothing. The hypervisor's own NAT is on the VM's node, which sees the
// address.
func behindNAT(vm *fsm.VM, r *fsm.Restriction) string {
	for _, e := range r.Effects {
		for _, p := range e.Addresses {
			if a, _ := vm.Assigned(p); a.Use == fsm.UseTranslated && a.Source != fsm.SourceHypervisor {
				return "the platform may translate " + PrefixText(p) + " before its packets reach a node; block the VM to be sure"
			}
		}
	}
	return ""
}

// BlockedBy names a block and its reason.
func BlockedBy(b *fsm.Block) wire.BlockedBy {
	return wire.BlockedBy{Block: b.ID, Reason: b.Reason, Protects: b.Protects()}
}

// ends reports whether the question takes a block as over for good. One that is only paused, or leaves the target out, returns.
func (q *Question) ends(b *fsm.Block) bool {
	return slices.ContainsFunc(q.Lifted, func(other *fsm.Block) bool { return other != nil && other.ID == b.ID && other.State.Over() })
}

// Restriction says whether a VM, an account or an address is cut off. It returns nil for other targets, and for a VM that is not known.
func (f Fleet) Restriction(ctx context.Context, t fsm.Target) *wire.Restriction {
	return f.s.RestrictionOf(&Question{View: f.View(), Target: t, Scope: CallerOf(ctx).Scope, Members: f.s.Tracker.Unasked()})
}
