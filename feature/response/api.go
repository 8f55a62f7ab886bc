package response

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// routes returns the routes of this feature. The function steps returns the steps that other features add.
func routes(steps func() []feature.Step) []api.Route {
	return slices.Concat([]api.Route{
		api.Get("/v1/policies", "list-policies", "List what follows an incident", fsm.ScopeViewer,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[Policies], error) {
				out := listPolicies(f.View(), steps())
				out.Recommended = recommendedPolicies()
				return &feature.Output[Policies]{Body: out}, nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/policies/{id}", ID: "delete-policy", Summary: "Remove a policy; its blocks end by themselves",
			Status: http.StatusNoContent, Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade},
		}, deletePolicy),
		api.Get("/v1/answers", "list-answers", "List what policies did or propose to do about incidents, the newest first",
			fsm.ScopeViewer, listResponses),
		settleRoute("accept", "Accept what a policy proposes: its blocks are put on the VM"),
		settleRoute("decline", "Decline what a policy proposes, or stop it; its blocks end by themselves, and the gates of a network at once"),
	}, policyWriter{steps}.routes(), startRoutes())
}

// Policies is the body of GET /v1/policies.
type Policies struct {
	Items []NamedPolicy `json:"items" nullable:"false"`
	Steps []AddedStep   `json:"steps" nullable:"false" doc:"Further kinds of steps, in addition to the kinds of blocks, sources and synproxy"`

	Revisions map[string]uint64 `json:"revisions,omitempty" doc:"For If-Match: the revision of each policy, by its name"`

	Recommended []NamedPolicy `json:"recommended,omitempty" nullable:"false" doc:"The policies of the recommended configuration, whether or not the fleet has them"`
}

// AddedStep describes a kind of step that a feature adds.
type AddedStep struct {
	Kind string `json:"kind"`
	Help string `json:"help" doc:"What it does, and what its parameter is"`
}

// NamedPolicy is one policy in Policies.
type NamedPolicy struct {
	Name string `json:"name"`
	Policy
	VMName string `json:"vm_name,omitempty" doc:"Name of the VM whose id is in vm"`
	Hidden bool   `json:"hidden,omitempty" doc:"The policies in hidden_by leave it no kind, or come first only because of their names"`
}

func listPolicies(view *fsm.View, steps []feature.Step) Policies {
	out := Policies{Items: []NamedPolicy{}, Steps: []AddedStep{}, Revisions: map[string]uint64{}}
	for o := range kindPolicy.Objects(view) {
		out.Revisions[o.ID] = o.Revision
	}
	all := policies(view)
	groups := byScope(all)
	for _, p := range all {
		if vm, known := view.VM(p.VM); known {
			p.VMName = vm.Name
		}
		p.annotate(view, groups[p.scope()])
		out.Items = append(out.Items, p)
	}
	for _, s := range steps {
		out.Steps = append(out.Steps, AddedStep{s.Kind, s.Help})
	}
	return out
}

type policyInput struct {
	api.WriteInput
	api.MatchInput
	ID string `path:"id" maxLength:"255"`
}

func deletePolicy(ctx context.Context, f api.Fleet, in *policyInput) (*struct{}, error) {
	revision, err := in.Revision()
	if err != nil {
		return nil, err
	}
	_, err = f.Propose(ctx, in.WriteInput, kindPolicy.Delete(in.ID, revision),
		api.Fields{"id": {Location: "path.id", Value: in.ID}, "if_revision": {Location: "header.If-Match", Value: in.IfMatch}})
	return nil, err
}

type responsesInput struct {
	State string `query:"state" enum:"proposed,acting,over,stopped,refused,outdated" doc:"Only responses in this state"`
	VM    string `query:"vm" maxLength:"255" doc:"Only responses about this VM: its id, or a unique name"`
}

// Answers is the body of GET /v1/answers.
type Answers struct {
	Items []ListedAnswer `json:"items" nullable:"false"`
}

// ListedAnswer is a response together with its incident.
type ListedAnswer struct {
	Incident string `json:"incident" doc:"Id of the incident"`
	Response
	Name   string        `json:"name" doc:"Name of the VM when the incident began, or the network"`
	Owner  string        `json:"owner,omitempty" doc:"Owner of the VM when the incident began"`
	GoesOn bool          `json:"goes_on" doc:"The incident has not ended"`
	Steps  []StepRequest `json:"steps" nullable:"false" doc:"Steps of the policy as it is now"`
	Lasts  string        `json:"lasts,omitempty" doc:"How long the steps stay after the incident; longer if it recurs within a day"`

	VMs  int    `json:"vms,omitempty" doc:"How many VMs of the network the attack has hit"`
	Plan string `json:"plan,omitempty" doc:"Identifies the policy and the steps of a suggestion; see the parameter plan of start"`
}

