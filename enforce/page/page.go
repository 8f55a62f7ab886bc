// Package page answers visitors of redirected targets with a page that says that the target is suspended, or with the answer of another
// HTTP server. The kernel redirects their connections to this package's server.
package page

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"errors"
	"html/template"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// Redirect is what a visitor of a redirected address gets.
type Redirect struct {
	// To is the HTTP server that answers. Without one, and while it does not answer, visitors get the page.
	To netip.AddrPort
	// The content of the page. Text is plain text with line breaks. Link is an http or https URL, or empty.
	Title, Text, Link string
	// Language is the tag of the content's language; English if it is empty.
	Language string
}

// Options of a Server.
type Options struct {
	// Lookup returns the block of the address that a visitor called, and false if that address is not redirected any more. It is called for
	// every request, concurrently.
	Lookup func(wanted netip.Addr) (Redirect, bool)
	Logger *slog.Logger

	// For these, 0 stands for the default.
	MaxPerGuest int           // connections at the same time from one visitor (IPv6: a /64); default 32
	Timeout     time.Duration // for the whole of one request and its answer; default 30 s

	// wanted replaces originalDestination in tests.
	wanted func(net.Conn) (netip.AddrPort, error)
}

const (
	maxConns       = 1024    // at the same time
	maxBodyBytes   = 1 << 20 // of a request that goes on to another server
	headerTimeout  = 5 * time.Second
	maxHeaderBytes = 16 << 10
	retryAfter     = "600" // seconds
)

// Server answers visitors. It keeps no connection open after an answer.
type Server struct {
	opts  Options
	http  *http.Server
	proxy http.Handler

	complaints complaints
	slots      *slots
}

// New returns a server that does not listen yet.
func New(o Options) (*Server, error) {
	if o.Lookup == nil {
		return nil, errors.New("page: Options.Lookup is missing")
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.wanted == nil {
		o.wanted = originalDestination
	}
	o.MaxPerGuest = cmp.Or(o.MaxPerGuest, 32)
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	s := &Server{opts: o, slots: newSlots(maxConns, o.MaxPerGuest)}
	s.proxy = s.newProxy()
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: min(headerTimeout, o.Timeout), ReadTimeout: o.Timeout, WriteTimeout: o.Timeout,
		MaxHeaderBytes: maxHeaderBytes,
		// Clients that do not speak HTTP are not worth a warning.
		ErrorLog:    slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, wantedKey{}, c) },
	}
	// Each request needs a new connection, because the block may have changed by then, and idle connections cost memory.
	s.http.SetKeepAlivesEnabled(false)
	return s, nil
}

// Serve answers on the listeners until ctx ends or one fails; it closes them. It may be called once.
func (s *Server) Serve(ctx context.Context, listeners ...net.Listener) error {
	var wg sync.WaitGroup
	failed := make(chan error, len(listeners))
	for _, l := range listeners {
		wg.Go(func() { failed <- s.http.Serve(&listener{Listener: l, server: s}) })
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	// Visitors need no graceful shutdown.
	err = errors.Join(err, s.http.Close())
	wg.Wait()
	return err
}

type wantedKey struct{}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c, ok := r.Context().Value(wantedKey{}).(*conn)
	var redirect Redirect
	if ok {
		redirect, ok = s.opts.Lookup(c.wanted.Addr())
	}
	if !ok {
		// The block was lifted a moment ago: the next connection goes to the real server.
		panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's own way to close without an answer
	}
	if redirect.To.IsValid() && s.forward(w, r, redirect) {
		return
	}
	redirect.ServeHTTP(w, r)
}

//go:embed page.html
var source string

//go:embed page.css
var style string

//nolint:gochecknoglobals // it is parsed once, and never changes
var document = sync.OnceValue(func() *template.Template { return template.Must(template.New("page").Parse(source)) })

// ServeHTTP answers any request with the page.
func (redirect Redirect) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var b strings.Builder
	if document().Execute(&b, map[string]any{"Redirect": redirect, "Style": template.CSS(style)}) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Retry-After", retryAfter)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Robots-Tag", "noindex")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Content-Security-Policy", stylePolicy())
	w.WriteHeader(http.StatusServiceUnavailable)
	if r.Method != http.MethodHead {
		_, _ = w.Write([]byte(b.String())) // a visitor that is gone needs no answer
	}
}

// stylePolicy allows nothing but the page's own style.
func stylePolicy() string {
	sum := sha256.Sum256([]byte(style))
	return "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) +
		"'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
}
