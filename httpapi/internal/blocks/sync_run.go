package blocks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

const (
	// syncOpBytes is an upper limit for the size of a sync's op in the log, without its note.
	syncOpBytes = 600
	// syncAttempts is how often a sync plans anew because others have written first. Of concurrent syncs, one succeeds in each attempt.
	syncAttempts = 20
	// maxSyncsOfCaller keeps an operator from using up the fleet's syncs, which would refuse the first report of a billing system.
	maxSyncsOfCaller = 100
)

// errOvertaken says that the state has changed since a sync was planned, so that its write was refused as a whole.
var errOvertaken = errors.New("the state has changed since the plan")

// syncRun is one request to PUT /v1/sync/{reason}.
type syncRun struct {
	s    *Resource
	ctx  context.Context
	in   *syncInput
	body string
	like fsm.AddBlock // the op for new blocks, without a target

	out     wire.SyncResult
	index   uint64       // of the state that the answer describes
	changed []*fsm.Block // blocks that were added, changed or lifted, in this order
	// repeats is the stopped request for whose admitted debtors an admin makes this run. It then blocks nobody else.
	repeats *syncstate.Request
}

// run plans and commits the changes. Each write is refused if another sync has written since the plan, so concurrent syncs take effect one
// after the other. It returns the plan that was carried out.
func (r *syncRun) run(apply func(*syncPlan) error) (*syncPlan, error) {
	for range syncAttempts {
		plan, err := r.attempt(apply)
		if errors.Is(err, errOvertaken) {
			continue
		}
		if p, ok := errors.AsType[*wire.Problem](err); ok && len(r.changed) > 0 {
			// The problem may say that nothing was changed.
			p.Detail = p.Title + ": a part of the changes is done; send the same request again for the others"
		}
		return plan, err
	}
	return nil, api.Refuse(wire.CodeConflict, "others keep changing the blocks of this sync; send the request again")
}

func (r *syncRun) attempt(apply func(*syncPlan) error) (*syncPlan, error) {
	v, err := r.view()
	if err != nil {
		return nil, err
	}
	r.index = max(r.index, v.Index())
	c := api.CallerOf(r.ctx)
	state := syncstate.ReadRun(v, c.Actor, r.in.Reason)
	if state.Revision == 0 && !api.Allows(c.Scope, fsm.ScopeAdmin) && syncsOf(v, c.Actor) >= maxSyncsOfCaller {
		return nil, api.Refuse(wire.CodeConflict, "%s has syncs for %d reasons, which is the limit; use one of these",
			c.Actor, maxSyncsOfCaller)
	}
	if state.Revision == 0 && !r.in.DryRun {
		if _, err := r.write(state, nil); err != nil {
			return nil, err
		}
		return nil, errOvertaken // that write had no condition, so another sync may have come before it
	}
	plan := &syncPlan{
		caller: c, view: v, in: r.in, like: r.like, state: state,
		own: map[fsm.Target][]*fsm.Block{}, wanted: map[fsm.Target]int{}, newLines: map[fsm.Target]string{},
		present: map[string]bool{}, stays: map[string]bool{}, lines: map[string]string{},
	}
	return plan, apply(plan)
}

func syncsOf(v *fsm.View, actor string) (n int) {
	for run := range syncstate.Runs(v) {
		if run.Actor == actor {
			n++
		}
	}
	return n
}

// applyList fills an empty plan from the request's list, and commits it.
func (r *syncRun) applyList(plan *syncPlan) error {
	v, state := plan.view, plan.state
	refusal := plan.read(r.body, r.s.newSyncNames(v, r.in), r.s.Opts.Past)
	if refusal == nil {
		r.tryChanges(v, plan.elements)
		r.applyLimit(plan)
		plan.lift()
		if refusal = plan.broken(); refusal != nil {
			plan.kept, plan.elements = 0, slices.DeleteFunc(plan.elements, func(e element) bool { return e.problem == nil })
		} else {
			refusal = plan.liftsTooMany()
		}
	}
	if refusal != nil && !r.in.DryRun {
		_ = r.record(state, nil, refusal.Detail) // the refusal matters more to the caller, and the next run records it again
		return refusal
	}
	state.ReplacedBy = "" // its list decides about its blocks again
	r.out.Titles, r.out.IgnoredColumns = plan.titles, plan.ignored
	r.out.Problem, r.out.Kept = refusal, max(0, plan.kept-r.out.Blocked-r.out.Changed) // an earlier attempt may have done some
	if err := r.commit(plan); err != nil {
		return err
	}
	refused := r.addRefused(plan)
	if r.in.DryRun {
		return nil
	}
	if err := r.recordLimit(plan, r.outcomeOfList(plan)); err != nil {
		return err
	}
	// If another sync has come between, it has taken over the new blocks, see syncstate.State.Own.
	if err := r.record(state, state.Remember(plan.lines), refused); err != nil && !errors.Is(err, errOvertaken) {
		return err
	}
	return nil
}

