package profiles

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	profilesPath = "/v1/account-profiles"
	erasePath    = profilesPath + "/erase"
	frozenPath   = profilesPath + "/frozen"
)

func routes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodGet, Path: "/v1/account-names", ID: "list-account-names", Scope: fsm.ScopeViewer, Billing: true,
			Summary: "Look up the names of accounts",
		}, listNames),
		api.Get("/v1/accounts/{id}/profile", "get-account-profile", "Show an account's contact data, which may be empty",
			fsm.ScopeSupport, getProfile),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: profilesPath, ID: "set-account-profiles", Scope: fsm.ScopeOperator, Billing: true,
			Summary: "Set the name, e-mail address and language of accounts", Secret: true, NoSideEffects: true,
			Description: "A missing field stays, and an empty one is cleared. For staff, one wrong item refuses the request. " +
				"For the role billing, an invalid value is stored as empty and listed in problems.",
			Codes: []wire.Code{wire.CodeUpgrade, wire.CodeRevision},
		}, setProfiles),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: erasePath, ID: "erase-account-profiles", Scope: fsm.ScopeOperator,
			Summary: "Erase the contact data of accounts", Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision},
		}, eraseProfiles),
		api.Get(frozenPath, "list-frozen-account-profiles", "List the contact data that overrides billing, but may come from an import",
			fsm.ScopeOperator, listFrozen),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: frozenPath, ID: "resolve-frozen-account-profiles", Scope: fsm.ScopeOperator,
			Summary: "Release frozen contact data to billing, or keep it", Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision},
		}, resolveFrozen),
	}
}

type namesInput struct {
	IDs string `query:"ids" maxLength:"4096" doc:"Accounts, separated by line feeds; all if it is missing"`
}

type accountNames struct {
	Names map[string]string `json:"names" doc:"By account. Accounts without a name are left out"`
}

func listNames(_ context.Context, f api.Fleet, in *namesInput) (*feature.Output[accountNames], error) {
	view, names := f.View(), map[string]string{}
	add := func(p shared.Profile) {
		if p.Name != "" {
			names[p.Account] = p.Name
		}
	}
	if in.IDs == "" {
		for _, p := range shared.Profiles.All(view) {
			add(p)
		}
	}
	for id := range strings.SplitSeq(in.IDs, "\n") {
		add(shared.ProfileOf(view, id))
	}
	return &feature.Output[accountNames]{Body: accountNames{names}}, nil
}

type profileInput struct {
	ID string `path:"id" maxLength:"255" example:"acct-42"`
}

type accountProfile struct {
	Name       string    `json:"name"`
	Email      string    `json:"email"`
	Language   string    `json:"language" doc:"A tag in lower case"`
	Fallback   string    `json:"fallback_language,omitempty" doc:"The language that the customer gets, if the fleet has no texts in theirs"`
	SetByStaff []string  `json:"set_by_staff,omitempty" doc:"The fields that billing does not overwrite"`
	Imported   []string  `json:"imported,omitempty" doc:"The fields that an import has set, and billing may overwrite"`
	SentBy     string    `json:"sent_by,omitempty" doc:"The billing system that maintains the other fields"`
	EraseAt    time.Time `json:"erase_at,omitzero" doc:"When the data will be erased, if the account has no VM, app or service"`
}

func getProfile(_ context.Context, f api.Fleet, in *profileInput) (*feature.Output[accountProfile], error) {
	view := f.View()
	p, _ := kindProfile.Get(view, shared.ProfileID(text.Trim(in.ID)))
	out := accountProfile{Name: p.Name, Email: p.Email, Language: p.Language, SetByStaff: p.SetByStaff, SentBy: p.SentBy}
	out.Imported = p.importedFields()
	if closest := language.For(view, p.Language).Tag(); p.Language != "" && closest != p.Language {
		out.Fallback = closest
	}
	if !p.EraseAt.IsZero() && !inUse(view, p.Account) {
		out.EraseAt = p.EraseAt
	}
	return &feature.Output[accountProfile]{Body: out}, nil
}
