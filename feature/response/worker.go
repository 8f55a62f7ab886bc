package response

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	// retryPause is how long the leader waits after a write that failed.
	retryPause   = time.Second
	writeTimeout = 5 * time.Second
	// byPolicy precedes the name of a policy in the actor of its blocks.
	byPolicy = "policy:"
)

// worker carries out policies. It runs on the leader only.
type worker struct {
	node    feature.Node
	waiting atomic.Int64 // proposals made because a policy has reached its max_vms; 0 if this node does not lead
	older   atomic.Value // the result of olderPolicies
	leads   atomic.Bool
	limits  limitReader
}

// Run responds to incidents until ctx ends.
func (w *worker) Run(ctx context.Context) error {
	w.leads.Store(true)
	defer w.leads.Store(false)
	defer w.waiting.Store(0)
	defer w.older.Store("")
	round := func(ctx context.Context) (time.Duration, error) {
		due, err := w.round(ctx, w.node.Now())
		if err != nil {
			return retryPause, err // no backoff, because steps of other incidents fall due meanwhile
		}
		return reconcile.Until(due, w.node.Now()), nil
	}
	return reconcile.Loop{Node: &w.node, Events: concerns, Reconcile: round}.Run(ctx)
}

func concerns(e *fsm.Event) bool {
	if e.Object != nil {
		watched := []string{incident.Object, kindPolicy.Name(), kindResponse.Name(), customers.KindFixed.Name(), shared.SuccessionName}
		return slices.Contains(watched, e.Object.Kind)
	}
	return e.Exemption != nil || e.Block != nil && strings.HasPrefix(e.Block.Actor, byPolicy)
}

// round makes all writes that are due, and returns when the next one is due if nothing changes before.
func (w *worker) round(ctx context.Context, now time.Time) (next time.Time, err error) {
	view := w.node.View()
	all, known := policies(view), responses(view)
	orphans := maps.Clone(known) // responses whose incidents were deleted
	waiting := int64(0)
	ownerOf := func(id string) string {
		found, _ := shared.Incidents.Get(view, id)
		return found.Owner
	}
	for o, found := range shared.Incidents.All(view) {
		id := o.ID
		s := situation{id: id, incident: &found, policy: choose(all, view, &found), responses: known, now: now}
		s.chosen, s.answerable = s.policy, answerable(view, &found)
		s.block = w.node.View().Block // known has the writes of this round, so the blocks must have them too
		s.policies, s.ownerOf, s.view = all, ownerOf, w.node.View
		if a := known[id]; a.open() || a.Until.After(now) {
			s.expected = isExpected(view, o, &found)
		}
		s.heldBack = func(limits []string) string { return w.limits.heldBack(ctx, &w.node, found.VM, limits) }
		delete(orphans, id)
		if old := known[id]; (old.State == stateOver || old.State == stateOutdated) && found.Ended == nil && s.policy.hasSteps() {
			s.previous = &old
			delete(known, id) // begin a new response: a policy applies again, or the incident has outlasted the old response
		}
		var machine string
		if a, answered := known[id]; answered {
			s.response, s.policy = &a, a.policyIn(all)
			if s.policy.hasSteps() && s.chosen != nil && s.chosen.Name != s.policy.Name {
				s.outranked = choose([]NamedPolicy{*s.policy}, view, &found) != nil
			}
			if machine, s.sold = machineOf(view, &found); s.sold {
				s.policy = nil
			}
			fixed, _ := customers.KindFixed.Get(view, id)
			s.fixed = fixed.At
			s.stored, _ = kindResponse.Object(view, id)
		} else if found.Ended != nil {
			continue
		}
		if found.Ended == nil {
			s.seen, s.looked = incident.Packets(o)
		}
		for { // until nothing is due
			if s.response != nil && s.response.Network == "" {
				s.grace, s.exemption = gracePeriod(w.node.View(), s.response)
			}
			d := decide(&s)
			if machine != "" && machine != s.response.VM && found.Ended == nil && !s.sold {
				d = followMachine(w.node.View(), *s.response, machine)
			}
			if !d.at.IsZero() && (next.IsZero() || d.at.Before(next)) {
				next = d.at
			}
			a, werr := w.write(ctx, &s, &d)
			if werr != nil {
				err = errors.Join(err, fmt.Errorf("incident %s: %w", id, werr))
				break
			}
			if a == nil {
				break
			}
			known[id], s.response, s.block = *a, a, w.node.View().Block
			if !s.sold {
				s.policy = a.policyIn(all) // another one may have taken over
			}
		}
		if a := s.response; a != nil && (a.State == stateProposed && a.Why != "" || a.State == stateActing && a.By == "" && a.Waiting > 0) {
			waiting++
		}
	}
	w.waiting.Store(waiting)
	w.older.Store(olderPolicies(view))
	return next, errors.Join(err, w.forget(ctx, orphans))
}

