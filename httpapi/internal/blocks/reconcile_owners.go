package blocks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// maxOwnerRounds leaves a request enough attempts for its blocks, even if VMs keep changing. The next report sets the remaining owners.
const maxOwnerRounds = 4

// checkNames keeps a caller from setting owners by names that no admin trusts. It refuses only a caller that is being set up. Once one has
// reported, its payments must go on counting, also if an admin withdraws the trust.
func (r *reconcileRun) checkNames(state *syncstate.State) error {
	if !r.report.SetOwners || !r.report.ByName || state.TrustsNames {
		return nil
	}
	why := services.NamesNotTrusted(state.Actor)
	if state.QueriedAt.IsZero() {
		return api.RefuseField("query.set_owners", true, "needs by=id or by=address, because %s", why)
	}
	r.report.SetOwners, r.ownersWarning = false, "no owners are set, because "+why
	return nil
}

// setOwners makes the plan's changes of owners. A new owner can move blocks to the archive, so it then returns errOvertaken.
func (r *reconcileRun) setOwners(v *fsm.View, state *syncstate.State) error {
	var ops []fsm.Op
	var refused []string
	r.nameNewOwners(v)
	check := r.s.NewMistakeCheck(r.ctx, v)
	for _, c := range r.plan.Owners {
		result := &r.plan.Results[c.Result]
		switch why := r.ownerRefusal(v, check, &c); {
		case why != "":
			result.Problem = fmt.Sprintf("VM %s does not get the owner %q: %s", c.VM.ID, c.Client, why)
			refused = append(refused, "service "+result.ID+": "+result.Problem)
		case r.in.DryRun:
			result.NewOwner = c.Client
		default:
			ops, r.newOwners[result.ID] = append(ops, c.Op()), c.Client
		}
	}
	if len(refused) > 0 {
		r.plan.Warnings = append(r.plan.Warnings, text.FirstFew(refused, 3, "; "))
	}
	if len(ops) == 0 || r.ownerRounds == maxOwnerRounds {
		return nil
	}
	r.ownerRounds++
	if err := r.writeChunks(state, ops); err != nil {
		return err
	}
	return errOvertaken
}

// nameNewOwners adds to the plan's results the changes of owners that earlier plans have made. Their writes may have been refused.
func (r *reconcileRun) nameNewOwners(v *fsm.View) {
	for i := range r.plan.Results {
		result := &r.plan.Results[i]
		if vm, known := v.VM(result.VM); known && vm.ConfirmedOwner() == r.newOwners[result.ID] {
			result.NewOwner = vm.ConfirmedOwner()
		}
	}
}

// ownerRefusal returns why a change can't be made, or "". It applies the checks of PUT /v1/vms/{id}, and lets no report
// free an abuser.
func (r *reconcileRun) ownerRefusal(v *fsm.View, check *api.MistakeCheck, c *services.OwnerChange) string {
	if why := cmp.Or(c.Refusal, r.refusals[c.VM.ID]); why != "" {
		return why
	}
	if why := r.transferRefusal(c.VM); why != "" && c.IsTransfer() {
		return why
	}
	if res, _ := v.Try(fsm.Command{Actor: api.CallerOf(r.ctx).Actor, Time: r.s.Now(), Op: c.Op()}); res.Err != nil {
		return res.Err.Error()
	}
	p := check.OwnerRefusal(c.VM, c.Client, c.SameService)
	if p == nil && retention.Blocked(v, &fsm.VM{ID: c.VM.ID, Owner: c.Client}) {
		p = check.Refusal(c.Op(), false, func() api.Fields { return api.Fields{} })
	}
	if p != nil {
		r.refusals[c.VM.ID] = p.Detail
		return p.Detail
	}
	if why := api.BlockEndedByTransfer(v, c.VM, c.SameService); why != "" { // also in an admin's report, which nobody may have read
		return why + "; if the change is right, make it with palisade vm set"
	}
	return ""
}

// transferRefusal returns why a VM can't be taken from its owner, or "".
func (r *reconcileRun) transferRefusal(vm *fsm.VM) string {
	switch platformOwns, answered := r.platformOwns[vm.ID]; {
	case !answered:
		return "its node has not said yet whether the platform names the owner"
	case platformOwns: // the node would take the transfer back at once
		return "the platform names its owner; change the VM's pool, tag or project"
	}
	return ""
}

// askPlatforms finds out for which of the plan's contested and transferred VMs the hypervisor names the owner. It asks about each VM once
// in a request, and reports whether it has learned anything.
func (r *reconcileRun) askPlatforms() bool {
	vms, before := r.plan.Contested, len(r.platformOwns)
	for _, c := range r.plan.Owners {
		if c.Refusal == "" && c.IsTransfer() {
			vms = append(vms, c.VM)
		}
	}
	var ids, nodes []string
	for _, vm := range vms {
		if vm.Node == "" {
			r.platformOwns[vm.ID] = false
		} else if !r.asked[vm.ID] && len(ids) < servicesPerEntry { // which also fits into a question
			ids, nodes = append(ids, vm.ID), append(nodes, vm.Node)
		}
		r.asked[vm.ID] = true
	}
	if len(ids) > 0 {
		// The VMs on silent nodes wait for the next report.
		reports, _ := r.s.Fleet().Only(nodes).Reports(r.ctx, syncstate.AskPlatformOwners.Ask(ids), 0)
		for i, id := range ids {
			if reports[nodes[i]] == nil {
				continue
			}
			if owned := syncstate.AskPlatformOwners.Answer(reports[nodes[i]]); owned != nil {
				r.platformOwns[id] = slices.Contains(*owned, id)
			}
		}
	}
	return len(r.platformOwns) > before
}
