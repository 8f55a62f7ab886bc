package billing

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
)

// findAccountConflicts names the accounts that clients of two billing systems have or would have.
func findAccountConflicts(view *fsm.View) string {
	systems := billingSystems(view)
	if len(systems) < 2 {
		return ""
	}
	var found text.Findings
	reported := map[string]bool{"": true}
	for _, system := range systems {
		if system.TokenDeleted(view) {
			continue
		}
		checked := map[string]bool{}
		for _, s := range system.Services() {
			if s.State == syncstate.Ended || checked[s.Client] || reported[s.Client] {
				continue
			}
			other, merged := system.AccountConflict(view, s.Client)
			checked[s.Client], reported[s.Client] = true, other != ""
			switch {
			case other == "":
			case merged:
				found.Add(s.Client, "%s and %s both have a client %q, and these share one account",
					actors.Name(other), actors.Name(system.Actor), s.Client)
			default:
				found.Add(s.Client, "%s and %s both have a client %q, so the VMs of the second get no owner", actors.Name(other),
					actors.Name(system.Actor), s.Client)
			}
		}
	}
	return found.String()
}

const sharedClientsPath = "/v1/billing/shared-clients"

type sharedClients struct {
	Actor  string `json:"actor" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
	Shared bool   `json:"shared" doc:"true: its client numbers mean the same customers as those of the other systems with this setting"`
}

type sharedClientsInput struct {
	api.WriteInput
	Body sharedClients
}

func accountRoutes() []api.Route {
	return []api.Route{api.Handle(api.Operation{
		Method: http.MethodPut, Path: sharedClientsPath, ID: "put-shared-clients", Scope: fsm.ScopeAdmin, Status: http.StatusNoContent,
		Summary: "Set whether a billing system shares its client numbers with others", Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision},
	}, shareClients), trustedNamesRoute(), trustedAddressesRoute()}
}

func shareClients(ctx context.Context, f api.Fleet, in *sharedClientsInput) (*struct{}, error) {
	actor, err := systemNamed(f.View(), "body.actor", in.Body.Actor)
	if err != nil {
		return nil, err
	}
	state := syncstate.Read(f.View(), actor, fsm.ReasonUnpaid)
	if state.Revision == 0 {
		return nil, api.Refuse(wire.CodeNotFound, "%q has reported no services; palisade billing syncs lists the billing systems", in.Body.Actor)
	}
	state.SharesClients = in.Body.Shared
	_, err = f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &struct{}{}, err
}