// view returns the state to plan with. The changes depend on the present blocks, so it must not be older than that of other nodes.
func (r *syncRun) view() (*fsm.View, error) {
	if r.in.DryRun {
		v, _, err := r.s.KnownView(r.ctx, api.ReadInput{})
		return v, err
	}
	v, err := r.s.StrongView(r.ctx)
	if err != nil {
		return nil, api.Refuse(wire.CodeNoQuorum, "the fleet has no quorum: this node does not reach a majority of the voters. "+
			"Nothing was changed, and all blocks stay; palisade status says which nodes are missing")
	}
	return v, api.StateMissing(v)
}

// tryChanges finds out which new and changed blocks would be refused, before anything that they replace is lifted.
func (r *syncRun) tryChanges(v *fsm.View, elements []element) {
	var changes []*element
	mistakes := r.s.NewMistakeCheck(r.ctx, v).WithoutHourlyLimit()
	for i := range elements {
		e := &elements[i]
		if add, adds := e.op.(fsm.AddBlock); adds {
			e.problem = mistakes.Refusal(add, false, e.fields)
		} else if e.problem == nil {
			e.problem = mistakes.TakeAllowance(e.op)
		}
		if e.problem == nil {
			changes = append(changes, e)
		}
	}
	for some := range syncChunks(changes) {
		res := r.try(v, some)
		for i, e := range some {
			refused := res.Err
			if refused == nil {
				refused = res.Items[i].Err
			}
			if refused != nil {
				e.problem = api.Refusal(refused, e.fields())
				e.problem.Facts = api.FactsOf(v, e.op, refused)
			}
		}
	}
}

// syncChunks cuts changes into parts that fit into one entry of the log.
func syncChunks(changes []*element) func(yield func([]*element) bool) {
	longest := 0
	for _, e := range changes {
		longest = max(longest, e.size)
	}
	return slices.Chunk(changes, min(fsm.MaxBatchOps-1, chunkBytes/(syncOpBytes+longest)))
}

func opsOf(changes []*element) []fsm.Op {
	return api.Each(changes, func(e *element) fsm.Op { return e.op })
}

// try returns the result that changes would have.
func (r *syncRun) try(v *fsm.View, changes []*element) fsm.Result {
	c := r.s.Command(r.ctx, "", fsm.Batch{Ops: opsOf(changes)})
	c.Time = r.s.Now()
	res, _ := v.Try(c)
	return res
}

// commit makes the changes of a plan, if possible in one entry of the log, and adds their results. In a dry run it only tries them.
func (r *syncRun) commit(plan *syncPlan) error {
	var changes []*element
	for i := range plan.elements {
		plan.elements[i].index = i
		if plan.elements[i].problem == nil {
			changes = append(changes, &plan.elements[i])
		}
	}
	for some := range syncChunks(changes) {
		v := plan.view
		var items []fsm.Result
		if r.in.DryRun {
			res := r.try(v, some)
			if res.Err != nil {
				return api.Refusal(res.Err, api.Fields{})
			}
			items = res.Items
		} else {
			var err error
			if items, err = r.write(plan.state, opsOf(some)); err != nil {
				return err
			}
			v = r.s.Opts.Backend.View()
		}
		members := r.s.Tracker.Unasked()
		for i, e := range some {
			r.count(plan, e.op, items[i].Block)
			result := wire.BulkResult{Index: e.index, Line: e.line, Outcome: r.s.outcome(r.ctx, v, e.op, items[i], e.fields, members)}
			if r.in.DryRun && result.Status == http.StatusCreated {
				result.Status = http.StatusOK
			}
			r.out.Results = append(r.out.Results, result)
		}
	}
	return nil
}

// count notes a change that was made.
func (r *syncRun) count(plan *syncPlan, op fsm.Op, b *fsm.Block) {
	switch op := op.(type) {
	case fsm.AddBlock:
		r.out.Blocked++
		if b != nil {
			plan.lines[b.ID] = plan.newLines[op.Target]
		}
	case fsm.LiftBlock:
		r.out.Lifted++
	default:
		r.out.Changed++
	}
	if !r.in.DryRun {
		r.changed = append(r.changed, b)
	}
}

