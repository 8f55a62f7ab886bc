package billing

import (
	"context"
	"net/http"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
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
	view := f.View()
	state := syncstate.Read(view, in.Body.Actor, fsm.ReasonUnpaid)
	if state.Revision == 0 && syncstate.ScopeOf(view, in.Body.Actor) == "" {
		return nil, api.Refuse(wire.CodeNotFound, "%q is not a token or user, such as token:whmcs; palisade token ls lists the tokens",
			in.Body.Actor)
	}
	state.TrustsNames = in.Body.Trusted
	_, err := f.Propose(ctx, in.WriteInput, state.Claim(), api.Fields{})
	return &struct{}{}, err
}

type trustNamesCmd struct {
	Actor string `arg:"" help:"The billing system's token or user, such as whmcs or token:whmcs."`
	Off   bool   `help:"Stop trusting its names. Owners stay, and its next report removes the addresses."`
}

func (c *trustNamesCmd) Run(ctx context.Context, t console.Terminal) error {
	actor := c.Actor
	if !strings.Contains(actor, ":") {
		actor = "token:" + actor
	}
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
