package customer

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// newAccountToken is the answer to POST /v1/accounts/{id}/tokens.
type newAccountToken struct {
	ID    string `json:"id" doc:"Names it in the API; not secret"`
	Token string `json:"token" doc:"It is shown only this once"`
}

// accountTokens is the body of GET /v1/accounts/{id}/tokens.
type accountTokens struct {
	Items []shared.AccountToken `json:"items" nullable:"false"`
}

func tokenRoutes() []api.Route {
	const path = "/v1/accounts/{id}/tokens"
	return []api.Route{
		api.Get(path, "list-account-tokens", "List the tokens of an account", fsm.ScopeAuditor, listTokens),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: path, ID: "create-account-token", Scope: fsm.ScopeAdmin, Status: http.StatusCreated,
			Summary: "Make a token with which a customer manages their own apps, at the customers' listener",
			Codes:   []wire.Code{wire.CodeConflict, wire.CodeUpgrade},
		}, createToken),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: path + "/{token}", ID: "delete-account-token", Summary: "Delete a token of an account",
			Scope: fsm.ScopeAdmin, Status: http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound},
		}, deleteToken),
	}
}

func listTokens(_ context.Context, f api.Fleet, in *accountInput) (*feature.Output[accountTokens], error) {
	out := accountTokens{Items: []shared.AccountToken{}}
	for _, t := range shared.AccountTokens.All(f.View()) {
		if t.Account == in.ID {
			out.Items = append(out.Items, t)
		}
	}
	return &feature.Output[accountTokens]{Body: out}, nil
}

type createTokenInput struct {
	ID        string `path:"id" maxLength:"255" doc:"The account"`
	Label     string `query:"label" maxLength:"100" doc:"What the token is for"`
	ValidDays int    `query:"valid_days" minimum:"0" maximum:"36500" doc:"After how many days it ends; never by default"`
}

// createToken takes no idempotency key: the answer to a retry could not have the same token.
func createToken(ctx context.Context, f api.Fleet, in *createTokenInput) (*feature.Output[newAccountToken], error) {
	secret, hash := api.NewToken()
	id := hex.EncodeToString(hash[:])
	t := shared.AccountToken{ID: id[:12], Account: in.ID, Actor: f.Caller(ctx), CreatedAt: time.Now().UTC(), Label: text.OneLine(in.Label, -1)}
	if in.ValidDays > 0 {
		t.ExpiresAt = t.CreatedAt.AddDate(0, 0, in.ValidDays)
	}
	if _, err := f.Propose(ctx, api.WriteInput{}, shared.AccountTokens.Put(id, t, nil), nil); err != nil {
		return nil, err
	}
	return &feature.Output[newAccountToken]{Body: newAccountToken{t.ID, secret}}, nil
}

type tokenInput struct {
	api.WriteInput
	ID    string `path:"id" maxLength:"255" doc:"The account"`
	Token string `path:"token" maxLength:"64" doc:"The id of the token"`
}

func deleteToken(ctx context.Context, f api.Fleet, in *tokenInput) (*struct{}, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	for o, t := range shared.AccountTokens.All(view) {
		if t.Account == in.ID && t.ID == in.Token {
			_, err := f.Propose(ctx, in.WriteInput, shared.AccountTokens.Delete(o.ID, 0), nil)
			return nil, err
		}
	}
	return nil, api.Refuse(wire.CodeNotFound, "the account %s has no token %s", api.Echo(in.ID), api.Echo(in.Token))
}