// problem says that policies have reached their limits, or returns "".
func (w *worker) problem(time.Time) string {
	if n := w.waiting.Load(); n > 0 {
		return fmt.Sprintf("policies have acted on as many VMs as they may within an hour, and %d incidents wait for somebody who accepts or declines their blocks", n)
	}
	return ""
}

// ineffective names the policies that are hidden or apply to nobody. It returns "" unless this node leads.
func (w *worker) ineffective(time.Time) string {
	if !w.leads.Load() {
		return ""
	}
	return ineffectivePolicies(w.node.View())
}

// write carries out a decision, and returns the response as it is then; nil if there was nothing to do.
func (w *worker) write(ctx context.Context, s *situation, d *decision) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if d.take {
		return w.take(ctx, s)
	}
	if d.response == nil {
		return nil, nil
	}
	// Blocks and response are written in one commit, because changedByOthers compares their ends. The commit names the response's revision,
	// because somebody may have declined the response since it was read.
	ops := append(slices.Clone(d.ops), kindResponse.Put(s.id, *d.response, s.stored))
	res, err := w.node.Commit(ctx, byPolicy+d.response.Policy, ops...)
	if err != nil {
		return nil, err
	}
	if o := res.Items[len(ops)-1].Object; o != nil {
		s.stored = o
	}
	return d.response, nil
}

// take takes the policy's next step. Each block has an idempotency key, so it is created only once, even if the leader changes before the
// response has the block's id.
func (w *worker) take(ctx context.Context, s *situation) (*Response, error) {
	a := *s.response
	a.Blocks = slices.Clone(a.Blocks)
	step := a.Taken
	a.Taken++
	a.noteTaken(&s.policy.Policy)
	a.stopWaiting()
	if !s.policy.Trial {
		a.TrialFrom = time.Time{} // this step may be too strict for a shared trial; shareTrial decides again
	}
	request := &s.policy.Steps[step]
	switch {
	case request.leftOut(a.Kind):
		a.Why = fmt.Sprintf("no %s: this kind of incident is not about certain ports", kindAbused)
	case request.isBlock():
		if err := w.block(ctx, s.id, step, request, &a); err != nil {
			return nil, err
		}
	case a.Account != "":
		a.Why = fmt.Sprintf("no %s: it is for single VMs", request.Kind)
	case request.Kind == kindSynProxy:
		w.proxy(ctx, &a, request.attacked(s.seen))
	case request.Kind == kindSources:
		if err := w.dropSources(ctx, s.id, step, request.sources(w.node.View(), s.seen), &a); err != nil {
			return nil, err
		}
	default:
		w.takeAdded(ctx, s.id, &a, request)
	}
	return w.write(ctx, s, &decision{response: &a})
}

// block makes the block of a step and adds its id to a response. If the block is not possible, the response gets the reason. block returns
// an error if the outcome is not known.
func (w *worker) block(ctx context.Context, id string, step int, request *StepRequest, a *Response) error {
	op, invalid := request.block(a.target(), a.Kind)
	if invalid != nil { // a newer build wrote the policy
		a.State, a.Why = stateRefused, invalid.Detail
		return nil //nolint:nilerr // the response has the reason
	}
	if incident.IsQuota(a.Kind) && op.LimitsRate() {
		op.PublicOnly = true //nolint:forbidigo // it builds a request
	}
	switch refused, err := w.addBlock(ctx, id, step, op, a); {
	case refused == nil:
		return err
	case refused.Code == fsm.CodeNotYet: // an exemption was granted just now; the next round waits for its end
		return refused
	case refused.Code == fsm.CodeUpgrade: // the block needs a format that the fleet does not write yet; the next step may be possible
		w.node.Log.Warn("a policy's block has to wait for the end of the upgrade", "policy", a.Policy, "incident", id, "why", refused)
		a.Why = fmt.Sprintf("no %s: %s", op.Kind, refused)
	default:
		w.node.Log.Warn("a policy's block is not possible", "policy", a.Policy, "incident", id, "target", op.Target, "why", refused)
		a.State, a.Why = stateRefused, refused.Error()
	}
	return nil
}

