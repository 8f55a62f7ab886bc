package httpapi

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// accessResource answers the routes of logins, sessions, users and tokens. It is safe for concurrent use.
type accessResource struct {
	*Shared
	passwords *login.Passwords
	limiter   *login.Limiter
	refusals  *refusals
	logins    *prometheus.CounterVec
}

// newAccessResource returns the resource of a server.
func newAccessResource(shared *Shared) *accessResource {
	logins := promauto.With(shared.opts.Registry).NewCounterVec(prometheus.CounterOpts{
		Name: "palisade_http_logins_total",
		Help: "Logins, by outcome: done, refused (wrong), limited (tried too often), busy (too many at once).",
	}, []string{"outcome"})
	for _, outcome := range []string{"done", "refused", "limited", "busy"} {
		logins.WithLabelValues(outcome) // created at the start, because a rate would otherwise miss the first login
	}
	return &accessResource{Shared: shared, passwords: login.NewPasswords(), limiter: login.NewLimiter(shared.now), refusals: newRefusals(),
		logins: logins}
}

// Routes returns the routes, with the scope that each needs.
func (s *accessResource) Routes() []Route {
	return []Route{
		handle(Operation{Method: http.MethodGet, Path: "/v1/tokens", ID: "list-tokens", Scope: ScopeAuditor,
			Summary: "List the API tokens"},
			s.listTokens),
		handle(Operation{Method: http.MethodPost, Path: "/v1/tokens", ID: "create-token", Scope: ScopeAdmin,
			Summary: "Create an API token; its secret is shown once",
			Status:  http.StatusCreated, Codes: []wire.Code{wire.CodeConflict}},
			s.createToken),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/tokens/{name}", ID: "delete-token", Scope: ScopeAdmin,
			Summary: "Delete an API token, on every node at once",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision}},
			s.deleteToken),
		handle(Operation{Method: http.MethodGet, Path: "/v1/users", ID: "list-users", Scope: ScopeAuditor,
			Summary: "List the users that log in with a password"},
			s.listUsers),
		handle(Operation{Method: http.MethodGet, Path: "/v1/users/{name}", ID: "get-user", Scope: ScopeAuditor,
			Summary: "Show a user",
			Codes:   []wire.Code{wire.CodeNotFound}},
			s.getUser),
		handle(Operation{Method: http.MethodPut, Path: "/v1/users/{name}", ID: "put-user", Scope: ScopeAdmin,
			Summary: "Create a user, or change the scope or the password, which ends all sessions of the user",
			Secret:  true, Codes: []wire.Code{wire.CodeRevision, wire.CodeConflict}},
			s.putUser),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/users/{name}", ID: "delete-user", Scope: ScopeAdmin,
			Summary: "Delete a user, and end all sessions of the name",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision}},
			s.deleteUser),
		handle(Operation{Method: http.MethodPost, Path: "/v1/codes", ID: "new-codes", Scope: scopeAny,
			Summary: "Make a secret for one-time codes of the caller; PUT puts it into effect",
			Codes:   []wire.Code{wire.CodeConflict}},
			s.newCodes, duringSetup),
		handle(Operation{Method: http.MethodPut, Path: "/v1/codes", ID: "put-codes", Scope: scopeAny,
			Summary: "Require one-time codes (TOTP) at the caller's logins from now on",
			Secret:  true, Codes: []wire.Code{wire.CodeLoginRefused, wire.CodeTooManyLogins, wire.CodeConflict, wire.CodeUpgrade,
				wire.CodeRevision}},
			s.putCodes, duringSetup),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/users/{name}/codes", ID: "reset-codes", Scope: ScopeAdmin,
			Summary: "Remove the one-time codes of a user who has lost them, and end all sessions of the user",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade}},
			s.resetCodes),
		handle(Operation{Method: http.MethodGet, Path: "/v1/login", ID: "login-methods", Scope: scopeOpen,
			Summary: "List the ways to log in"},
			s.loginMethods),
		handle(Operation{Method: http.MethodPost, Path: "/v1/login", ID: "login", Scope: scopeOpen,
			Summary: "Log in with a password; the session is in a cookie",
			Secret:  true, Codes: []wire.Code{wire.CodeLoginRefused, wire.CodeCodeRequired, wire.CodeTooManyLogins, wire.CodeCrossOrigin}},
			s.login),
		handle(Operation{Method: http.MethodPost, Path: "/v1/password", ID: "change-password", Scope: scopeAny,
			Summary: "Change the caller's own password, which ends all sessions of the user",
			Status:  http.StatusNoContent, Secret: true, Codes: []wire.Code{wire.CodeLoginRefused, wire.CodeTooManyLogins, wire.CodeConflict}},
			s.changePassword, duringSetup),
		handle(Operation{Method: http.MethodGet, Path: "/v1/whoami", ID: "whoami", Scope: scopeAny,
			Summary: "Show the name and the scope of the caller"},
			s.whoami, duringSetup),
		handle(Operation{Method: http.MethodPost, Path: "/v1/logout", ID: "logout", Scope: scopeAny,
			Summary: "End the caller's session, or all of its user",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeConflict}},
			s.logout, duringSetup),
		handle(Operation{Method: http.MethodGet, Path: "/v1/sessions", ID: "list-sessions", Scope: scopeAny,
			Summary: "List sessions: all of them for admins, otherwise the caller's own"},
			s.listSessions),
		handle(Operation{Method: http.MethodDelete, Path: "/v1/sessions/{id}", ID: "end-session", Scope: scopeAny,
			Summary: "End a session: any for admins, otherwise one of the caller's own",
			Status:  http.StatusNoContent, Codes: []wire.Code{wire.CodeNotFound}},
			s.endSession),
		handle(Operation{Method: http.MethodGet, Path: "/v1/login/oidc", ID: "login-oidc", Scope: scopeOpen,
			Summary: "Log in by the identity provider: sends the browser there",
			Status:  http.StatusSeeOther, Secret: true, Codes: []wire.Code{wire.CodeNotFound, wire.CodeTooManyLogins, wire.CodeProvider}},
			s.beginOIDC),
		handle(Operation{Method: http.MethodGet, Path: "/v1/login/oidc/callback", ID: "login-oidc-callback", Scope: scopeOpen,
			Summary: "End a login by the identity provider, which sends the browser here",
			Status:  http.StatusSeeOther, Secret: true, Codes: []wire.Code{wire.CodeNotFound, wire.CodeTooManyLogins, wire.CodeProvider,
				wire.CodeLoginRefused}},
			s.finishOIDC, documented(allowOtherParameters)),
	}
}
