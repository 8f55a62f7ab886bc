package lookup

import (
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
)

const (
	listingAge  = 10 * time.Second // how long the pages of a listing share a selection
	maxListings = 8                // of one route; a selection can take several megabytes
)

// Listing identifies the requests for the pages of one list.
type Listing struct {
	query   any
	actor   string
	scope   fsm.Scope
	session bool
	index   uint64 // of the state, if the request must see every write
}

// NewListing returns the listing of a request. query has its filters and order, but not its cursor, and must be comparable.
func NewListing(caller *api.Caller, v *fsm.View, read api.ReadInput, query any) Listing {
	l := Listing{query: query, actor: caller.Actor, scope: caller.Scope, session: caller.Session != nil}
	if read.Consistency == "strong" {
		l.index = v.Index()
	}
	return l
}

// Listings lets the later pages of a list share work that reads all its items, such as sorting or counting them. Doing that for each page
// takes quadratic time. The zero value is ready, and safe for concurrent use.
type Listings[T any] struct {
	mu         sync.Mutex
	selections map[Listing]func() T
}

// Get returns the result of compute, which callers must not change. A first page, whose cursor is "", always computes it anew, and so does
// the page after it. Further pages reuse that result, even if the state has changed, for a few seconds.
func (l *Listings[T]) Get(listing Listing, cursor string, compute func() T) T {
	if cursor == "" {
		l.forget(listing)
		return compute()
	}
	return l.shared(listing, compute)()
}

func (l *Listings[T]) shared(listing Listing, compute func() T) func() T {
	l.mu.Lock()
	defer l.mu.Unlock()
	if selection, ok := l.selections[listing]; ok {
		return selection
	}
	if l.selections == nil || len(l.selections) == maxListings {
		l.selections = map[Listing]func() T{}
	}
	l.selections[listing] = sync.OnceValue(compute)
	time.AfterFunc(listingAge, func() { l.forget(listing) })
	return l.selections[listing]
}

func (l *Listings[T]) forget(listing Listing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.selections, listing)
}