// addBlock completes the op of a step and proposes it. Unless the block is refused or the outcome is unknown, the response gets its id.
func (w *worker) addBlock(ctx context.Context, id string, step int, op fsm.AddBlock, a *Response) (refused *fsm.Error, err error) {
	a.complete(&op, id)
	if refused := leftToPeople(w.node.View(), op); refused != nil {
		return refused, nil
	}
	key := fmt.Sprintf("%s/%d/%d/%s", id, step, a.Until.Unix(), op.Target)
	if len(a.Trials) > 0 { // the block of this step from before the trial was lifted
		key += fmt.Sprint("/", a.trialBegan().Unix())
	}
	if a.Restarts > 0 { // an earlier response may have taken its step in the same second
		key += fmt.Sprint("/r", a.Restarts)
	}
	res, err := w.node.Propose(ctx, fsm.Command{Actor: byPolicy + a.Policy, Key: key, Op: op})
	if err != nil {
		return nil, err
	}
	if res.Err == nil {
		w.node.Log.Info("a policy blocks", "policy", a.Policy, "incident", id, "target", op.Target, "block", res.Block.ID)
		a.Blocks = append(a.Blocks, res.Block.ID)
	}
	return res.Err, nil
}

// complete gives a block of the response to an incident its reason, end and note.
func (a *Response) complete(op *fsm.AddBlock, id string) {
	op.Reason, op.Incident = reasonFor(a.Kind), a.Kind
	op.EndsAt, op.Note = a.Until, causes.PolicyNote(id, incident.KindOf(a.Kind).Name, a.Policy)
}

// reasonFor returns the reason of the blocks for a kind of incident.
func reasonFor(kind string) string {
	switch {
	case incident.IsQuota(kind):
		return "traffic"
	case incident.KindOf(kind).FromVM:
		return fsm.ReasonAbuse
	}
	return fsm.ReasonAttack
}

// leftToPeople returns an error if only people may make this block, and nil if a policy may.
func leftToPeople(view *fsm.View, op fsm.AddBlock) *fsm.Error {
	if why := view.LeftToPeople(op); why != "" {
		return &fsm.Error{Code: fsm.CodeGuardConflict, Detail: fmt.Sprintf("%s is left to people: %s", op.Target, why)}
	}
	return nil
}

// proxy adds to a response the ports at which the VM's node answers connection requests. If the node can't do that, the response gets the
// reason.
func (w *worker) proxy(ctx context.Context, a *Response, ports []wire.Port) {
	why := "the attacked TCP ports are not known"
	if len(ports) > 0 {
		why = canProxy(ctx, w.node, a.VM)
	}
	if why != "" {
		w.node.Log.Warn("a policy can't have connection requests answered for a VM", "policy", a.Policy, "vm", a.VM, "why", why)
		a.Why = "no SYN proxy: " + why
		return
	}
	w.node.Log.Info("a policy has connection requests answered for a VM", "policy", a.Policy, "vm", a.VM, "ports", ports)
	a.SynProxy = append(slices.Clone(a.SynProxy), ports...)
}

// takeAdded takes a step of a feature, or adds to the response why it is not possible.
func (w *worker) takeAdded(ctx context.Context, incident string, a *Response, request *StepRequest) {
	err := errors.New("the version of the leader does not have it")
	if step := stepOf(feature.Find[feature.Responding](w.node.Extras).Steps(), request.Kind); step != nil {
		err = step.Take(ctx, incident, a.VM, request.Parameter)
	}
	if err != nil {
		w.node.Log.Warn("a step of a policy is not possible", "policy", a.Policy, "vm", a.VM, "step", request.Kind, "err", err)
		a.Why = fmt.Sprintf("no %s: %s", request.Kind, err)
		return
	}
	w.node.Log.Info("a policy has taken a step", "policy", a.Policy, "vm", a.VM, "step", request.Kind, "parameter", request.Parameter)
	a.InForce = append(slices.Clone(a.InForce), feature.StepInForce{Kind: request.Kind, Parameter: request.Parameter})
}

// forget deletes responses whose incidents no longer exist.
func (w *worker) forget(ctx context.Context, old map[string]Response) error {
	var ops []fsm.Op
	for id := range old {
		ops = append(ops, kindResponse.Delete(id, 0))
	}
	return reconcile.WriteEach(ctx, &w.node, ops)
}
