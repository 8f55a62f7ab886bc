package api

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
	"github.com/go-chi/chi/v5"

	"github.com/palisade/palisade/httpapi/wire"
)

// jsonContext ignores the header Accept, because all answers are JSON. Otherwise a caller that also accepts problems would get every answer
// with the media type of a problem.
type jsonContext struct{ humaContext }

type humaContext = huma.Context // embedded under another name: the interface has a method Context

func newContext(op *huma.Operation, w http.ResponseWriter, r *http.Request) huma.Context {
	return jsonContext{humachi.NewContext(op, r, w)}
}

// Header implements huma.Context.
func (c jsonContext) Header(name string) string {
	if name == "Accept" {
		return ""
	}
	return c.humaContext.Header(name)
}

// Unwrap lets humachi reach the request and the response.
func (c jsonContext) Unwrap() huma.Context { return c.humaContext }

// recorder records the status of an answer.
type recorder struct {
	http.ResponseWriter
	status int
	// beforeResponse, if set, is called once, before anything is sent.
	beforeResponse func(status int)
}

// begin notes the status, unless the response has begun.
func (r *recorder) begin(status int) {
	if r.status != 0 {
		return
	}
	r.status = status
	if r.beforeResponse != nil {
		r.beforeResponse(status)
	}
}

func (r *recorder) WriteHeader(status int) {
	r.begin(status)
	r.ResponseWriter.WriteHeader(status)
}

func (r *recorder) Write(b []byte) (int, error) {
	r.begin(http.StatusOK)
	return r.ResponseWriter.Write(b)
}

// Unwrap lets http.ResponseController reach the connection.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// authorized returns a handler that only accepts authorized callers, counts requests, and answers after a panic.
func (s *Shared) authorized(rt *Route, rm *routeMetrics, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		rec := &recorder{ResponseWriter: w}
		defer s.finish(rec, r, rm, start)
		h := rec.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		c, p := s.Auth.authorize(r, rt)
		if p != nil {
			if p.Code != wire.CodeUnauthorized || r.Header.Get("Authorization") != "" { // before a login, the web page asks without a token
				s.Denials.Note(Denial{c.Actor, HostOf(r.RemoteAddr), r.Method, rm.route, p.Code})
			}
			if p.Code == wire.CodeUnauthorized {
				h.Set("WWW-Authenticate", `Bearer realm="palisade"`)
			}
			if p.Code == wire.CodeTooManyLogins {
				h.Set("Retry-After", RetryAfter(SourceLimit().Every))
			}
			writeProblem(rec, p)
			return
		}
		if e := r.Header.Get("Content-Encoding"); e != "" && e != "identity" {
			// A small compressed body could expand beyond every limit.
			writeProblem(rec, Refuse(wire.CodeMediaType, "Content-Encoding %q is not supported; send the body as it is", Echo(e)))
			return
		}
		if !utf8.ValidString(r.URL.Path) {
			// Parameters of the path go into commands, which can only have valid text.
			writeProblem(rec, RefuseField("path", nil, "the path is not valid UTF-8"))
			return
		}
		if rt.o.Scope != ScopeOpen { // identity providers send parameters of their own
			if p := checkQuery(r.URL.RawQuery, rt.mayLack); p != nil {
				writeProblem(rec, p)
				return
			}
		}
		ctx := context.WithValue(WithCaller(WithWarnings(r.Context(), h), &c), fleetKey{}, s.Fleet())
		next(rec, s.audited(ctx, rt, rec, r))
		rec.begin(http.StatusOK) // if the handler has written nothing
	}
}

func (s *Shared) finish(rec *recorder, r *http.Request, rm *routeMetrics, start time.Time) {
	v := recover()
	cause, _ := v.(error)
	if v != nil && !errors.Is(cause, http.ErrAbortHandler) {
		s.Log.Error("request panicked", "method", r.Method, "route", rm.route, "panic", v, "stack", string(debug.Stack()))
		if rec.status == 0 {
			writeProblem(rec, Refuse(wire.CodeInternal, "the request could not be answered"))
			v = nil
		}
	}
	rm.observe(cmp.Or(rec.status, http.StatusOK), time.Since(start))
	if v != nil {
		// The connection is cut off, so that the caller does not think that the answer is complete.
		panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's own way to cut it, and it recovers
	}
}

// plain wraps handlers of requests for which there is no route. They reveal nothing, so anyone may call them.
func (s *Shared) plain(next http.HandlerFunc) http.HandlerFunc {
	return s.authorized(&Route{o: Operation{Scope: ScopeOpen}}, s.Metrics.route("none", "any", true), next)
}

