package blocks

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
)

// unblock is a request to unblock, with its names resolved.
type unblock struct {
	fsm.Unblock
	subject fsm.Target   // what the caller wants to free: the target of the block, or a part of it
	parts   []fsm.Target // the exceptions that the block gets for it
}

func newUnblock(v *fsm.View, b *fsm.Block, r *wire.UnblockRequest) (unblock, *wire.Problem) {
	length, p := api.ParseDuration("body.duration", r.Duration)
	u := unblock{Unblock: fsm.Unblock{ID: b.ID, At: r.At, Until: r.Until, Duration: length, Note: r.Note}, subject: b.Target}
	if p = cmp.Or(p, api.CheckTime("body.at", r.At), api.CheckTime("body.until", r.Until)); p != nil || r.Only == nil {
		return u, p
	}
	if (r.Only.VM == "") == (r.Only.Prefix == "") {
		return u, api.RefuseField("body.only", r.Only, "want either vm or prefix")
	}
	if u.subject, p = api.ParseTarget("body.only", *r.Only); p != nil {
		return u, p
	}
	if b.Target.Account != "" && u.subject.Prefix.IsSingleIP() { // an address stands for the account's VM that has it
		vms := slices.DeleteFunc(slices.Collect(v.Targeted(u.subject)), func(vm *fsm.VM) bool { return vm.Owner != b.Target.Account })
		if len(vms) == 1 {
			u.subject = fsm.Target{VM: vms[0].ID}
		}
	}
	u.Only = []fsm.Target{u.subject}
	u.parts = u.Only
	if u.subject.VM == "" || b.Excepts(u.subject) {
		return u, nil
	}
	vm, refused := v.ResolveVM("target.vm", u.subject.VM)
	if refused != nil {
		return u, api.Refusal(refused, api.TargetFields("body.only", *r.Only))
	}
	u.subject.VM, u.Only[0].VM = vm.ID, vm.ID
	if addresses := addressesIn(v, vm, b.Target); len(addresses) > 0 {
		u.parts = addresses
	}
	return u, nil
}

// addressesIn returns the addresses of a VM that overlap a prefix or a list. Kernels know nothing of VMs in such blocks.
func addressesIn(v *fsm.View, vm *fsm.VM, t fsm.Target) (found []fsm.Target) {
	_, list, _ := v.List(t.List)
	overlaps := func(p netip.Prefix) bool { return t.Prefix.Overlaps(p) || list.Overlaps(p) }
	for _, p := range vm.HeldAddresses() { // not those that its customer may have invented
		if overlaps(p) {
			found = append(found, fsm.Target{Prefix: p})
		}
	}
	return found
}

// checkUnblock refuses what the caller may not grant, and what would not have the effect that the caller expects.
func (s *Resource) checkUnblock(ctx context.Context, v *fsm.View, b *fsm.Block, op fsm.Unblock) *wire.Problem {
	c, partial := api.CallerOf(ctx), len(op.Only) > 0
	switch end := causes.OriginOf(v, b).EndsAt; {
	case b.State.Over():
		return nil // the log says who has lifted it
	case !end.IsZero() && op.At.After(end):
		return api.RefuseField("body.at", op.At, "block %s ends earlier by itself, at %s; to make it longer, edit its end",
			b.ID, end.Format(time.RFC3339))
	case partial && len(s.Opts.Upstream.Routes(ctx, s.Fleet(), b, 0)) > 0:
		return api.RefuseField("body.only", nil, "routers outside the fleet enforce block %s too, and have no exceptions", b.ID)
	case c.Scope == fsm.ScopeBilling && (partial || op.Duration != 0 || !op.Until.IsZero()):
		return api.NotBillable(c, fsm.ScopeOperator, "", nil)
	}
	limit := graceLimit(c, v, b)
	length := op.Duration
	if !op.Until.IsZero() {
		length = op.Until.Sub(s.Now())
	}
	if endless := partial && length == 0; limit > 0 && (endless || length > limit) {
		return api.Refuse(wire.CodeForbidden, "you can unblock %s for at most %s; give such a time, or ask an admin (setting operator_grace)",
			b.ID, daysText(limit))
	}
	return nil
}
