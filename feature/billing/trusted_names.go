package billing

import (
	"context"
	"net/http"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/console"
)

const trustedNamesPath = "/v1/billing/trusted-names"

type trustedNames struct {
	Actor   string `json:"actor" maxLength:"255" doc:"The billing system's token or user" example:"token:billing"`
	Trusted bool   `json:"trusted" doc:"true: the panel chooses the names of its VMs, and customers can't change them"`
}

type trustedNamesInput struct {
	api.WriteInput
	Body trustedNames
}

func trustedNamesRoute() api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodPut, Path: trustedNamesPath, ID: "put-trusted-names", Scope: fsm.ScopeAdmin, Status: http.StatusNoContent,
		Summary: "Set whether a billing system that matches VMs by name may give them owners and addresses",
		Codes:   []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade},
	}, trustNames)
}

func trustNames(ctx context.Context, f api.Fleet, in *trustedNamesInput) (*struct{}, error) {
	state, err := systemToTrust(f.View(), in.Body.Actor)
	if err != nil {
		return nil, err
	}
	state.TrustsNames = in.Body.Trusted
	_, err = f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &struct{}{}, err
}

// systemNamed returns the actor of the billing system that a field of a request names.
func systemNamed(view *fsm.View, field, name string) (string, error) {
	actor, err := actors.ResolveSystem(view, name)
	if err != nil {
		return "", api.RefuseField(field, name, "%s", err)
	}
	return actor, nil
}

// systemToTrust returns the state of a billing system, which need not have reported yet.
func systemToTrust(view *fsm.View, actor string) (*syncstate.State, error) {
	actor, err := systemNamed(view, "body.actor", actor)
	if err != nil {
		return nil, err
	}
	state := syncstate.Read(view, actor, fsm.ReasonUnpaid)
	if state.Revision == 0 && syncstate.ScopeOf(view, actor) == "" {
		return nil, api.Refuse(wire.CodeNotFound, "%q is not a token or user, such as token:whmcs; palisade token ls lists the tokens. "+
			"Root on a node counts once it has reported", actor)
	}
	return state, nil
}

// actorNamed takes a plain name for that of a token. Only the node can tell whom root means.
func actorNamed(name string) string {
	if strings.Contains(name, ":") || name == actors.RootName {
		return name
	}
	return "token:" + name
}

type trustNamesCmd struct {
	Actor string `arg:"" help:"The billing system's token or user, such as whmcs or token:whmcs."`
	Off   bool   `help:"Stop trusting its names. Owners stay, and its next report removes the addresses."`
}

func (c *trustNamesCmd) Run(ctx context.Context, t console.Terminal) error {
	actor := actorNamed(c.Actor)
	if err := t.Send(ctx, http.MethodPut, trustedNamesPath, trustedNames{Actor: actor, Trusted: !c.Off}, nil); err != nil {
		return err
	}
	if c.Off {
		t.Note("%s no longer sets owners and addresses of VMs that it matches by name\n", actor)
	} else {
		t.Note("from its next report, %s may set owners and addresses of VMs that it matches by name\n", actor)
	}
	return nil
}
