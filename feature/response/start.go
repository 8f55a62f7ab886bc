package response

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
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
			Method: http.MethodGet, Path: "/v1/answers/{id}/suggestion", ID: "get-suggested-answer", Scope: api.ScopeInfrastructure,
			Summary: "Show the response that would be started for an incident, or the one that acts already",
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeUpgrade},
		}, func(ctx context.Context, f api.Fleet, in *suggestionInput) (*feature.Output[ListedAnswer], error) {
			view := f.View()
			a, err := suggest(view, in.ID)
			if err != nil {
				return nil, err
			}
			out := listed(view, in.ID, a, new(tenancy.Reader))
			out.Plan = a.plan(view)
			if a.State != stateActing || a.Waiting > 0 {
				out.GateLimit = a.gateLimitFor(ctx, f)
			}
			return &feature.Output[ListedAnswer]{Body: out}, nil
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

type startInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255" doc:"Id of the incident"`
	Plan string `query:"plan" maxLength:"64" doc:"The plan of a suggestion: refuse if another policy or other steps would be started now"`
}

// plan returns a hash of the response's policy and its steps.
func (a *Response) plan(view *fsm.View) string {
	hash := sha256.New()
	fmt.Fprintln(hash, a.Policy, a.Recommended)
	if p := a.policyIn(policies(view)); p != nil {
		for i := range p.Steps {
			fmt.Fprintln(hash, p.Steps[i].String())
		}
	}
	return hex.EncodeToString(hash.Sum(nil)[:8])
}

// isCurrent reports whether a proposal is that of the policy which applies to its incident now. The leader replaces any other soon.
func (a *Response) isCurrent(view *fsm.View, id string) bool {
	all := policies(view)
	p := a.policyIn(all)
	if found, _ := shared.Incidents.Get(view, id); answerable(view, &found) && choose(all, view, &found) != p {
		return false
	}
	return p.hasSteps()
}

func startResponse(ctx context.Context, f api.Fleet, in *startInput) (*feature.Output[ListedAnswer], error) {
	view := f.View()
	a, err := suggest(view, in.ID)
	if err != nil {
		return nil, err
	}
	if in.Plan != "" && in.Plan != a.plan(view) {
		return nil, api.Refuse(wire.CodeConflict, "the policies have changed since these steps were suggested, so nothing was started")
	}
	if a.State != stateActing || a.OnTrial || a.Waiting > 0 && !f.Answered(ctx, in.Key) {
		a.endTrial()
		a.State, a.By = stateActing, f.Caller(ctx) // the leader sets Until
		a.allowGates(ctx, f)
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
	if refused := checkVictims(view, &found); refused != nil {
		return Response{}, refused
	}
	stored, answered := kindResponse.Get(view, id)
	if stored.State == stateActing {
		return stored, nil
	}
	all := policies(view)
	a, p := stored, stored.policyIn(all)
	if a.State != stateProposed || !a.isCurrent(view, id) {
		a = Response{VM: found.VM, Kind: found.Kind, State: stateProposed}
		if answered {
			a.inherit(&stored, view.Block)
		}
		if a.VM == "" {
			a.Account, a.Network = found.Owner, found.Network
		}
		if p = choose(all, view, &found); !p.hasSteps() {
			p, a.Recommended = choose(recommendedPolicies(), view, &found), true
		}
	}
	if p == nil {
		return Response{}, api.Refuse(wire.CodeNotFound, "no policy has steps for this incident; add one, or block the VM yourself")
	}
	a.Policy, a.Since = p.Name, time.Now().UTC()
	if op, invalid := p.Steps[0].block(a.target(), a.Kind); invalid == nil && a.Network == "" {
		if refused := refusal(view, op); refused != nil && refused.Code == fsm.CodeGuardConflict {
			return Response{}, api.Refuse(wire.CodeConflict, "%s", refused.Detail)
		}
	}
	return a, nil
}

// hasSteps reports whether there is a policy, and it does more than list the incident.
func (p *NamedPolicy) hasSteps() bool { return p != nil && len(p.Steps) > 0 }
