package httpapi

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/text"
)

// scopeOpen marks a route that anyone may call.
const scopeOpen Scope = "open"

// scopeAny marks a route for every authenticated caller.
const scopeAny Scope = "any"

// scopeLocal marks a route that only root on the node itself may call, by the Unix socket. No token allows it.
const scopeLocal Scope = "local"

// caller is the sender of a request.
type caller struct {
	actor string // "token:NAME", "unix:UID", "" if the route needs no caller
	id    string // see Fleet.CallerID
	scope Scope
	from  string // "local" on the Unix socket, else the address; for the audit
	local bool   // root on the Unix socket
	// workAddress is the address from which root is logged in to the node, as the command says; see wire.HeaderFrom.
	workAddress string
	// The session or token that the caller was authenticated by, if any.
	token   *fsm.Token
	session *fsm.Session
}

// named returns the actor that a request names: "me" is the caller, so that a program need not know the name of its token.
func (c *caller) named(actor string) string {
	if actor == "me" {
		return c.actor
	}
	return actor
}

// peerKey is the key of the peer in the context of a Unix connection.
type peerKey struct{}

// peer is the process at the other end of a Unix connection.
type peer struct {
	uid uint32
	err error // why the kernel did not tell the uid
}

// connContext stores the process at the other end of a Unix connection. TCP connections have none.
func connContext(ctx context.Context, c net.Conn) context.Context {
	uc, ok := c.(*net.UnixConn)
	if !ok {
		return ctx
	}
	var p peer
	raw, err := uc.SyscallConn()
	if err == nil {
		cerr := raw.Control(func(fd uintptr) {
			var cred *unix.Ucred
			if cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				p.uid = cred.Uid
			}
		})
		if err == nil {
			err = cerr
		}
	}
	p.err = err
	return context.WithValue(ctx, peerKey{}, p)
}

// identify authenticates the caller. On the Unix socket the kernel tells the uid, so no token is needed.
func (s *Shared) identify(r *http.Request) (caller, *wire.Problem) {
	if p, ok := r.Context().Value(peerKey{}).(peer); ok {
		c, refused := identifyPeer(p)
		c.workAddress = r.Header.Get(wire.HeaderFrom)
		return c, refused
	}
	if r.Header.Get("Authorization") == "" {
		if c, err := r.Cookie(sessionCookie); err == nil {
			return s.identifySession(r, c.Value)
		}
	}
	sum, p := bearerHash(r)
	if p != nil {
		return caller{}, p
	}
	if t, ok := s.opts.Backend.View().TokenByHash(sum); ok {
		if t.Expired(s.clock()) {
			return caller{}, Refuse(wire.CodeUnauthorized, "the token %s has expired at %s", t.Name, t.ExpiresAt.Format(time.RFC3339))
		}
		return s.useToken(r, t)
	}
	if !s.opts.Backend.Status().CaughtUp {
		// This node may not have the token yet, so the caller should try again, here or on another node.
		return caller{}, Refuse(wire.CodeNotReady, "this node does not have the fleet's state yet, and does not know the token")
	}
	return caller{}, Refuse(wire.CodeUnauthorized, "the token is not known to the fleet")
}

// bearerHash returns the hash of the token or key that a request has.
func bearerHash(r *http.Request) (sum [sha256.Size]byte, p *wire.Problem) {
	h := r.Header.Get("Authorization")
	if h == "" {
		return sum, Refuse(wire.CodeUnauthorized, "send the header Authorization: Bearer TOKEN, or log in")
	}
	scheme, token, _ := strings.Cut(h, " ")
	token = text.Trim(token)
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return sum, Refuse(wire.CodeUnauthorized, "the Authorization header is not of the form: Bearer TOKEN")
	}
	return sha256.Sum256([]byte(token)), nil
}

// hostOf returns an address without its port.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

func identifyPeer(p peer) (caller, *wire.Problem) {
	if p.err != nil {
		return caller{}, Refuse(wire.CodeForbidden, "the kernel did not tell who calls on the Unix socket")
	}
	if p.uid != 0 && p.uid != uint32(os.Geteuid()) { // Linux uids fit
		return caller{}, Refuse(wire.CodeForbidden, "uid %d may not call on the Unix socket; only root may", p.uid)
	}
	return caller{actor: "unix:" + strconv.FormatUint(uint64(p.uid), 10), scope: ScopeAdmin, from: "local", local: true}, nil
}

