package lifecycle

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// coverageInterval is the least time between two checks, because each one reads all exemptions.
const coverageInterval = 10 * time.Second

// ineffectiveExemptions returns a loop for the leader, and the problem that it raises while an exempt VM's address stays blocked. That can
// begin long after the grant, so the warning in the response to the grant is not enough.
func ineffectiveExemptions(n *feature.Node) (feature.Loop, feature.Problem) {
	var found atomic.Value // the text of the problem
	concerns := func(e *fsm.Event) bool {
		affectsAddresses := e.VM != nil || e.Block != nil || e.List != nil || e.Guard != nil
		return e.Exemption != nil || affectsAddresses && anyExemption(n.View())
	}
	run := func(ctx context.Context) error {
		defer found.Store("")
		return reconcile.Loop{Node: n, Events: concerns, Pause: coverageInterval, Reconcile: func(context.Context) (time.Duration, error) {
			found.Store(text.FirstFew(findIneffective(n.View(), n.Now()), 3, "; "))
			return reconcile.Idle, nil
		}}.Run(ctx)
	}
	return feature.Loop{Name: "exemption-coverage", Run: run}, feature.Problem{
		Code: "exemption_ineffective", Severity: fsm.Warning,
		Advice: "Correct or declare the address with palisade vm set. Or free every VM that has it with palisade exemption add ADDRESS --prefix.",
		Look:   func(time.Time) string { problem, _ := found.Load().(string); return problem },
	}
}

func anyExemption(view *fsm.View) bool {
	for range view.Exemptions() {
		return true
	}
	return false
}

// findIneffective describes the active blocks that cover a VM's address although the VM is exempt from their cause.
func findIneffective(view *fsm.View, now time.Time) (found []string) {
	for e := range view.Exemptions() {
		expired := !e.EndsAt.IsZero() && !e.EndsAt.After(now)
		if expired || e.From.On.AllVMs { // blocks on all VMs do not depend on addresses
			continue
		}
		for _, vm := range exemptVMs(view, e) {
			for _, address := range vm.AllAddresses() {
				if b := remainingBlock(view, e, address); b != nil {
					found = append(found, fmt.Sprintf("block %s applies to %s of VM %s despite exemption %s, because %s",
						b.ID, fsm.Target{Prefix: address}, vm.ID, e.ID, whyNotExempt(vm, address)))
				}
			}
		}
	}
	return found
}

// exemptVMs returns the existing VMs that an exemption of a VM or an account covers.
func exemptVMs(view *fsm.View, e *fsm.Exemption) (vms []*fsm.VM) {
	if e.Subject.Account != "" {
		vms = slices.Collect(view.VMsOf(e.Subject.Account))
	} else if vm, known := view.VM(e.Subject.VM); known {
		vms = append(vms, vm)
	}
	return slices.DeleteFunc(vms, func(vm *fsm.VM) bool { return vm.State == fsm.VMGone })
}

// remainingBlock returns an active block on an address or its list that has the exemption's cause, but is not affected by it, or nil.
func remainingBlock(view *fsm.View, e *fsm.Exemption, address netip.Prefix) *fsm.Block {
	if _, protected := view.Protecting(address); protected || address.Addr().IsLinkLocalUnicast() {
		return nil
	}
	blocks := view.OpenOnAddresses(address)
	if _, content, known := view.List(e.From.On.List); known && content.Overlaps(address) {
		blocks = slices.AppendSeq(blocks, view.OpenOn(e.From.On))
	}
	target := fsm.Target{Prefix: address}
	for _, b := range blocks {
		if b.State != fsm.BlockActive || !e.AppliesTo(b) || b.Excepts(target) {
			continue
		}
		// If the address is exempt, but the block has no room for its exception, exceptions_full reports that.
		if whole, parts := view.ExemptPart(e, b); !whole && !slices.Contains(parts, target) {
			return b
		}
	}
	return nil
}

func whyNotExempt(vm *fsm.VM, address netip.Prefix) string {
	if slices.Contains(vm.WithoutReported().HeldAddresses(), address) {
		return "the block may be meant for another customer with that address"
	}
	return "the address is not confirmed as this VM's"
}
