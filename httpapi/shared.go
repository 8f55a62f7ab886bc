package httpapi

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/login"
)

// maxBodyBytes limits the body of a request, unless its route has a limit of its own.
const maxBodyBytes = 1 << 20

// bulkReadTimeout is how long the whole body of a bulk request or a sync may take to arrive.
const bulkReadTimeout = time.Minute

// Shared is what all resources have of their server. It is safe for concurrent use.
type Shared struct {
	opts    Options
	log     *slog.Logger
	now     func() time.Time
	began   time.Time
	metrics *metrics
	// preview answers a dry run: it returns what an op would do, as an error. The resource of blocks sets it.
	preview func(ctx context.Context, op fsm.Op, force bool, fields sent) error

	streams atomic.Int64 // open event streams
	// closing is closed when the server ends. Then streams end, and requests no longer wait.
	closing    chan struct{}
	once       sync.Once
	background sync.WaitGroup // calls to members that outlive the request that made them

	router
	authentication
	memory memory
	lifts  lateLifts
}

// router has the routes of a server.
type router struct {
	mux     *chi.Mux
	routes  []Route                // without those of features
	openapi func() ([]byte, error) // see document
	times   timeFields
}

// authentication has what a server remembers of its callers.
type authentication struct {
	denials      *denials
	uses         uses
	tokenUses    tokenUses
	addressTries addressTries
	callers      []*keyed       // of features
	wrongKeys    *login.Limiter // counts the wrong keys that such callers have sent
}

// newShared returns the shared part of a server, which has no routes yet.
func newShared(o Options) *Shared {
	o.setDefaults()
	s := &Shared{opts: o, log: o.Logger, now: o.Now, began: o.Now(), closing: make(chan struct{})}
	s.metrics, s.denials, s.wrongKeys = newMetrics(o.Registry, s), newDenials(), login.NewLimiter(o.Now)
	return s
}

// shut ends streams and waiting requests.
func (s *Shared) shut() { s.once.Do(func() { close(s.closing) }) }
