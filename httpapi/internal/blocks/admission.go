package blocks

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/services"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
)

type admitRequest struct {
	Actor  string `json:"actor" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
	Digest string `json:"digest,omitempty" maxLength:"64" doc:"From GET /v1/billing/debtors; the request is refused if they have changed since. Without it, those that wait now are admitted"`
}

type admission struct {
	Accounts int `json:"accounts" doc:"How many accounts are admitted"`
	Blocked  int `json:"blocked" doc:"How many blocks this request has added"`
	Waiting  int `json:"waiting" doc:"How many blocks wait for the next run, because the stopped one is over an hour old"`
}

type admitInput struct {
	api.WriteInput
	Body admitRequest
}

func (s *Resource) admitRoute() api.Route {
	return api.NewRoute(api.Operation{
		Method: http.MethodPost, Path: "/v1/billing/admissions", ID: "admit-billing-report", Scope: fsm.ScopeAdmin,
		Summary: "Block exactly the debtors that the hourly limit has stopped",
		Description: "They are blocked at once if their report or sync is under an hour old. " +
			"Otherwise the next one within two days blocks those that it still names.",
		Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision},
	}, s.admit)
}

func (s *Resource) admit(ctx context.Context, in *admitInput) (*api.BodyOutput[admission], error) {
	v, err := s.StrongView(ctx)
	if err != nil {
		return nil, err
	}
	actor, err := actors.ResolveSystem(v, in.Body.Actor)
	if err != nil {
		return nil, api.RefuseField("body.actor", in.Body.Actor, "%s", err)
	}
	state := syncstate.ReadRun(v, actor, fsm.ReasonUnpaid)
	system := callerFor(ctx, v, actor)
	debtors := state.Debtors(s.Now())
	waiting := debtors.Waiting()
	if in.Body.Digest == "" && len(waiting) > 0 {
		in.Body.Digest = waiting.Digest()
	}
	switch {
	case system.Scope == "" || len(debtors) == 0 && state.Limit.LastDigest == "" && state.Limit.Stopped == 0:
		return nil, api.Refuse(wire.CodeNotFound, "the hourly limit has stopped no run of %q; "+
			"palisade billing syncs lists all billing systems", in.Body.Actor)
	case len(waiting) > 0 && in.Body.Digest == waiting.Digest():
		for i := range debtors {
			if debtors[i].AdmittedAt.IsZero() {
				debtors[i].AdmittedAt = s.Now().UTC()
			}
		}
		ops := state.StoreDebtors(debtors)
		state.Limit.Stopped, state.Limit.LastDigest, state.Limit.LastAccounts = 0, in.Body.Digest, waiting.Accounts()
		if _, err := s.ProposeAll(ctx, in.WriteInput, append([]fsm.Op{state.Claim()}, ops...), api.Fields{}); err != nil {
			return nil, err
		}
	case in.Body.Digest == "":
		return nil, api.Refuse(wire.CodeNotFound, "no debtors of %s wait for an admission", in.Body.Actor)
	case in.Body.Digest != state.Limit.LastDigest || in.DryRun: // otherwise it is a retry, which finishes the work
		return nil, api.Refuse(wire.CodeConflict, "the debtors of %s have changed since they were shown, so none is admitted; "+
			"look at them again", in.Body.Actor)
	}
	out, err := s.blockAdmitted(api.WithCaller(ctx, system), debtors)
	out.Accounts = state.Limit.LastAccounts
	return &api.BodyOutput[admission]{Body: out}, err
}

// callerFor returns a billing system as the caller of an admin's request. It has no scope if it was deleted.
func callerFor(ctx context.Context, v *fsm.View, actor string) *api.Caller {
	c := &api.Caller{Actor: actor, Scope: syncstate.ScopeOf(v, actor), From: api.CallerOf(ctx).From}
	if strings.HasPrefix(actor, "unix:") {
		c.Scope = fsm.ScopeAdmin
	}
	return c
}

// blockAdmitted repeats the recent requests of a billing system for their admitted debtors. The blocks are then that system's own, and
// its next payment lifts them.
func (s *Resource) blockAdmitted(ctx context.Context, debtors syncstate.Debtors) (out admission, _ error) {
	byRequest := map[syncstate.Request]syncstate.Debtors{}
	for _, d := range debtors {
		switch {
		case d.AdmittedAt.IsZero():
		case d.Request.IsFresh(s.Now()):
			byRequest[d.Request] = append(byRequest[d.Request], d)
		default:
			out.Waiting++
		}
	}
	for request, some := range byRequest {
		blocked, err := s.replayFor(ctx, &request, some)
		if err != nil {
			p := api.ProblemIn(err)
			p.Detail = "the debtors are admitted, but not all are blocked yet; repeat the request, or wait for the next run. " + p.Title
			return out, p
		}
		out.Blocked += blocked
	}
	return out, nil
}

// replayFor replays a stopped sync or report for these debtors only, and returns the number of new blocks.
func (s *Resource) replayFor(ctx context.Context, request *syncstate.Request, debtors syncstate.Debtors) (int, error) {
	in := &syncInput{
		Reason: fsm.ReasonUnpaid, By: request.By, Kind: request.Kind, Note: request.Note, EndsAt: request.EndsAt, Duration: request.Duration,
	}
	like, p := in.block(api.CallerOf(ctx))
	if p != nil {
		return 0, p
	}
	list := syncRun{s: s, ctx: ctx, in: in, like: like, repeats: request}
	if debtors[0].Service == "" {
		_, err := list.run(list.applyAdmitted)
		return list.out.Blocked, err
	}
	r := newReconcileRun(&list, &services.Report{
		QueriedAt: request.QueriedAt, ByName: request.By == "name", SetOwners: request.SetOwners, KeepDebtors: request.KeepDebtors,
		AssumedPrefix: request.AssumedPrefix,
		Services: api.Each(debtors, func(d syncstate.Debtor) services.ReportedService {
			return services.ReportedService{ID: d.Service, Client: d.Client, VM: d.Name, State: syncstate.Suspended, Note: d.Note}
		}),
	})
	_, err := r.run(r.applyReport)
	return r.out.Blocked, err
}

// applyAdmitted blocks the admitted debtors of the list that the run repeats. It lifts nothing.
func (r *syncRun) applyAdmitted(plan *syncPlan) error {
	state := plan.state
	isMeant := func(d *syncstate.Debtor) bool { return !d.AdmittedAt.IsZero() && d.Request == *r.repeats }
	for _, b := range state.OpenBlocks() {
		plan.own[b.Target] = append(plan.own[b.Target], b)
	}
	for _, d := range state.Debtors(r.s.Now()) {
		if t := d.Target(); isMeant(&d) && len(plan.staying(t)) == 0 {
			plan.want(t, syncLine{text: t.String()}, d.Replaces)
			plan.newLines[t], plan.usesAdmission = d.Line, true
		}
	}
	r.tryChanges(plan.view, plan.elements)
	if err := r.commit(plan); err != nil {
		return err
	}
	if err := r.recordLimit(plan, limitOutcome{settles: isMeant}); err != nil {
		return err
	}
	maps.Copy(plan.lines, state.Lines)
	if _, err := r.write(state, state.Remember(plan.lines)); !errors.Is(err, errOvertaken) { // another sync takes over the new blocks
		return err
	}
	return nil
}
