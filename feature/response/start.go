package response

import (
	"context"
	"net/http"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/tenancy"
)

// startRoutes returns the routes with which a person responds to an incident, whether or not a policy has made a proposal.
func startRoutes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodGet, Path: "/v1/answers/{id}/suggestion", ID: "get-suggested-answer", Scope: fsm.ScopeViewer,
			Summary: "Show the response that would be started for an incident, or the one that acts already",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade},
		}, func(_ context.Context, f api.Fleet, in *suggestionInput) (*feature.Output[ListedAnswer], error) {
			view := f.View()
			a, err := suggest(view, in.ID)
			if err != nil {
				return nil, err
			}
			return &feature.Output[ListedAnswer]{Body: listed(view, in.ID, a, new(tenancy.Reader))}, nil
		}),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/answers/{id}/start", ID: "start-answer", Scope: fsm.ScopeOperator,
			Summary: "Respond to an incident now, with the steps of the fleet's policy, or else of the recommended one",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision, wire.CodeUpgrade},
		}, startResponse),
	}
}

type suggestionInput struct {
	ID string `path:"id" maxLength:"255" doc:"Id of the incident"`
}

func startResponse(ctx context.Context, f api.Fleet, in *responseInput) (*feature.Output[ListedAnswer], error) {
	view := f.View()
	a, err := suggest(view, in.ID)
	if err != nil {
		return nil, err
	}
	if a.State != stateActing {
		a.State, a.By = stateActing, f.Caller(ctx) // the leader sets Until
		old, _ := kindResponse.Object(view, in.ID)
		if _, err := f.Propose(ctx, in.WriteInput, kindResponse.Put(in.ID, a, old), api.Fields{}); err != nil {
			return nil, err
		}
	}
	return &feature.Output[ListedAnswer]{Body: listed(f.View(), in.ID, a, new(tenancy.Reader))}, nil
}

// suggest returns the response that is in force for an incident. If there is none, it returns a proposal without storing it: the one that
// awaits approval, or else one from the fleet's policy, or else one from the recommended policy. It ignores a policy's mode and
// min_duration, which apply only to automatic responses.
func suggest(view *fsm.View, id string) (Response, error) {
	found, known := shared.Incidents.Get(view, id)
	if !known {
		return Response{}, api.Refuse(wire.CodeNotFound, "there is no incident %v", api.Echo(id))
	}
	if found.Ended != nil {
		return Response{}, api.Refuse(wire.CodeConflict, "the incident is over")
	}
	stored, _ := kindResponse.Get(view, id)
	if stored.State == stateActing {
		return stored, nil
	}
	all := policies(view)
	a, p := stored, stored.policyIn(all)
	if a.State != stateProposed || !p.hasSteps() {
		a = Response{VM: found.VM, Kind: found.Kind, State: stateProposed}
		if a.VM == "" {
			a.Account = found.Owner
		}
		if p = choose(all, view, &found); !p.hasSteps() {
			p, a.Recommended = choose(recommendedPolicies(), view, &found), true
		}
	}
	if p == nil {
		return Response{}, api.Refuse(wire.CodeNotFound, "no policy has steps for this incident; add one, or block the VM yourself")
	}
	a.Policy, a.Since = p.Name, time.Now().UTC()
	if op, invalid := p.Steps[0].block(a.target(), a.Kind); invalid == nil {
		if refused := refusal(view, op); refused != nil && refused.Code == fsm.CodeGuardConflict {
			return Response{}, api.Refuse(wire.CodeConflict, "%s", refused.Detail)
		}
	}
	return a, nil
}

// hasSteps reports whether there is a policy, and it does more than list the incident.
func (p *NamedPolicy) hasSteps() bool { return p != nil && len(p.Steps) > 0 }