func (l *ListedAnswer) whom() string {
	return (&incident.Incident{VM: l.VM, Name: l.Name, Owner: l.Account, Network: l.Network}).Whom()
}

func listResponses(_ context.Context, f api.Fleet, in *responsesInput) (*feature.Output[Answers], error) {
	vm, err := feature.VMID(f, "vm", in.VM)
	if err != nil {
		return nil, err
	}
	view, past, out := f.View(), new(tenancy.Reader), Answers{Items: []ListedAnswer{}}
	for id, a := range responses(view) {
		if (in.State == "" || a.State == in.State) && (vm == "" || a.VM == vm) {
			out.Items = append(out.Items, listed(view, id, a, past))
		}
	}
	slices.SortFunc(out.Items, func(a, b ListedAnswer) int { return -strings.Compare(a.Incident, b.Incident) }) // ids begin with the time
	return &feature.Output[Answers]{Body: out}, nil
}

func listed(view *fsm.View, id string, a Response, past *tenancy.Reader) ListedAnswer {
	l := ListedAnswer{Incident: id, Response: a, Steps: []StepRequest{}}
	if vm, known := view.VM(a.VM); known {
		l.Name, l.Owner = vm.Name, vm.Owner
	}
	if found, known := shared.Incidents.Get(view, id); known {
		l.GoesOn = found.Ended == nil
		found.Complete(view, past)
		l.Name, l.Owner, l.VMs = cmp.Or(found.Name, found.Network), found.Owner, found.VMs
	}
	if p := a.policyIn(policies(view)); p != nil {
		l.Steps, l.Lasts = append(l.Steps, p.Steps...), p.Lasts
	}
	if a.Network != "" { // the other steps are for single VMs
		l.Steps = l.Steps[:min(1, len(l.Steps))]
	}
	return l
}

type responseInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255" doc:"Id of the incident"`
}

// settleRoute returns the route that accepts or declines the proposal of a policy.
func settleRoute(verb, summary string) api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPost, Path: "/v1/answers/{id}/" + verb, ID: verb + "-answer", Summary: summary, Scope: fsm.ScopeOperator,
		Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade},
	}, func(ctx context.Context, f api.Fleet, in *responseInput) (*feature.Output[ListedAnswer], error) {
		o, known := kindResponse.Object(f.View(), in.ID)
		if !known {
			return nil, api.Refuse(wire.CodeNotFound, "no policy has a response to incident %v", api.Echo(in.ID))
		}
		a, ok := kindResponse.Decode(o)
		by, lifts := f.Caller(ctx), append(liftSources(f.View(), &a), liftGates(f.View(), in.ID, &a)...)
		switch {
		case !ok:
			return nil, api.Refuse(wire.CodeUpgrade, "the response was written by a newer version")
		case a.By == by && (verb == "accept" && a.State == stateActing || verb == "decline" && a.State == stateStopped): // a retry
			return &feature.Output[ListedAnswer]{Body: listed(f.View(), in.ID, a, new(tenancy.Reader))}, nil
		case verb == "accept" && a.State != stateProposed, !a.open() && !a.lasts() && len(lifts) == 0:
			return nil, api.Refuse(wire.CodeConflict, "it can't be changed any more: it is %s", a.State)
		case verb == "accept" && !a.isCurrent(f.View(), in.ID):
			return nil, api.Refuse(wire.CodeConflict, "the policy %s was removed, or no longer responds to this incident", a.Policy)
		}
		a.By = by
		if verb == "accept" {
			a.State, a.Since = stateActing, time.Now().UTC() // the leader sets Until
			a.allowGates(ctx, f)
		} else {
			a.State, a.Waiting = stateStopped, 0
			a.end()
		}
		var op fsm.Op = kindResponse.Put(in.ID, a, o)
		if verb == "decline" && len(lifts) > 0 {
			op = fsm.Batch{Atomic: true, Ops: append(lifts, op)}
		}
		if _, err := f.Propose(ctx, in.WriteInput, op, api.Fields{}); err != nil {
			return nil, err
		}
		return &feature.Output[ListedAnswer]{Body: listed(f.View(), in.ID, a, new(tenancy.Reader))}, nil
	})
}
