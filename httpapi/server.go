// Package httpapi serves the /v1 API of a node. Writes are proposed to the fleet, reads are answered from the state of this node, and
// changes are streamed. On the Unix socket root has the scope admin. Callers over TCP need a token or a session. The package accesses the
// node only through Backend.
package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/go-chi/chi/v5"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/palisade/palisade/httpapi/login"
)

const (
	maxBodyBytes         = 1 << 20
	maxHeaderBytes       = 16 << 10
	maxConcurrentStreams = 128              // simultaneous requests of one HTTP/2 connection
	writeTimeout         = 30 * time.Second // of an answer, without the time it waits for receipts
)

// Server answers the /v1 API. It is safe for concurrent use.
type Server struct {
	opts    Options
	log     *slog.Logger
	now     func() time.Time
	began   time.Time
	mux     *chi.Mux
	openapi func() ([]byte, error) // see document
	metrics *metrics
	scrape  http.Handler
	memory  memory

	passwords    *login.Passwords
	limiter      *login.Limiter
	refusals     *refusals
	denials      *denials
	uses         uses
	tokenUses    tokenUses
	addressTries addressTries
	index        vmIndex
	statuses     fleetStatus
	overviews    fleetOverview
	lifts        lateLifts

	callers   []*keyed       // of features
	wrongKeys *login.Limiter // counts the wrong keys that such callers have sent

	streams atomic.Int64
	conns   *conns
	// closing is closed when Serve's context ends. Then streams end, and requests no longer wait.
	closing chan struct{}
	times   timeFields
	// bundling holds one token while a debug bundle is made.
	bundling chan struct{}
	once     sync.Once
	asks     sync.WaitGroup // calls to members that outlive the request that made them
}

// New returns a server that is not running yet, or an error if an option is invalid. It panics if the registry in the options already has
// this server's metrics.
func New(o Options) (*Server, error) {
	if o.Backend == nil {
		return nil, errors.New("httpapi: Options.Backend is missing")
	}
	o.setDefaults()
	s := &Server{opts: o, log: o.Logger, now: o.Now, began: o.Now(), conns: newConns(o.MaxConns, o.MaxConnsPerSource),
		closing: make(chan struct{}), bundling: make(chan struct{}, 1)}
	s.metrics = newMetrics(o.Registry, s)
	s.passwords, s.limiter, s.refusals, s.denials = login.NewPasswords(), login.NewLimiter(o.Now), newRefusals(), newDenials()
	s.wrongKeys = login.NewLimiter(o.Now)
	s.index.feed, s.index.now = o.Backend.Watch, o.Backend.View
	s.scrape = promhttp.HandlerFor(o.Registry, promhttp.HandlerOpts{})
	s.mux = chi.NewMux()
	s.mux.NotFound(s.plain(s.serveUI))
	s.mux.MethodNotAllowed(s.plain(methodNotAllowed(s.mux)))
	compress, err := newCompression()
	if err != nil {
		return nil, fmt.Errorf("httpapi: %w", err)
	}
	api := huma.NewAPI(s.humaConfig(), &adapter{s, compress})
	for _, rt := range routes() {
		rt.register(s, api)
	}
	for _, rt := range o.Routes {
		rt.register(s, api)
	}
	for _, c := range o.Callers {
		k, routes, err := s.newKeyed(c)
		if err != nil {
			return nil, err
		}
		s.callers = append(s.callers, k)
		for _, rt := range routes {
			rt.register(s, api)
		}
	}
	describeDetails(api.OpenAPI().Components.Schemas, o.VMDetails)
	s.times = timeFieldsOf(api.OpenAPI().Components.Schemas)
	s.openapi = document(api.OpenAPI())
	return s, nil
}

// Handler returns the API as a handler. Requests that do not come through Serve need a token.
func (s *Server) Handler() http.Handler { return s.handler(s.mux) }

func (s *Server) handler(mux *chi.Mux) http.Handler { return viaProxies(s.opts.Proxies, drain(mux)) }

// Serve answers on all listeners until ctx ends, then refuses new requests, ends event streams, gives requests in flight ShutdownTimeout,
// and returns nil. It owns the listeners, also those of Options.Callers, and closes them. Callers on the Unix listener, which may be nil,
// are known by their uid; all others need a token. It returns early, with an error, if a listener fails. Call it only once.
func (s *Server) Serve(ctx context.Context, tcp []net.Listener, unixSocket net.Listener) error {
	base, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	srv := s.httpServer(base, s.mux, s.conns)
	servers, serve := []*http.Server{srv}, map[net.Listener]*http.Server{}
	for _, ln := range tcp {
		serve[ln] = srv
	}
	if unixSocket != nil {
		serve[unixSocket] = srv
	}
	for _, k := range s.callers {
		if k.Listener != nil { // with its own limit of connections, so that these callers can't lock out the fleet's users
			own := s.httpServer(base, k.mux, newConns(s.opts.MaxConns, s.opts.MaxConnsPerSource))
			servers, serve[k.Listener] = append(servers, own), own
		}
	}
	failed := make(chan error, len(serve))
	var wg sync.WaitGroup
	wg.Go(func() { s.tellRefusals(base) })
	wg.Go(func() { s.logDenials(base) })
	for ln, srv := range serve {
		wg.Go(func() { failed <- srv.Serve(ln) })
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
		err = fmt.Errorf("httpapi: %w", err)
	}
	s.shut()
	grace, stop := context.WithTimeout(base, s.opts.ShutdownTimeout)
	defer stop()
	cut := make([]error, len(servers))
	var ending sync.WaitGroup
	for i, srv := range servers {
		ending.Go(func() { cut[i] = srv.Shutdown(grace) })
	}
	ending.Wait()
	if serr := errors.Join(cut...); serr != nil {
		s.log.Warn("requests were cut off at shutdown", "error", serr)
		cancel()
		for _, srv := range servers {
			if cerr := srv.Close(); cerr != nil && !errors.Is(cerr, net.ErrClosed) {
				err = errors.Join(err, cerr)
			}
		}
	}
	cancel()
	wg.Wait()
	s.asks.Wait()
	return err
}

func (s *Server) httpServer(base context.Context, mux *chi.Mux, cs *conns) *http.Server {
	return &http.Server{
		Handler:           s.handler(mux),
		ReadHeaderTimeout: s.opts.ReadHeaderTimeout,
		ReadTimeout:       s.opts.ReadTimeout,
		WriteTimeout:      writeTimeout + maxWait,
		IdleTimeout:       s.opts.IdleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: maxConcurrentStreams},
		BaseContext:       func(net.Listener) context.Context { return base },
		ConnContext:       connContext,
		ConnState:         s.countConns(cs),
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// shut ends streams and waiting requests.
func (s *Server) shut() { s.once.Do(func() { close(s.closing) }) }
