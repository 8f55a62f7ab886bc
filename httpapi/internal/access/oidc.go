package access

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/api"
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

func (s *Resource) beginOIDC(ctx context.Context, _ *struct{}) (*redirectOutput, error) {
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
		return nil, s.oidcProblem(ctx, login.ErrRefused)
	}
	who, err := s.Opts.OIDC.Finish(ctx, in.Cookie, in.State, in.Code)
	if err != nil {
		return nil, s.oidcProblem(ctx, err)
	}
	user := fsm.ForeignUser + who.User
	if who.Scope == "" {
		s.Refusals.Note(user, api.CallerOf(ctx).From)
		s.logins.WithLabelValues("refused").Inc()
		return nil, api.Refuse(wire.CodeLoginRefused, "the identity provider knows you, but none of your groups has a role here")
	}
	_, session, err := s.startSession(ctx, fsm.CreateSession{User: user, Scope: api.Scope(who.Scope)})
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

// oidcProblem returns the answer for a failed login. It only says whether this node is busy, the login was refused, or the provider can't
// be asked; the details are in the log.
func (s *Resource) oidcProblem(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, login.ErrBusy):
		s.logins.WithLabelValues("busy").Inc()
		return tooBusy()
	case errors.Is(err, login.ErrRefused):
		s.Refusals.Note("", api.CallerOf(ctx).From)
		s.logins.WithLabelValues("refused").Inc()
		s.Log.Info("a login by the identity provider was refused", "from", api.CallerOf(ctx).From, "error", err)
		return api.Refuse(wire.CodeLoginRefused, "the login by the identity provider was refused; begin again at /v1/login/oidc")
	}
	s.Log.Warn("the identity provider can't be asked", "error", err)
	return api.Refuse(wire.CodeProvider, "the identity provider can't be asked now")
}
