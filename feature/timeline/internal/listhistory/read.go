package listhistory

import (
	"context"
	"crypto/sha256"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Limits of one question. Beyond them, the history is TooMany.
const (
	maxAddresses = 4096    // prefixes that are looked up in the files
	maxEntries   = 4096    // that overlap them at one time
	maxWeight    = 100_000 // spans and their entries in the history of one list
)

// Question asks what some lists had of some addresses.
type Question struct {
	Lists     []string  `json:"lists"`
	Addresses Addresses `json:"addresses"`
	Since     time.Time `json:"since"`
}

// Read returns the history of each list, by name. The present content counts as known until now, unless now is zero or the node may lag:
// then until the state's time. Files that can't be read only leave gaps.
func (j *Journal) Read(ctx context.Context, q Question, now time.Time) map[string]*History {
	histories := map[string]*History{}
	view, byList, deleted := j.snapshot(ctx)
	if j.node.Doubt() != "" {
		now = time.Time{}
	}
	r := reader{Journal: j, view: view, asked: NewAddresses(q.Addresses)}
	r.key = cacheKey{addresses: hashOf(r.asked)}
	if fleet, formed := view.Fleet(); formed {
		r.key.timeResets = len(fleet.TimeResets)
	}
	for _, list := range q.Lists {
		h := bounded{History: History{TooMany: true}}
		if len(r.asked) <= maxAddresses {
			h = r.recorded(ctx, byList[list], q.Since)
		}
		present, content := versionIn(view, list)
		if v, known := deleted[list]; known {
			present = v
		}
		isReplaying := !j.caughtUp() && len(h.Spans) > 0 && view.Time().Before(h.Spans[len(h.Spans)-1].Until)
		if !isReplaying {
			since := view.CorrectedTime(present.Revision, present.Since)
			h.append(Span{From: since, Until: later(view.Time(), now), Entries: r.asked.entriesIn(content)})
		}
		h.Spans = slices.DeleteFunc(h.Spans, func(s Span) bool { return s.Until.Before(q.Since) })
		histories[list] = &h.History
	}
	return histories
}

// snapshot returns a state with the segments that lead to it, and the lists that are known to be deleted.
func (j *Journal) snapshot(ctx context.Context) (view *fsm.View, byList map[string][]segment, deleted map[string]version) {
	j.mu.Lock()
	defer j.mu.Unlock()
	view = j.advanceLocked(ctx, false)
	byList, _ = j.segments() // advanceLocked has logged the error
	deleted = map[string]version{}
	for list, t := range j.tails {
		if t.current && t.Hash == "" {
			deleted[list] = t.version
		}
	}
	return view, byList, deleted
}

// bounded is a history that drops its oldest spans to stay within the limits.
type bounded struct {
	History
	weight int
}

func (b *bounded) append(s Span) {
	if len(s.Entries) > maxEntries {
		*b = bounded{History: History{TooMany: true}}
		return
	}
	before := len(b.Spans)
	b.add(s)
	if len(b.Spans) > before {
		b.weight += 1 + len(s.Entries)
	}
	for ; b.weight > maxWeight && len(b.Spans) > 1; b.Spans = b.Spans[1:] {
		b.weight -= 1 + len(b.Spans[0].Entries)
		b.Spans[0], b.TooMany = Span{}, true
	}
}

// extend lets the last span last until a time.
func (b *bounded) extend(until time.Time) {
	if n := len(b.Spans); n > 0 {
		b.Spans[n-1].Until = later(b.Spans[n-1].Until, until)
	}
}

// excerpt is what one segment says about the asked addresses.
type excerpt struct {
	bounded
	first, last   uint64    // numbers of the records that were read
	previousUntil time.Time // of the first record
}

type reader struct {
	*Journal
	view  *fsm.View
	asked Addresses
	key   cacheKey
}

// recorded joins the excerpts of those segments that can say something about the time after since.
func (r *reader) recorded(ctx context.Context, segments []segment, since time.Time) (h bounded) {
	for len(segments) > 1 && !segments[1].begin.After(r.view.Time()) && segments[1].begin.Before(since) {
		segments = segments[1:]
	}
	var last uint64
	for _, s := range segments {
		e := r.excerpt(ctx, s)
		if e.TooMany {
			h = bounded{History: History{TooMany: true}}
		}
		if e.first == last+1 {
			h.extend(e.previousUntil)
		}
		for _, span := range e.Spans {
			h.append(span)
		}
		last = e.last
	}
	return h
}

func (r *reader) excerpt(ctx context.Context, s segment) *excerpt {
	key := r.key
	key.file, key.size = s.file, s.size
	if e := r.cache.get(key); e != nil {
		return e
	}
	e := &excerpt{}
	var entries []netip.Prefix
	err := readRecords(r.path(s.file), s.size, func(rec *record) bool {
		if rec.Seen.Fleet != "" && rec.Seen.Fleet != positionOf(r.view).Fleet {
			return false
		}
		previousUntil := r.view.CorrectedTime(rec.Revision, rec.PreviousUntil)
		if e.first == 0 {
			e.first, e.previousUntil = rec.Number, previousUntil
		}
		e.last = rec.Number
		e.extend(previousUntil)
		if removed, added := rec.removed.overlapping(r.asked), rec.added.overlapping(r.asked); len(removed)+len(added) > 0 {
			entries = append(slices.DeleteFunc(slices.Clone(entries), Addresses(removed).Overlap), added...)
			slices.SortFunc(entries, netip.Prefix.Compare)
		}
		e.append(Span{
			From: r.view.CorrectedTime(rec.Revision, rec.Since), Until: r.view.CorrectedTime(rec.Seen.Index, rec.Seen.Time),
			Entries: entries, Actor: rec.Actor,
		})
		return len(entries) <= maxEntries && ctx.Err() == nil
	})
	if err == nil && ctx.Err() == nil {
		r.cache.put(key, e)
	}
	return e
}

// cache keeps excerpts, because a page asks again after every change of the state, and for every further page.
type cache struct {
	mu       sync.Mutex
	excerpts map[cacheKey]*excerpt
	weight   int
}

type cacheKey struct {
	file       string
	size       int64
	addresses  [sha256.Size]byte
	timeResets int
}

func hashOf(addresses Addresses) [sha256.Size]byte {
	var all packed
	for _, p := range addresses {
		all.add(p)
	}
	v4 := sha256.Sum256(all.v4)
	return sha256.Sum256(append(v4[:], all.v6...))
}

func (c *cache) get(key cacheKey) *excerpt {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.excerpts[key]
}

func (c *cache) put(key cacheKey, e *excerpt) {
	const keyWeight = 8
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.excerpts == nil || c.weight+e.weight > maxWeight/2 {
		c.excerpts, c.weight = map[cacheKey]*excerpt{}, 0
	}
	c.excerpts[key] = e
	c.weight += keyWeight + e.weight
}
