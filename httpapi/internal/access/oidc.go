package access

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// OIDCCookie holds the state, the nonce and the PKCE verifier of one login. The browser that began the login must send the cookie when the
// provider redirects back, so its SameSite attribute can't be Strict.
const (
	OIDCCookie    = "__Host-palisade-oidc"
	oidcCookieAge = 10 * time.Minute
)

func oidcLimit() login.Limit { return login.Limit{Burst: 20, Every: 15 * time.Second} } // for each client address

type redirectOutput struct {
	Status    int
	Location  string        `header:"Location"`
	SetCookie []http.Cookie `header:"Set-Cookie"`
}

type beginOIDCInput struct {
	Redirected bool `query:"redirected" doc:"Set by a node that has sent the browser to the host of redirect_url, so that this happens once"`

	host string // the name under which the request has reached this node
}

// Resolve implements huma.Resolver.
func (in *beginOIDCInput) Resolve(ctx huma.Context) []error {
	in.host = (&url.URL{Host: ctx.Host()}).Hostname()
	return nil
}

// canonicalLogin returns the login's URL on the host of redirect_url, or "" if the browser is there already. A login must begin on that
// host, because the browser would not send it another host's cookie. Redirected prevents a loop behind a proxy that rewrites Host.
func (s *Resource) canonicalLogin(in *beginOIDCInput) string {
	u, err := url.Parse(s.Opts.OIDC.RedirectURL())
	if err != nil || in.Redirected || strings.EqualFold(u.Hostname(), in.host) {
		return ""
	}
	u.Path, u.RawQuery = strings.TrimSuffix(u.Path, "/callback"), "redirected=true"
	return u.String()
}

func (s *Resource) beginOIDC(ctx context.Context, in *beginOIDCInput) (*redirectOutput, error) {
	if s.Opts.OIDC == nil {
		return nil, api.Refuse(wire.CodeNotFound, "no identity provider is configured on this node")
	}
	if err := s.limitOIDC(ctx); err != nil {
		return nil, err
	}
	to, value, err := s.Opts.OIDC.Begin(ctx)
	if err != nil {
		return nil, s.oidcProblem(ctx, err)
	}
	if canonical := s.canonicalLogin(in); canonical != "" {
		return &redirectOutput{Status: http.StatusSeeOther, Location: canonical}, nil
	}
	c := cookie(OIDCCookie, value, oidcCookieAge)
	c.SameSite = http.SameSiteLaxMode
	return &redirectOutput{Status: http.StatusSeeOther, Location: to, SetCookie: []http.Cookie{c}}, nil
}

// allowOtherParameters is for the callback: providers add parameters of their own, which clients must ignore (RFC 6749, 4.1.2).
func allowOtherParameters(_ huma.Registry, op *huma.Operation) { op.SkipValidateParams = true }

type finishOIDCInput struct {
	Cookie string `cookie:"__Host-palisade-oidc" maxLength:"512"`
	State  string `query:"state" maxLength:"128"`
	Code   string `query:"code" maxLength:"4096"`
	Error  string `query:"error" maxLength:"256"`

	ErrorDescription string `query:"error_description"`
}

// finishOIDC starts a session for the user whose identity the provider confirms.
func (s *Resource) finishOIDC(ctx context.Context, in *finishOIDCInput) (*redirectOutput, error) {
	if s.Opts.OIDC == nil {
		return nil, api.Refuse(wire.CodeNotFound, "no identity provider is configured on this node")
	}
	if err := s.limitOIDC(ctx); err != nil {
		return nil, err
	}
	if in.Error != "" || in.Code == "" {
		return nil, s.oidcProblem(ctx, s.Opts.OIDC.Rejected(in.Cookie, in.State, in.Error, in.ErrorDescription))
	}
	who, err := s.Opts.OIDC.Finish(ctx, in.Cookie, in.State, in.Code)
	if err != nil {
		return nil, s.oidcProblem(ctx, err)
	}
	user := fsm.ForeignUser + who.User
	if who.Scope == "" {
		s.Refusals.Note(user, api.CallerOf(ctx).From)
		s.logins.WithLabelValues("refused").Inc()
		s.Log.Info("a user of the identity provider has no role", "user", user, "name", who.DisplayName, "reason", who.WhyNoScope)
		return nil, api.Refuse(wire.CodeLoginRefused,
			"the identity provider knows you, but none of your groups has a role here; this node's log shows what the provider has sent")
	}
	op := fsm.CreateSession{User: user, DisplayName: who.DisplayName, Scope: fsm.Scope(who.Scope)}
	_, session, err := s.startSession(ctx, op)
	if err != nil {
		return nil, err
	}
	return &redirectOutput{Status: http.StatusSeeOther, Location: "/", SetCookie: []http.Cookie{session, cookie(OIDCCookie, "", 0)}}, nil
}

// limitOIDC limits how often the clients of one source network make this node call the provider.
func (s *Resource) limitOIDC(ctx context.Context) error {
	wait := s.Limiter.Try(map[string]login.Limit{"oidc " + login.Source(api.CallerOf(ctx).From): oidcLimit()})
	if wait <= 0 {
		return nil
	}
	s.logins.WithLabelValues("limited").Inc()
	return tooManyLogins(wait)
}

// oidcProblem returns the answer for a failed login. Anybody can get that answer, so the provider's own text is only in the log.
func (s *Resource) oidcProblem(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, login.ErrBusy):
		s.logins.WithLabelValues("busy").Inc()
		return tooBusy()
	case errors.Is(err, login.ErrRefused):
		s.Refusals.Note("", api.CallerOf(ctx).From)
		s.logins.WithLabelValues("refused").Inc()
		s.Log.Info("a login by the identity provider was refused", "from", api.CallerOf(ctx).From, "error", err)
		reason := "the login by the identity provider was refused"
		if summary := login.Summary(err); summary != "" {
			reason += ": " + summary
		}
		return api.Refuse(wire.CodeLoginRefused, "%s. This node's log has the details; begin again at /v1/login/oidc", reason)
	}
	s.Log.Warn("the identity provider can't be asked", "error", err)
	return api.Refuse(wire.CodeProvider, "the identity provider can't be asked now; this node's log has the details")
}
