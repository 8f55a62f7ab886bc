package billing

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// assignmentsPerEntry keeps a log entry below 1 MiB if each VM has the most addresses of a service.
const assignmentsPerEntry = 400

// addressPlan has the changes that give each VM the addresses of its services.
type addressPlan struct {
	ops      []fsm.Op
	refusals string // the text of the problem
	inUse    bool   // some service has addresses
	trusted  string // the billing systems whose addresses were trusted

	view       *fsm.View                  // in which the plan is right
	outcomes   map[string]*addressOutcome // by the id of the service's object
	servicesOf map[string][]string        // the keys of outcomes, by the VM for which they count
}

// assignAddresses returns the leader's loop that gives VMs their services' addresses, and its problem. A report can't do that alone: a
// transient VM loses its assignments when it is powered off, and blocks, protections and networks change between reports.
func assignAddresses(n *feature.Node) (feature.Loop, feature.Problem) {
	var last atomic.Pointer[addressPlan]
	last.Store(&addressPlan{})
	run := func(ctx context.Context) error {
		defer last.Store(&addressPlan{})
		var feed follow.Feed
		var plan addressPlan
		round := func(ctx context.Context) (time.Duration, error) {
			view, events, reset := feed.Poll(n.View, n.Watch)
			if reset || !plan.update(view, events) {
				plan = planAddresses(view)
				last.Store(&addressPlan{refusals: plan.refusals, inUse: plan.inUse, trusted: plan.trusted})
			}
			for ops := range slices.Chunk(plan.ops, assignmentsPerEntry) {
				if _, err := n.Commit(ctx, "node:"+n.ID, ops...); err != nil {
					return reconcile.Idle, err
				}
			}
			return reconcile.Idle, nil
		}
		return reconcile.Loop{
			Node: n, Reconcile: round,
			Events: func(e *fsm.Event) bool {
				if syncstate.ChangesRun(e) { // each report does that
					return trustedSystems(n.View()) != last.Load().trusted
				}
				return syncstate.ChangesService(e) || last.Load().inUse && affectsAddresses(e)
			},
			Pause: time.Second, // a round may read all VMs
		}.Run(ctx)
	}
	return feature.Loop{Name: "addresses", Run: run}, feature.Problem{
		Code: "service_addresses", Severity: fsm.Warning,
		Advice: "Searches and abuse reports don't find the VM by such an address. Correct it in the billing system, " +
			"or name its network with palisade network set PREFIX ours.",
		Look: func(time.Time) string { return last.Load().refusals },
	}
}

// affectsAddresses reports whether an event can change which reported addresses count.
func affectsAddresses(e *fsm.Event) bool {
	switch {
	case e.Block != nil:
		return e.Block.Holder != nil || e.Block.Target.VM != "" || e.Block.Target.Account != ""
	case e.Object != nil:
		return slices.Contains([]string{fsm.ObjectNetwork, shared.PlatformPrefixes.Name(), shared.Successions.Name()}, e.Object.Kind)
	}
	return e.VM != nil || e.Guard != nil || e.Node != nil || e.Token != nil
}

func trustedSystems(view *fsm.View) string {
	var trusted []string
	for run := range syncstate.Runs(view) {
		if run.TrustsAddresses {
			trusted = append(trusted, run.Actor)
		}
	}
	return strings.Join(trusted, " ")
}

func planAddresses(view *fsm.View) (plan addressPlan) {
	var refusals text.Findings
	check, noOwnNetworks := syncstate.NewAddressCheck(view), false
	reported, trusted := map[string][]netip.Prefix{}, map[string][]netip.Prefix{} // by VM
	plan.trusted, plan.view = trustedSystems(view), view
	plan.outcomes, plan.servicesOf = map[string]*addressOutcome{}, map[string][]string{}
	for o, s := range syncstate.WithAddresses(view) {
		run := syncstate.RunOf(view, o)
		outcome := outcomeOf(view, check, &run, &s)
		plan.inUse = true
		plan.record(o.ID, outcome)
		vm, accepted, refusal := outcome.vm, outcome.accepted, outcome.refusal
		if vm == "" {
			continue
		}
		if reported[vm] = append(reported[vm], accepted...); run.TrustsAddresses {
			trusted[vm] = append(trusted[vm], accepted...)
		}
		if errors.Is(refusal, syncstate.ErrNoOwnNetworks) {
			noOwnNetworks = true
		} else if refusal != nil {
			refusals.Add(s.ID, "service %s of %s: %s", s.ID, actors.Name(run.Actor), refusal)
		}
	}
	plan.refusals = refusals.String()
	if noOwnNetworks {
		plan.refusals = syncstate.ErrNoOwnNetworks.Error()
	}
	if len(trusted) > 0 {
		holder := holdersOfAddresses(view, reported)
		for vm, prefixes := range trusted {
			trusted[vm] = slices.DeleteFunc(prefixes, func(p netip.Prefix) bool { return holder[p] != vm })
		}
	}
	for vm := range view.VMs("") {
		plan.assignAll(vm, reported[vm.ID], trusted[vm.ID])
	}
	return plan
}

// assignAll adds the ops that give a VM exactly these addresses from billing.
func (p *addressPlan) assignAll(vm *fsm.VM, reported, trusted []netip.Prefix) {
	if len(vm.Assignments)+len(reported) > 0 {
		p.assign(vm, fsm.SourceBilling, fsm.UseOnNIC, reported)
		p.assign(vm, fsm.SourceTrustedBilling, fsm.UseAllowed, trusted)
	}
}

// assign adds the op that gives a VM these assignments of a source, unless it has them.
func (p *addressPlan) assign(vm *fsm.VM, source string, use fsm.AddressUse, prefixes []netip.Prefix) {
	var wanted []fsm.Assignment
	for _, prefix := range prefixes {
		wanted = append(wanted, fsm.Assignment{Prefix: prefix, Use: use})
	}
	if op, changes := vm.Assign(source, wanted); changes {
		p.ops = append(p.ops, op)
	}
}

// holderOfAddresses returns the existing VM for which a service's addresses count, or nil.
func holderOfAddresses(view *fsm.View, s *syncstate.Service) *fsm.VM {
	if s.Match == syncstate.Unmatched { // it may keep its earlier VM, while its line describes another one
		return nil
	}
	vm := boundVM(view, s)
	if vm == nil || s.Client == "" {
		return vm
	}
	if owner := vm.ConfirmedOwner(); owner != "" && owner != s.Client { // it was sold since the last report
		return nil
	}
	return vm
}
