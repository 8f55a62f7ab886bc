package lists

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/dependency"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/outbound"
	"github.com/palisade/palisade/internal/util/supervise"
)

const (
	checkInterval = time.Second // between two searches for feeds that are due
	loadTimeout   = 5 * time.Minute
	// retryInterval is the time until the next attempt if the source does not answer, or if the list can't take content that was loaded. While
	// the source does not answer, the time doubles, up to the interval of the feed.
	retryInterval = 5 * time.Minute
	// maxRetryAfter is the longest time for which a server's Retry-After is obeyed.
	maxRetryAfter = 7 * 24 * time.Hour
	// maxLoads is the number of feeds that are loaded at the same time. With one, a slow server would delay all other lists. With many, the
	// lists would take too much memory.
	maxLoads = 4
)

// loader loads the feeds of all lists while this node leads. Whatever goes wrong with a feed, its list keeps its content.
type loader struct {
	node   feature.Node
	dir    string // of the files that feeds may name
	net    *outbound.Network
	asked  prometheus.Counter // how often a source was asked
	failed prometheus.Counter // how often a list could not be loaded

	changes *fsm.Watcher // of the state
	servers *serverTracker

	slots chan struct{} // has one element for each load that is running
	loads sync.WaitGroup

	mu       sync.Mutex             // guards the fields below
	feeds    map[string]*feed       // by list; the values are replaced, not changed
	resigned bool                   // this node does not lead any more: feeds are only for the next leader
	busy     map[string]bool        // lists that are being loaded or wait for a slot
	retry    map[string]bool        // lists whose blocks have changed since their last load began, which may admit waiting content
	uses     map[string]fsm.ListUse // as of the last call of start; nil before the first one of a term
}

// feed is what the loader knows of a list's feed.
type feed struct {
	source fsm.ListSource
	due    time.Time // of the next load

	// ask is the earliest time at which the source may be asked again, because providers lock out clients that ask too often. silent counts
	// the attempts since the source's last answer, and retryAfter is the pause that the source has asked for.
	ask        time.Time
	silent     int
	retryAfter time.Duration

	// revision is the revision that the last successful load gave the list. etag and modified identify the content that was read last, so
	// that the server need not send the same again.
	revision       uint64
	etag, modified string
	note           string  // what was left out when the list was last loaded
	waiting        *loaded // content that the list could not take yet; a change of the state may make that possible
	content        *loaded // from which the list was last loaded; nil if another leader did that
	onlyAllows     bool    // how the list was used at the last load, which decides whether anything is left out
	useChanged     bool    // onlyAllows has changed since the last successful load

	peers []server // the addresses to which the last request went, also after redirects

	status Status
	failed bool // the last load failed
}

// loaded is the content of a feed.
type loaded struct {
	set  fsm.PrefixSet
	text *parser // the parser that read it
}

func newLoader(n feature.Node, dir string) *loader {
	to := promauto.With(n.Metrics)
	return &loader{
		asked: to.NewCounter(prometheus.CounterOpts{Name: "palisade_list_loads_total",
			Help: "Times that this node, as the leader, asked the source of a list."}),
		failed: to.NewCounter(prometheus.CounterOpts{Name: "palisade_list_load_failures_total",
			Help: "Times that a list could not be loaded from its source."}),
		node: n, dir: dir, servers: newServerTracker(&n),
		net: &outbound.Network{
			Nodes: n.FleetAddresses, Local: true, Proxy: http.ProxyFromEnvironment, Advice: "use it as the host in the URL",
		},
		slots: make(chan struct{}, maxLoads), feeds: map[string]*feed{}, busy: map[string]bool{}, retry: map[string]bool{},
	}
}

