package response

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
)

// policyWriter has the routes that take a policy.
type policyWriter struct {
	steps func() []feature.Step // the kinds of steps that other features add
}

func (w policyWriter) routes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/policies/{id}", ID: "put-policy", Summary: "Create or replace a policy", Scope: fsm.ScopeAdmin,
			Codes: []wire.Code{wire.CodeRevision, wire.CodeUpgrade, wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict},
		}, w.put),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/policies/{id}/preview", ID: "preview-policy", NoSideEffects: true,
			Summary: "Say what a policy would have done in the last days, and change nothing",
			Scope:   api.ScopeInfrastructure, Codes: []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous},
		}, w.preview),
	}
}

// PolicyRequest is the body of PUT /v1/policies/{id}.
type PolicyRequest struct{ Policy }

// ReplaceInput names the policies that may give way to the one in a request.
type ReplaceInput struct {
	Replace string `query:"replace" maxLength:"4096" doc:"Names of policies, separated by commas, that give up the kinds of incidents which this one covers. One that has no kind left is removed"`
}

// split separates the conflicts that the request resolves from the others.
func (in ReplaceInput) split(all []PolicyConflict) (replaced, left []PolicyConflict) {
	for _, c := range all {
		if slices.Contains(strings.Split(in.Replace, ","), c.Policy) {
			replaced = append(replaced, c)
		} else {
			left = append(left, c)
		}
	}
	return replaced, left
}

type putPolicyInput struct {
	api.WriteInput
	api.MatchInput
	api.CreateInput
	ReplaceInput
	ID   string `path:"id" maxLength:"255"`
	Body PolicyRequest
}

type previewInput struct {
	ReplaceInput
	ID   string `path:"id" maxLength:"255"`
	Days int    `query:"days" minimum:"1" maximum:"30" default:"1" doc:"How far back to look"`
	Body PolicyRequest
}

// check returns the policy of a request as it is stored: with its defaults, and with ids instead of names.
func (w policyWriter) check(ctx context.Context, view *fsm.View, name string, body *PolicyRequest) (*NamedPolicy, error) {
	p := &NamedPolicy{Name: name, Policy: body.Policy}
	if p.VM != "" {
		vm, refused := view.ResolveVM("vm", p.VM)
		if refused != nil {
			problem := api.Refusal(refused, nil)
			problem.Errors[0].Value = api.Echo(p.VM)
			return nil, problem
		}
		p.VM = vm.ID
	}
	if refused := p.check(w.steps()); refused != nil {
		return nil, refused
	}
	if slices.Contains(p.On, incident.Spread) {
		if refused := checkNetworkFormat(view); refused != nil {
			return nil, refused
		}
	}
	// A file is applied to new fleets too, and again and again, so it must not follow a name that a customer can change.
	if p.Account != "" && !api.IsSimulated(ctx) {
		id, refused := resolveAccount(view, p.Account)
		if refused != nil {
			return nil, refused
		}
		p.Account = id
	}
	return p, nil
}

func (w policyWriter) preview(ctx context.Context, f api.Fleet, in *previewInput) (*feature.Output[PolicyPreview], error) {
	view, now := f.View(), time.Now()
	p, err := w.check(ctx, view, in.ID, &in.Body)
	if err != nil {
		return nil, err
	}
	all := policies(view)
	found := conflicts(all, p)
	replaced, _ := in.split(found)
	all = withPolicy(afterReplacing(all, replaced), p)
	out := preview(view, all, p, now.AddDate(0, 0, -in.Days), now)
	out.Conflicts = found
	out.HiddenBy, _ = byScope(all)[p.scope()].hiding(p)
	return &feature.Output[PolicyPreview]{Body: out}, nil
}

func (w policyWriter) put(ctx context.Context, f api.Fleet, in *putPolicyInput) (*api.ObjectOutput[PolicyRequest], error) {
	view := f.View()
	p, err := w.check(ctx, view, in.ID, &in.Body)
	if err != nil {
		return nil, err
	}
	put := kindPolicy.Put(p.Name, p.Policy, nil)
	if put.IfRevision, err = in.Revision(); err != nil {
		return nil, err
	}
	stored, exists := kindPolicy.Object(view, p.Name)
	if err := f.MayCreate(ctx, in.CreateInput, in.Key, exists, "one named "+p.Name); err != nil {
		return nil, err
	}
	retry := f.Answered(ctx, in.Key)
	if now, _ := kindPolicy.Get(view, p.Name); retry && in.Replace != "" && reflect.DeepEqual(now, p.Policy) {
		return savedPolicy(view, p, fsm.Result{Index: stored.Revision, Replayed: true, Object: stored}), nil // its batch can't be built again
	}
	replaced, left := in.split(conflicts(policies(view), p))
	// Only the whole of a file shows whether its policies overlap. The problem policy_ineffective reports that afterwards.
	if len(left) > 0 && !retry && !api.IsSimulated(ctx) {
		return nil, refuseConflicts(left)
	}
	res, err := proposeReplacing(ctx, f, in, put, replacements(view, replaced))
	if err != nil {
		return nil, err
	}
	if res.Object == nil {
		return nil, api.Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no object", res.Index)
	}
	p.Policy, _ = kindPolicy.Decode(res.Object)
	return savedPolicy(f.View(), p, res), nil
}

func savedPolicy(view *fsm.View, p *NamedPolicy, res fsm.Result) *api.ObjectOutput[PolicyRequest] {
	p.annotate(view, byScope(withPolicy(policies(view), p))[p.scope()])
	return &api.ObjectOutput[PolicyRequest]{WriteHeaders: api.Wrote(res, res.Object.Revision), Body: PolicyRequest{p.Policy}}
}

func refuseConflicts(found []PolicyConflict) *wire.Problem {
	var overlaps []PolicyOverlap
	var names []string
	for _, c := range found {
		overlaps, names = append(overlaps, c.PolicyOverlap), append(names, c.Policy)
	}
	return api.Refuse(wire.CodeConflict, "%s already, and only one policy can. Choose other kinds of incidents, or take these over: "+
		"--replace %s (in the API, the parameter replace)", overlapsText(overlaps), strings.Join(names, ","))
}

// replacements returns the ops that take the contested kinds away from the other policies of conflicts.
func replacements(view *fsm.View, replaced []PolicyConflict) (ops []fsm.Op) {
	for _, c := range replaced {
		o, _ := kindPolicy.Object(view, c.Policy)
		if c.Removed {
			ops = append(ops, kindPolicy.Delete(c.Policy, o.Revision))
			continue
		}
		other, _ := kindPolicy.Decode(o)
		ops = append(ops, kindPolicy.Put(c.Policy, c.giveUp(other), o))
	}
	return ops
}

// proposeReplacing commits put together with others, so that no incident is without a policy in between. The result has put's object.
func proposeReplacing(ctx context.Context, f api.Fleet, in *putPolicyInput, put fsm.PutObject, others []fsm.Op) (fsm.Result, error) {
	fields := api.Fields{"id": api.At("path.id", in.ID), "data": api.At("body", nil), "if_revision": api.At("header.If-Match", in.IfMatch)}
	if len(others) == 0 {
		return f.Propose(ctx, in.WriteInput, put, fields)
	}
	res, err := f.Propose(ctx, in.WriteInput, fsm.Batch{Ops: append([]fsm.Op{put}, others...), Atomic: true}, fields)
	if err != nil {
		return res, err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return res, api.Refusal(item.Err, fields)
		}
	}
	res.Object = res.Items[0].Object
	return res, nil
}
