// Package api has what all resources of the HTTP API share: callers and their rights, requests, problems and hidden fields.
package api

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/login"
)

// MaxBodyBytes limits the body of a request, unless its route has a limit of its own.
const MaxBodyBytes = 1 << 20

// BulkReadTimeout is how long the whole body of a bulk request or a sync may take to arrive.
const BulkReadTimeout = time.Minute

// Shared is what all resources have of their server. It is safe for concurrent use.
type Shared struct {
	Opts    Options
	Log     *slog.Logger
	Now     func() time.Time
	Tracker *receipts.Tracker
	Metrics *metrics
	// Preview answers a dry run: it returns what an op would do, as an error. The resource of blocks sets it.
	Preview func(ctx context.Context, op fsm.Op, force bool, fields Fields) error

	Streams atomic.Int64 // open event streams
	// Closing is closed when the server ends. Then streams end, and requests no longer wait.
	Closing    chan struct{}
	once       sync.Once
	Background sync.WaitGroup // calls to members that outlive the request that made them

	router
	authentication
}

// router has the routes of a server.
type router struct {
	mux     *chi.Mux
	Routes  []Route                // without those of features
	openapi func() ([]byte, error) // see document
	Times   TimeFields
}

// authentication has what a server remembers of its callers.
type authentication struct {
	Denials      *denials
	uses         uses
	tokenUses    tokenUses
	addressTries addressTries
	callers      []*keyed       // of features
	wrongKeys    *login.Limiter // counts the wrong keys that such callers have sent
}

// NewShared returns the shared part of a server, which has no routes yet.
func NewShared(o Options) *Shared {
	o.setDefaults()
	s := &Shared{Opts: o, Log: o.Logger, Now: o.Now, Closing: make(chan struct{})}
	s.Metrics, s.Denials, s.wrongKeys = newMetrics(o.Registry, s), newDenials(), login.NewLimiter(o.Now)
	s.Tracker = receipts.NewTracker(receipts.Options{
		Backend: o.Backend, Now: o.Now, AskTimeout: o.AskTimeout, Closing: s.Closing, Background: &s.Background,
	})
	return s
}

// Shut ends streams and waiting requests.
func (s *Shared) Shut() { s.once.Do(func() { close(s.Closing) }) }
