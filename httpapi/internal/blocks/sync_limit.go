package blocks

import (
	"fmt"
	"slices"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// stoppedByLimit is the problem of each line whose block the hourly limit has stopped.
const stoppedByLimit = "not blocked, because the hourly limit has stopped all new blocks"

// limitStop is the refusal of the new blocks of a sync or report, because together they would exceed the hourly limit.
type limitStop struct {
	// first is the problem of the first line whose block is stopped, and says what to do. others is that of the other lines.
	first, others *wire.Problem
}

// refuses reports whether the stop is the reason why an element is refused. s may be nil.
func (s *limitStop) refuses(e *element) bool {
	return s != nil && (e.problem == s.first || e.problem == s.others)
}

// applyLimit refuses all new blocks of a plan if together they exceed the limit for their reason, except those that an admin has admitted.
// A wrong query would otherwise cut off as many paying customers as the limit allows.
func (r *syncRun) applyLimit(plan *syncPlan) {
	var adds []*element
	var targets []fsm.Target
	for i := range plan.elements {
		e := &plan.elements[i]
		if add, ok := e.op.(fsm.AddBlock); ok && e.problem == nil {
			adds, targets = append(adds, e), append(targets, add.Target)
		}
	}
	switch {
	case len(adds) == 0:
		return
	case r.in.Reason != fsm.ReasonUnpaid:
		r.applyVMLimit(plan, adds)
		return
	}
	admitted := plan.state.Debtors(r.s.Now()).Admitted()
	adds = slices.DeleteFunc(adds, func(e *element) bool { return admitted[e.op.(fsm.AddBlock).Target] })
	plan.usesAdmission = len(adds) < len(targets)
	if plan.stop = r.checkLimit(plan, targets); plan.stop == nil {
		return
	}
	for _, e := range adds {
		e.problem = plan.stop.others
	}
	adds[0].problem = plan.stop.first
}

// applyVMLimit refuses all new blocks if together they are on more VMs than one block may be.
func (r *syncRun) applyVMLimit(plan *syncPlan, adds []*element) {
	if r.in.Force {
		return
	}
	count := api.NewVMCount(plan.caller, plan.view, plan.view)
	for _, e := range adds {
		count.Add(e.op.(fsm.AddBlock))
	}
	if first, others := count.Refusals(); first != nil {
		for _, e := range adds {
			e.problem = others
		}
		adds[0].problem = first
	}
}

// checkLimit returns nil if the run may block all the targets for the reason unpaid. Admitted ones need no room within the limit, but use
// it up. Otherwise a wrong query would cut off further customers along with them.
func (r *syncRun) checkLimit(plan *syncPlan, targets []fsm.Target) *limitStop {
	isAdmitted := plan.state.Debtors(r.s.Now()).Admitted()
	admitted := slices.DeleteFunc(slices.Clone(targets), func(t fsm.Target) bool { return !isAdmitted[t] })
	if len(admitted) == len(targets) || r.repeats == nil && r.s.IsFarBelowLimit(r.ctx, targets) {
		return nil
	}
	check := r.s.NewMistakeCheck(r.ctx, plan.view)
	use, ofAdmitted := check.UseOfLimit(targets), check.UseOfLimit(admitted).More
	use.Blocked, use.More = use.Blocked+ofAdmitted, use.More-ofAdmitted
	if !use.Exceeded() && r.repeats == nil {
		return nil
	}
	var earlier string
	if use.Blocked > 0 {
		earlier = fmt.Sprintf(", with %d blocked already", use.Blocked)
	}
	outcome := "no block is added"
	if len(admitted) > 0 {
		outcome = "only the admitted debtors are blocked"
	}
	advice := "If they are all in debt, an admin runs: palisade billing admit " + shellescape.Quote(plan.caller.Actor)
	if r.in.DryRun {
		advice = "An admin can admit it after a real run"
	}
	return &limitStop{
		first: api.Refuse(wire.CodeTooMany, "%s, because the query may be wrong: it would cut off %d accounts, and the limit "+
			"is %d in an hour%s. Payments still count. %s", outcome, use.More, use.Limit, earlier, advice),
		others: api.Refuse(wire.CodeTooMany, stoppedByLimit),
	}
}

// limitOutcome is what a run has found out about the debtors that the hourly limit stops.
type limitOutcome struct {
	complete bool              // it has listed all debtors
	stopped  syncstate.Debtors // by this run
	// settles reports whether the run has decided anew about a debtor of an earlier run.
	settles func(*syncstate.Debtor) bool
}

// recordLimit stores the debtors that wait for an admission, or for their admitted blocks.
func (r *syncRun) recordLimit(plan *syncPlan, outcome limitOutcome) error {
	state, now := plan.state, r.s.Now()
	before := state.Limit
	if plan.stop == nil && before.Stopped == 0 && before.Parts == 0 {
		return nil
	}
	stopped := map[fsm.Target]bool{}
	for i := range outcome.stopped {
		stopped[outcome.stopped[i].Target()] = true
	}
	all := slices.DeleteFunc(state.Debtors(now), func(d syncstate.Debtor) bool { return stopped[d.Target()] || outcome.settles(&d) })
	all = append(all, outcome.stopped...)
	ops := state.StoreDebtors(all)
	state.Limit.Stopped = all.Waiting().Accounts()
	if !outcome.complete && before.Parts == 0 && !state.QueriedAt.IsZero() { // an older release has stopped a report, and stored no names
		state.Limit.Stopped = max(state.Limit.Stopped, before.Stopped)
	}
	if plan.usesAdmission {
		state.Limit.ExceededAt = now.UTC()
	}
	if state.Limit == before && len(ops) == 0 {
		return nil
	}
	_, err := r.write(state, ops)
	return err
}

// request returns the parameters with which the run can be repeated.
func (r *syncRun) request() syncstate.Request {
	if r.repeats != nil {
		return *r.repeats
	}
	return syncstate.Request{
		ReceivedAt: r.s.Now().UTC(), By: r.in.By, Kind: r.in.Kind, Note: r.in.Note, EndsAt: r.in.EndsAt.UTC(), Duration: r.in.Duration,
	}
}

// outcomeOfList returns what a list says about the debtors.
func (r *syncRun) outcomeOfList(plan *syncPlan) limitOutcome {
	outcome := limitOutcome{complete: true, settles: func(*syncstate.Debtor) bool { return true }}
	request := r.request()
	for i := range plan.elements {
		if e := &plan.elements[i]; plan.stop.refuses(e) {
			add := e.op.(fsm.AddBlock)
			outcome.stopped = append(outcome.stopped, syncstate.Debtor{
				Identity: syncstate.Identify(plan.view, add.Target), Request: request,
				Line: plan.newLines[add.Target], Replaces: add.Replaces,
			})
		}
	}
	return outcome
}

// outcomeOfReport returns what a report says about the debtors.
func (r *reconcileRun) outcomeOfReport(plan *syncPlan) limitOutcome {
	outcome := limitOutcome{complete: r.report.Complete && !r.plan.Outdated}
	isCurrent := map[string]bool{}
	if plan.state.Limit.Parts > 0 {
		for i := range r.plan.Results {
			isCurrent[r.plan.Results[i].ID] = !r.plan.Results[i].Outdated
		}
	}
	outcome.settles = func(d *syncstate.Debtor) bool {
		current, listed := isCurrent[d.Service]
		return current || !listed && outcome.complete
	}
	request := r.request()
	request.QueriedAt, request.AssumedPrefix = r.report.QueriedAt.UTC(), r.report.AssumedPrefix
	request.SetOwners, request.KeepDebtors = r.report.SetOwners, r.report.KeepDebtors
	for i := range plan.elements {
		e := &plan.elements[i]
		if !plan.stop.refuses(e) {
			continue
		}
		target, line := e.op.(fsm.AddBlock).Target, &r.report.Services[e.line-1]
		if r.newDebtors == nil || r.newDebtors[target] {
			outcome.stopped = append(outcome.stopped, syncstate.Debtor{
				Identity: syncstate.Identify(plan.view, target), Request: request,
				Service: line.ID, Client: line.Client, Name: line.VM, Note: line.Note,
			})
		}
	}
	return outcome
}