func (s *Shared) notFound(w http.ResponseWriter, r *http.Request) {
	writeProblem(w, Refuse(wire.CodeNotFound, "there is no %s; /openapi.json lists what there is", Echo(r.URL.Path)))
}

func methodNotAllowed(mux *chi.Mux) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		path := cmp.Or(r.URL.RawPath, r.URL.Path)
		var allowed []string
		for _, m := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
			if mux.Match(chi.NewRouteContext(), m, path) {
				allowed = append(allowed, m)
			}
		}
		list := strings.Join(allowed, ", ")
		w.Header().Set("Allow", list)
		writeProblem(w, Refuse(wire.CodeMethod, "%s is not allowed here; allowed: %s", Echo(r.Method), list))
	}
}

// serveUI answers requests for which there is no route: with the web UI if there is one, else with a problem. The UI consists of static
// files without secrets, so it needs no login. It sets its own headers for caching and content security. Paths under /v1 always get a
// problem, so that a client with a wrong path notices.
func (s *Shared) serveUI(w http.ResponseWriter, r *http.Request) {
	read := r.Method == http.MethodGet || r.Method == http.MethodHead
	if s.Opts.UI == nil || !read || r.URL.Path == "/v1" || strings.HasPrefix(r.URL.Path, "/v1/") {
		s.notFound(w, r)
		return
	}
	s.Opts.UI.ServeHTTP(w, r)
}

// NotReady returns a handler that answers every request with a problem, for a node that can't serve the API yet.
func NotReady(why string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(w, Refuse(wire.CodeNotReady, "%s", why))
	})
}

// viaProxies gives requests that come through a trusted proxy the address of their sender. Each proxy appends the address of its caller to
// X-Forwarded-For, and the sender may have written anything before that. So the sender is the last address that is not a trusted proxy.
func viaProxies(trusted []netip.Prefix, next http.Handler) http.Handler {
	if len(trusted) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, err := netip.ParseAddr(HostOf(r.RemoteAddr))
		if err != nil || !within(trusted, from) {
			next.ServeHTTP(w, r)
			return
		}
		hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
		for i := len(hops) - 1; i >= 0 && within(trusted, from); i-- {
			hop, err := netip.ParseAddr(HostOf(strings.TrimSpace(hops[i]))) // some proxies add the port
			if err != nil {
				break
			}
			from = hop.Unmap()
		}
		forwarded := r.WithContext(r.Context()) // a copy: net/http looks at its own request after the answer
		forwarded.RemoteAddr = netip.AddrPortFrom(from, 0).String()
		next.ServeHTTP(w, forwarded)
	})
}

// within reports whether an address is in one of the networks.
func within(networks []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(a) })
}

// maxUnread limits how much of an unwanted body is read after the answer.
const maxUnread = 8 << 20

// drain makes sure that callers get an answer that was sent before they had sent the whole body. net/http reads 256 KiB of the rest and
// closes the connection. Then the kernel answers the next segment with a reset, which many clients report instead of the answer. So the
// answer is sent at once, and more of the body is read until the connection's read deadline. HTTP/2 does not need this: it resets only the
// stream, after the answer.
func drain(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 1 || r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r)
			return
		}
		b := &unread{Reader: r.Body}
		// A copy: net/http looks at the body of its own request after the answer.
		wrapped := r.WithContext(r.Context())
		wrapped.Body = b
		next.ServeHTTP(w, wrapped)
		if b.ended || !b.begun && r.Header.Get("Expect") != "" { // a caller that waits for "100 Continue" sends no body
			return
		}
		response := http.NewResponseController(w)
		if r.ContentLength < 0 {
			// Since Go 1.27, sending the response's header closes a chunked request body, unless the connection is in full-duplex mode.
			// In that mode, the handler has to close the body itself.
			_ = response.EnableFullDuplex() // HTTP/1 always supports it
			defer r.Body.Close()
		}
		if response.Flush() == nil {
			_, _ = io.CopyN(io.Discard, r.Body, maxUnread) // an error means that the caller went away, which does no harm
		}
	})
}

// unread is a body that knows whether it was read to its end. Close does not close it: the server does.
type unread struct {
	io.Reader
	begun, ended bool
}

func (b *unread) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.begun, b.ended = true, b.ended || err != nil
	return n, err
}

func (b *unread) Close() error { return nil }