// Run loads feeds until ctx ends.
func (l *loader) Run(ctx context.Context) error {
	l.changes = l.node.Watch(l.node.View().Index())
	l.takeOver(ctx)
	trimmed := time.Now()
	round := func(ctx context.Context) (time.Duration, error) {
		if time.Since(trimmed) >= trimInterval {
			trimmed = time.Now()
			l.trim(ctx, trimmed)
		}
		l.start(ctx, time.Now())
		return reconcile.Idle, nil // each feed has its own retries and status
	}
	err := reconcile.Loop{Node: &l.node, Every: checkInterval, While: hasFeeds, Reconcile: round}.Run(ctx)
	l.loads.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resigned = true
	return err
}

func hasFeeds(view *fsm.View) bool {
	for list := range view.Lists("") {
		if list.Source != (fsm.ListSource{}) {
			return true
		}
	}
	return false
}

// Statuses returns the outcome of the last load of each feed, by list. Only the leader has any.
func (l *loader) Statuses() map[string]Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[string]Status{}
	for name, f := range l.feeds {
		if !l.resigned && !f.status.CheckedAt.IsZero() {
			out[name] = f.status
		}
	}
	return out
}

// Problem returns which feeds could not be loaded the last time, or "".
func (l *loader) Problem() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, first := 0, ""
	for _, name := range slices.Sorted(maps.Keys(l.feeds)) {
		if f := l.feeds[name]; f.failed && !l.resigned {
			if n++; n == 1 {
				first = name + ": " + f.status.Error
			}
		}
	}
	switch n {
	case 0:
		return ""
	case 1:
		return "a list can't be loaded from its source: " + first
	}
	return fmt.Sprintf("%d lists can't be loaded from their sources, for example %s", n, first)
}

// start starts the load of all feeds that are due.
func (l *loader) start(ctx context.Context, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	past, cancel := context.WithCancel(ctx)
	cancel() // so that Next returns the changes until now, without waiting for the next one
	_, events, err := l.changes.Next(past)
	v := l.node.View()
	if l.uses == nil || errors.Is(err, fsm.ErrCompacted) || slices.ContainsFunc(events, mayChangeUse) {
		l.uses = v.UsesOfLists()
	}
	for _, e := range events {
		if e.Type == fsm.EventListRemoved { // a new list with the same name and source is empty, and has to be loaded
			delete(l.feeds, e.List.Name)
		}
		if e.Block != nil && e.Block.List() != "" {
			l.retry[e.Block.List()] = true
		}
	}
	for name, f := range l.feeds {
		if list, _, ok := v.List(name); !ok || list.Source != f.source {
			delete(l.feeds, name)
		}
	}
	for list := range v.Lists("") {
		if list.Source == (fsm.ListSource{}) {
			continue
		}
		f, known := l.feeds[list.Name]
		if !known {
			f = &feed{source: list.Source, due: now}
			l.feeds[list.Name] = f
		}
		due := !f.due.After(now) || l.retry[list.Name] && f.waiting != nil || f.onlyAllows != l.uses[list.Name].OnlyAllows()
		if !l.busy[list.Name] && due {
			delete(l.retry, list.Name)
			l.busy[list.Name] = true
			l.loads.Go(func() {
				defer supervise.Recover(ctx)
				l.load(ctx, list.Name, f, now)
			})
		}
	}
}

