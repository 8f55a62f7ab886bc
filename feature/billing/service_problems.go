package billing

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// bindTime is how long a service may lack its VM before staff are told. A frequent cron job settles most cases by then.
const bindTime = 2*retention.ClaimTime + 5*time.Minute

// checkServices returns a loop for the leader, and the problems that it finds by comparing services with VMs.
func checkServices(n *feature.Node) (feature.Loop, []feature.Problem) {
	type findings struct{ unbilled, unbound, accounts, paid string }
	var last atomic.Pointer[findings]
	last.Store(&findings{})
	check := func(context.Context) (time.Duration, error) { //nolint:unparam // the signature of Loop.Reconcile
		view, now := n.View(), n.Now()
		last.Store(&findings{
			text.FirstFew(findUnbilled(view, now), 3, "; "), findUnbound(view, now), findAccountConflicts(view), findBlockedPayers(view, now),
		})
		return reconcile.Idle, nil
	}
	run := func(ctx context.Context) error {
		defer last.Store(&findings{})
		return reconcile.Loop{Node: n, Every: time.Minute, While: syncstate.HasServices, Reconcile: check}.Run(ctx)
	}
	return feature.Loop{Name: "unbilled", Run: run}, []feature.Problem{{
		Code: "vm_unbilled", Severity: fsm.Warning,
		Advice: "Stop, delete or block the VM. If it should stay online, detach it from the ended service with palisade billing rebind SERVICE.",
		Look:   func(time.Time) string { return last.Load().unbilled },
	}, {
		Code: "service_unbound", Severity: fsm.Warning,
		Advice: "End or correct the wrong service, or set the owner with palisade vm set. If the VM is the service's, run palisade billing rebind SERVICE.",
		Look:   func(time.Time) string { return last.Load().unbound },
	}, {
		Code: "billing_accounts", Severity: fsm.Warning,
		Advice: "Give each billing system its own account_prefix in config.php. If equal numbers mean the same customer, run palisade billing share-clients for both.",
		Look:   func(time.Time) string { return last.Load().accounts },
	}, {
		Code: "paid_but_blocked", Severity: fsm.Warning,
		Advice: "If the customer has paid, lift the block. If not, suspend the service in billing, or block again with another reason.",
		Look:   func(time.Time) string { return last.Load().paid },
	}}
}

// findUnbound names the running VMs whose live service is not bound to them, or has another client than their owner.
func findUnbound(view *fsm.View, now time.Time) string {
	var found text.Findings
	for _, system := range billingSystems(view) {
		if system.TokenDeleted(view) {
			continue
		}
		for o, s := range system.Services() {
			if s.State == syncstate.Ended {
				continue
			}
			vm, bound := vmOf(view, &s)
			if vm == nil || !causes.Runs(vm) || now.Sub(cmp.Or(s.LostAt, o.ChangedAt)) < bindTime || now.Sub(vm.AppearedAt) < bindTime {
				continue
			}
			if why := mismatch(view, system.Actor, &s, vm, bound); why != "" {
				found.Add(vm.ID, "service %s of %s is for VM %s, %s", s.ID, actors.Name(system.Actor), vm.ID, why)
			}
		}
	}
	return found.String()
}

// boundVM returns the existing VM to which a service is bound, or that VM's confirmed successor. It returns nil if there is none.
func boundVM(view *fsm.View, s *syncstate.Service) *fsm.VM {
	if own, known := view.VM(s.VM); known && s.WasBoundTo(own) {
		if own, known = view.VM(shared.LastReplacement(view, own.ID)); known && own.State != fsm.VMGone {
			return own
		}
	}
	return nil
}

// vmOf returns the existing VM to which a service is bound, or else one that it names. It returns nil if there is none.
func vmOf(view *fsm.View, s *syncstate.Service) (vm *fsm.VM, bound bool) {
	if own := boundVM(view, s); own != nil {
		return own, true
	}
	if byID, known := view.VM(s.Name); known || s.Name == "" {
		return byID, false
	}
	named := view.VMsNamed(s.Name)
	if address, err := netip.ParseAddr(s.Name); err == nil {
		named = view.VMsWithin(netip.PrefixFrom(address, address.BitLen()))
	}
	for candidate := range named {
		if causes.Runs(candidate) {
			return candidate, false
		}
	}
	return nil, false
}

// mismatch says what is wrong between a live service and its VM, or returns "".
func mismatch(view *fsm.View, actor string, s *syncstate.Service, vm *fsm.VM, bound bool) string {
	client, owner := cmp.Or(s.MovedTo, s.Client), vm.ConfirmedOwner()
	otherOwner := client != "" && owner != "" && owner != client
	if bound && !otherOwner && s.State == syncstate.Active && s.Match != syncstate.Shared {
		return ""
	}
	taken, paidIn := otherOwner, ""
	for o, other := range syncstate.BoundTo(view, vm) {
		taken = taken || other.State != syncstate.Ended
		if run := syncstate.RunOf(view, o); other.State == syncstate.Active && run.Actor != actor && !run.TokenDeleted(view) {
			paidIn = run.Actor
		}
	}
	switch {
	case !bound && s.VM != "" && taken, s.Outlived(vm): // a forgotten order for an earlier VM
		return ""
	case otherOwner:
		return fmt.Sprintf("which belongs to %q, not to %q", owner, client)
	case !bound:
		return "but is not bound to it"
	case s.Match == syncstate.Shared && owner == "":
		return "which has another service too"
	case s.State == syncstate.Suspended && paidIn != "":
		return "and blocks it although it is paid in " + paidIn
	}
	return ""
}
