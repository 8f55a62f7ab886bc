package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// A session is a random secret in a browser cookie. The replicated state has its hash, so that every node accepts it.

const (
	// deviceCookie identifies a browser from which a user has logged in before (OWASP, "Slow Down Online Guessing Attacks with Device
	// Cookies"). Login attempts from there have a limit of their own.
	deviceCookie = "__Host-palisade-device"
	deviceAge    = 365 * 24 * time.Hour
)

// newSecret returns the text of a cookie, and its hash for the state.
func newSecret() (text string, hash [sha256.Size]byte) {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // never fails
	text = base64.RawURLEncoding.EncodeToString(b)
	return text, sha256.Sum256([]byte(text))
}

func cookie(name, value string, age time.Duration) http.Cookie {
	c := http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: int(age / time.Second),
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	}
	if value == "" {
		c.MaxAge = -1
	}
	return c
}

func (s *accessResource) whoami(ctx context.Context, _ *struct{}) (*bodyOutput[wire.Whoami], error) {
	return &bodyOutput[wire.Whoami]{s.wireWhoami(callerOf(ctx))}, nil
}

func (s *accessResource) wireWhoami(c *caller) wire.Whoami {
	out := wire.Whoami{Actor: c.actor, Scope: string(c.scope), May: s.mayDo(c.scope), Node: s.opts.Backend.Status().Node,
		Version: s.opts.Version}
	v := s.opts.Backend.View()
	if f, ok := v.Fleet(); ok {
		out.Fleet, out.Epoch = f.ID, f.Epoch
	}
	out.Setup = setupOf(v, c.session)
	if c.session != nil {
		se := wireSession(bounded(v, c.session), s.clock())
		se.Current = true
		out.Session, out.CSRFHeader = &se, csrfHeader
		if user, ok := v.User(c.session.User); ok {
			out.CodesSince = user.Codes.Since
		}
	}
	return out
}

type logoutInput struct {
	Everywhere bool `query:"everywhere" doc:"true: all sessions of the user"`
}

type cookiesOutput struct {
	SetCookie []http.Cookie `header:"Set-Cookie"`
}

func (s *accessResource) logout(ctx context.Context, in *logoutInput) (*cookiesOutput, error) {
	c := callerOf(ctx)
	if c.session == nil {
		return nil, Refuse(wire.CodeConflict, "%s has no session", c.actor)
	}
	op := fsm.EndSessions{ID: c.session.ID}
	if in.Everywhere {
		op = fsm.EndSessions{User: c.session.User}
	}
	res, err := s.commit(ctx, "", op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil && res.Err.Code != fsm.CodeNotFound { // not found: the session has ended meanwhile
		return nil, Refusal(res.Err, sent{})
	}
	return &cookiesOutput{SetCookie: []http.Cookie{cookie(sessionCookie, "", 0)}}, nil
}

type listSessionsInput struct {
	ReadInput
	PageInput
	User string `query:"user" maxLength:"255" doc:"Only those of this user"`
}

func (s *accessResource) listSessions(ctx context.Context, in *listSessionsInput) (*stateOutput[wire.Page[wire.Session]], error) {
	v, h, err := s.view(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	c, now := callerOf(ctx), s.clock()
	var list []*fsm.Session
	for se := range v.Sessions("") {
		if (allows(c.scope, ScopeAuditor) || mine(c, se)) && (in.User == "" || se.User == in.User) {
			list = append(list, se)
		}
	}
	id := func(se *fsm.Session) string { return se.ID }
	p, err := Paginate(in.PageInput, "session", behind(slices.Values(list), id), id, func(se *fsm.Session) wire.Session {
		out := wireSession(bounded(v, se), now)
		out.Current = c.session != nil && c.session.ID == se.ID
		return out
	})
	return &stateOutput[wire.Page[wire.Session]]{h, p}, err
}

// mine reports whether a caller may end a session.
func mine(c *caller, se *fsm.Session) bool {
	return allows(c.scope, ScopeAdmin) || c.session != nil && c.session.User == se.User
}

type endSessionInput struct {
	ID string `path:"id" maxLength:"64"`
}

func (s *accessResource) endSession(ctx context.Context, in *endSessionInput) (*deletedOutput, error) {
	fields := sent{"id": at("path.id", in.ID)}
	if c := callerOf(ctx); !allows(c.scope, ScopeAdmin) {
		// This node knows the caller's own sessions: it has just authenticated the caller by one of them.
		if se, ok := s.opts.Backend.View().Session(in.ID); !ok || !mine(c, se) {
			return nil, Refusal(&fsm.Error{Code: fsm.CodeNotFound, Field: "id", Detail: "you have no session of this id"}, fields)
		}
	}
	res, err := s.commit(ctx, "", fsm.EndSessions{ID: in.ID})
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, Refusal(res.Err, fields)
	}
	return &deletedOutput{WriteHeaders{Index: res.Index}}, nil
}