// write commits all ops or none, and returns their results. It returns errOvertaken if one is refused: all of them were tried before.
func (r *syncRun) write(state *syncstate.State, ops []fsm.Op) ([]fsm.Result, error) {
	ops = slices.Insert(ops, 0, fsm.Op(state.Claim()))
	res, err := r.s.Send(r.ctx, syncstate.NewKey(), fsm.Batch{Ops: ops, Atomic: true})
	switch {
	case errors.Is(err, fsm.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		return nil, api.Refuse(wire.CodeUnknownOutcome, "%s; send the same list again, which is always safe", err)
	case err != nil:
		return nil, r.s.OutcomeProblem(err, "", false)
	case res.Err != nil:
		return nil, api.Refusal(res.Err, api.Fields{})
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Field == "kind" { // the state has no room for objects, and planning again would not help
			return nil, api.Refusal(item.Err, api.Fields{})
		}
	}
	if res.Items[0].Err != nil {
		return nil, errOvertaken
	}
	r.index = res.Index
	state.Revision = res.Index
	return res.Items[1:], nil
}

// addRefused puts the refused lines before the changes in the answer. It returns a text about them, "" if there are none. The text leaves
// out those that the hourly limit has stopped, which have a problem of their own in status.
func (r *syncRun) addRefused(plan *syncPlan) string {
	var all, refused []wire.BulkResult
	for _, e := range plan.elements {
		if e.problem == nil {
			continue
		}
		result := wire.BulkResult{Index: e.index, Line: e.line, Outcome: wire.Outcome{Status: e.problem.Status, Problem: e.problem}}
		if all = append(all, result); !plan.stop.refuses(&e) {
			refused = append(refused, result)
		}
	}
	r.out.Refused, r.out.Results = len(all), slices.Insert(r.out.Results, 0, all...)
	switch len(refused) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("line %d is refused: %s", refused[0].Line, refused[0].Problem.Detail)
	}
	return fmt.Sprintf("%d lines are refused, first line %d: %s", len(refused), refused[0].Line, refused[0].Problem.Detail)
}

// record commits the ops that store the lines of the blocks, the run's time and its refusals. If nothing is new, it writes nothing.
func (r *syncRun) record(state *syncstate.State, ops []fsm.Op, refusal string) error {
	sampled := state.Schedule.Record(r.s.Now())
	if len(ops) == 0 && refusal == state.Refusal && !sampled {
		return nil
	}
	state.Refusal = refusal
	_, err := r.write(state, ops)
	return err
}

// confirm asks the nodes for the receipts of the sync's blocks on VMs and accounts, also of those that it has kept, and of its last
// change: kernels apply changes in order. It reports whether the packets of all these VMs are treated as the list says.
func (r *syncRun) confirm(plan *syncPlan, wait time.Duration) bool {
	v, deadline := r.s.Opts.Backend.View(), receipts.Within(wait)
	var blocks []*fsm.Block
	for _, b := range slices.Concat(plan.order, r.changed) {
		_, has := plan.lines[b.ID]
		_, wanted := plan.wanted[b.Target]
		now, known := v.Block(b.ID)
		onVMs := b.Target.VM != "" || b.Target.Account != ""
		matters := has && wanted || !wanted && b.State.Over()
		if known && (onVMs && matters || len(r.changed) > 0 && b == r.changed[len(r.changed)-1]) {
			blocks = append(blocks, now)
		}
	}
	named := map[string]bool{}
	first := func(what string, listed int) bool {
		seen := named[what]
		named[what] = true
		return !seen && listed < receipts.MaxNotCutOff
	}
	for some := range slices.Chunk(blocks, fsm.MaxQueryBlocks) {
		replies := r.s.Tracker.Await(r.ctx, r.index, some, deadline)
		for _, b := range some {
			for _, vm := range r.s.Tracker.NotCutOff(b, replies) {
				if first("open "+vm.VM, len(r.out.NotCutOff)) {
					r.out.NotCutOff = append(r.out.NotCutOff, vm)
				}
			}
			for _, vm := range r.s.stillBlocked(r.ctx, b, nil, replies) {
				if _, wanted := plan.wanted[b.Target]; !wanted && first("held "+vm.VM, len(r.out.StillBlocked)) {
					r.out.StillBlocked = append(r.out.StillBlocked, vm)
				}
			}
			for _, reply := range replies {
				_, ok := receipts.Confirms(&reply.Report, b)
				if !ok && reply.Live() && receipts.Begun(b) && first("node "+reply.Member.ID, len(r.out.Unconfirmed)) {
					r.out.Unconfirmed = append(r.out.Unconfirmed, reply.Member.ID)
				}
			}
		}
	}
	return len(r.out.NotCutOff) == 0 && !mayStillEnforce(r.out.StillBlocked) && len(r.out.Unconfirmed) == 0
}