// authorize returns the caller of a route as far as it is known, and a problem if the request is refused.
func (s *Shared) authorize(r *http.Request, rt *Route) (caller, *wire.Problem) {
	if rt.keyed != nil {
		return s.identifyKeyed(r, rt.keyed)
	}
	if rt.o.Scope == scopeOpen {
		if changes(r) && rt.add != nil { // a login
			return caller{from: hostOf(r.RemoteAddr)}, sameOrigin(r)
		}
		return caller{from: hostOf(r.RemoteAddr)}, nil
	}
	c, p := s.identify(r)
	if p != nil {
		return c, p
	}
	if c.session != nil && changes(r) {
		if p := sameOrigin(r); p != nil {
			return c, p
		}
	}
	switch {
	case rt.o.Scope == scopeLocal && c.local:
		return c, nil
	case rt.o.Scope == scopeLocal:
		return c, Refuse(wire.CodeForbidden, "only root on the node itself may ask for this, through the Unix socket")
	case !rt.admits(c.scope):
		return c, tooNarrow(&c, "this", rt.admits)
	}
	return c, s.checkSetup(&c, rt)
}

// clock returns the time with which the ends of tokens and sessions are compared. Either the state's time or this node's clock can be slow,
// so the later one counts: nothing may stay valid for too long.
func (s *Shared) clock() time.Time {
	now := s.now()
	if t := s.opts.Backend.View().Time(); t.After(now) {
		return t
	}
	return now
}

// Values of wire.Whoami.Setup: what a user who has logged in must do before anything else.
const (
	setupPassword = "password"
	setupCodes    = "codes"
)

// setupOf returns what the user of a session must do before anything else, "" if nothing.
func setupOf(v *fsm.View, se *fsm.Session) string {
	if se == nil || strings.HasPrefix(se.User, fsm.ForeignUser) {
		return ""
	}
	settings := v.Settings()
	user, ok := v.User(se.User)
	switch {
	case !ok: // the session ends with the user
		return ""
	case user.ChangePassword:
		return setupPassword
	case settings.AdminCodes && user.Scope == fsm.ScopeAdmin && user.Codes.Since.IsZero():
		return setupCodes
	}
	return ""
}

// checkSetup refuses a request if its user must first choose a password or set up one-time codes, and the route is not needed for that.
func (s *Shared) checkSetup(c *caller, rt *Route) *wire.Problem {
	if rt.setup || c.session == nil {
		return nil
	}
	switch setupOf(s.opts.Backend.View(), c.session) {
	case setupPassword:
		return Refuse(wire.CodeSetupRequired, "%s must choose another password first: POST /v1/password, or log in on the web page", c.actor)
	case setupCodes:
		return Refuse(wire.CodeSetupRequired, "admins of this fleet need one-time codes, and %s has none yet: set them up on the web page",
			c.actor)
	}
	return nil
}

// allows reports whether the granted scope covers the needed one.
func allows(granted, needed Scope) bool {
	switch needed {
	case scopeOpen:
		return true
	case scopeAny:
		return slices.Contains(fsm.Scopes(), granted)
	case ScopeMetrics, ScopeViewer:
		return granted == ScopeAdmin || granted == ScopeOperator || granted == ScopeAuditor || granted == ScopeViewer || granted == needed
	case ScopeAuditor:
		return granted == ScopeAdmin || granted == ScopeAuditor
	case ScopeOperator:
		return granted == ScopeAdmin || granted == ScopeOperator
	case ScopeAdmin:
		return granted == ScopeAdmin
	case ScopeBilling: // no route requires it: the table of routes marks those that it may use
	}
	return false // fail closed
}

// admits reports whether callers with this scope may use a route.
func (rt *Route) admits(granted Scope) bool {
	return allows(granted, rt.o.Scope) || (rt.billingInPart || rt.o.Billing) && granted == ScopeBilling
}

// covering returns a function that reports whether a scope covers the needed one. It is an argument for scopesThat.
func covering(needed Scope) func(Scope) bool {
	return func(granted Scope) bool { return allows(granted, needed) }
}

// scopesThat names all scopes that the function accepts, the narrowest first: "viewer", "operator" or "admin".
func scopesThat(may func(Scope) bool) string {
	var names []string
	for _, s := range slices.Backward(fsm.Scopes()) {
		if may(s) {
			names = append(names, strconv.Quote(string(s)))
		}
	}
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// tooNarrow returns the problem for a caller whose scope does not allow something. It names the scopes that do.
func tooNarrow(c *caller, what string, may func(Scope) bool) *wire.Problem {
	return Refuse(wire.CodeForbidden, "%s has scope %q; %s needs %s", c.actor, c.scope, what, scopesThat(may))
}

type callerKey struct{}

// callerOf returns the caller of the request that a handler's context belongs to.
func callerOf(ctx context.Context) *caller { return ctx.Value(callerKey{}).(*caller) }

// withCaller returns the context of a request of a caller.
func withCaller(ctx context.Context, c *caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}
