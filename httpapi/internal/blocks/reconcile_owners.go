package blocks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/internal/retention"
	"github.com/palisade/palisade/internal/syncstate"
	"github.com/palisade/palisade/internal/text"
)

// maxOwnerRounds leaves a request enough attempts for its blocks, even if VMs keep changing. The next report sets the remaining owners.
const maxOwnerRounds = 4

// setOwners makes the plan's changes of owners. A new owner can move blocks to the archive, so it then returns errOvertaken.
func (r *reconcileRun) setOwners(v *fsm.View, state *syncstate.State) error {
	r.askPlatforms()
	var ops []fsm.Op
	var refused []string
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
			ops = append(ops, c.Op())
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

// ownerRefusal returns why a change can't be made, or "". It applies the checks of PUT /v1/vms/{id}.
func (r *reconcileRun) ownerRefusal(v *fsm.View, check *api.MistakeCheck, c *services.OwnerChange) string {
	if why := cmp.Or(c.Refusal, r.refusals[c.VM.ID]); why != "" {
		return why
	}
	if res, _ := v.Try(fsm.Command{Actor: api.CallerOf(r.ctx).Actor, Time: r.s.Now(), Op: c.Op()}); res.Err != nil {
		return res.Err.Error()
	}
	p := check.OwnerRefusal(c.VM, c.Client)
	if p == nil && retention.Blocked(v, &fsm.VM{ID: c.VM.ID, Owner: c.Client}) {
		p = check.Refusal(c.Op(), false, func() api.Fields { return api.Fields{} })
	}
	if p != nil {
		r.refusals[c.VM.ID] = p.Detail
		return p.Detail
	}
	return ""
}

// askPlatforms finds out for which transfers the hypervisor names the owner. Its node would take such a transfer back at once.
func (r *reconcileRun) askPlatforms() {
	var ids, nodes []string
	for _, c := range r.plan.Owners {
		if _, asked := r.refusals[c.VM.ID]; asked || c.Refusal != "" || !c.IsTransfer() || c.VM.Node == "" {
			continue
		}
		r.refusals[c.VM.ID] = "its node has not said yet whether the platform names the owner"
		if len(ids) < servicesPerEntry { // which also fits into a question
			ids, nodes = append(ids, c.VM.ID), append(nodes, c.VM.Node)
		}
	}
	if len(ids) == 0 {
		return
	}
	// The transfers on silent nodes wait for the next report.
	reports, _ := r.s.Fleet().Only(nodes).Reports(r.ctx, syncstate.AskPlatformOwners.Ask(ids), 0)
	for i, id := range ids {
		report := reports[nodes[i]]
		if report == nil {
			continue
		}
		owned := syncstate.AskPlatformOwners.Answer(report)
		if owned == nil { // an older node does not know the question
			continue
		}
		r.refusals[id] = ""
		if slices.Contains(*owned, id) {
			r.refusals[id] = "the platform names its owner; change the VM's pool, tag or project"
		}
	}
}