// load loads one feed and records the outcome, unless somebody changed the feed meanwhile or ctx has ended.
func (l *loader) load(ctx context.Context, name string, previous *feed, now time.Time) {
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.busy, name)
	}()
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return
	}
	f := *previous
	err := l.update(ctx, name, &f, now)
	if ctx.Err() != nil {
		return
	}
	f.due = f.ask
	f.status, f.failed = Status{CheckedAt: now, Error: f.note}, err != nil
	if f.ask.Equal(previous.ask) { // the source was not asked: only waiting content was tried again
		f.status.CheckedAt = previous.status.CheckedAt
		if previous.failed && previous.waiting == nil { // that was older content, and the source still fails
			f.status, f.failed = previous.status, true
		}
	}
	if err != nil {
		l.failed.Inc()
		if retryAt := now.Add(retryInterval); f.waiting != nil && retryAt.Before(f.ask) {
			f.due = retryAt // without asking the source
		}
		f.status.Error = l.redact(name, f.source, dependency.Explain(l.node.View(), err.Error()))
		if f.status.Error != previous.status.Error {
			l.node.Log.Warn("a list could not be loaded; it stays as it is", "list", name, "err", f.status.Error)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.feeds[name] == previous {
		l.feeds[name] = &f
	}
}

// update brings the list to the content of its feed. It refuses content that looks like a broken file, and content that would extend a
// block beyond the limits of the settings.
func (l *loader) update(ctx context.Context, name string, f *feed, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	list, old, ok := l.node.View().List(name)
	if !ok || list.Source != f.source { // changed while this load waited for a slot
		return nil
	}
	f.followUse(l.node.View().UseOfList(name), now)
	list, old = l.guardStored(ctx, f, list, old)
	if f.waiting == nil || !f.ask.After(now) {
		if f.waiting == nil && (list.Revision != f.revision || f.source.OutsideOnly) {
			f.etag, f.modified = "", "" // the list, or the fleet's addresses, may have changed: load it even if the feed is as it was
		}
		l.asked.Inc()
		p, changed, err := l.fetch(ctx, name, f)
		f.ask = now.Add(f.pause())
		if err != nil {
			return err
		}
		if changed {
			set, _ := p.Set()
			f.waiting = &loaded{set, p}
		}
		if f.waiting == nil {
			return nil
		}
	}
	if err := l.servers.refresh(ctx, now); err != nil {
		return fmt.Errorf("find the servers that this node needs: %w", err)
	}
	needed := append(l.servers.ofFleet(ctx), f.peers...)
	view := l.node.View()
	f.followUse(view.UseOfList(name), now) // it may have changed during the request
	set, note, err := feedContent(view, list, f, needed)
	if err != nil {
		return err
	}
	revision, err := l.replace(ctx, list, old, set)
	if err != nil {
		return err
	}
	f.revision, f.note = revision, l.redact(name, f.source, note)
	f.content, f.waiting, f.useChanged = f.waiting, nil, false
	return nil
}

// followUse has the list loaded again if it has begun or ceased to only allow. The source is asked early only if this node lacks the
// content.
func (f *feed) followUse(use fsm.ListUse, now time.Time) {
	if use.OnlyAllows() == f.onlyAllows {
		return
	}
	f.onlyAllows, f.useChanged, f.waiting = use.OnlyAllows(), true, cmp.Or(f.waiting, f.content)
	if f.waiting == nil {
		f.ask, f.etag, f.modified = now, "", ""
	}
}

// guardStored runs leaveOut on the content that a list has, if that may date from a time when the list only allowed. The source may be
// down, or its content may be refused. It returns the list as it is afterwards.
func (l *loader) guardStored(ctx context.Context, f *feed, list *fsm.List, old fsm.PrefixSet) (*fsm.List, fsm.PrefixSet) {
	if f.onlyAllows || f.content != nil && !f.useChanged || list.Origin != list.Source.URL {
		return list, old
	}
	set, _ := leaveOut(l.node.View(), list, old, l.servers.ofFleet(ctx))
	if _, err := l.replace(ctx, list, old, set); err != nil {
		l.node.Log.Warn("a list still has addresses that must not be dropped", "list", list.Name, "err", err)
	}
	if stored, content, ok := l.node.View().List(list.Name); ok && stored.Source == list.Source {
		return stored, content
	}
	return list, old
}

// pause returns for how long the source is not asked again after an attempt.
func (f *feed) pause() time.Duration {
	if f.silent > 0 {
		return loop.Doubled(retryInterval, f.silent-1, f.source.Interval)
	}
	return max(f.source.Interval, f.retryAfter)
}
