package state

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/supervise"
)

// Cache keeps the catalog of this node up to date.
type Cache struct {
	node feature.Node
	at   Endpoints
	cur  atomic.Pointer[Catalog]
	seen atomic.Uint64 // log index at which cur matches the state; cur may match at later ones, too

	standby atomic.Pointer[catalogOfView] // see withoutRun

	subscribers []chan struct{}
	wasInUse    bool // only Run uses it
}

// NewCache returns a cache that Run keeps up to date.
func NewCache(n feature.Node, at Endpoints) *Cache {
	return &Cache{node: n, at: at}
}

// Subscribe returns a trigger for a loop. It fires once Now has a new catalog, but never in a fleet that does not use apps. Subscribe must
// be called before Run.
func (k *Cache) Subscribe() chan struct{} {
	wake := make(chan struct{}, 1)
	k.subscribers = append(k.subscribers, wake)
	return wake
}

// Now returns the present catalog.
func (k *Cache) Now() *Catalog {
	if k.node.Scope.Off() != "" {
		return k.withoutRun()
	}
	if k.cur.Load() == nil { // Run has not begun
		k.cur.CompareAndSwap(nil, k.read(k.node.View()))
	}
	return k.cur.Load()
}

// catalogOfView is a catalog with the state from which it was read.
type catalogOfView struct {
	view    *fsm.View
	catalog *Catalog
}

// withoutRun returns the current catalog while the feature's loops are off. Backups and the pages of accounts still need it.
func (k *Cache) withoutRun() *Catalog {
	view, last := k.node.View(), k.standby.Load()
	if last == nil || last.view != view {
		last = &catalogOfView{view, k.read(view)}
		k.standby.Store(last)
	}
	return last.catalog
}

// Index returns a log index at which the catalog matches the state.
func (k *Cache) Index() uint64 { return k.seen.Load() }

func (k *Cache) read(v *fsm.View) *Catalog {
	c := ReadAll(v)
	c.ReadNodes(v, k.at)
	return c
}

func (k *Cache) set(v *fsm.View) {
	old := k.cur.Swap(k.read(v))
	if old != nil {
		close(old.Next)
	}
	inUse := InUse(v)
	if inUse || k.wasInUse {
		for _, wake := range k.subscribers {
			loop.Wake(wake)
		}
	}
	k.wasInUse = inUse
}

// Run follows the replicated state. It consumes every event, because Index must advance even if the catalog stays the same.
func (k *Cache) Run(ctx context.Context) error {
	v := k.node.View()
	changes := k.node.Watch(v.Index())
	k.set(v)
	k.seen.Store(v.Index())
	for {
		v, events, err := changes.Next(ctx)
		if err != nil && !errors.Is(err, fsm.ErrCompacted) {
			return nil // ctx has ended
		}
		_, done := supervise.Watch(ctx, "the catalog", 0)
		if err != nil || slices.ContainsFunc(events, k.Now().concerns) {
			k.set(v)
		}
		done()
		k.seen.Store(v.Index())
	}
}

// concerns reports whether an event changes the catalog.
func (c *Catalog) concerns(e *fsm.Event) bool {
	if e.Object != nil {
		if len(c.Pages) > 0 && language.ChangedBy(e) {
			return true
		}
		return e.Object.Kind == fsm.ObjectPassive || slices.ContainsFunc(catalogKinds(), func(k *objects.Info) bool { return k.ChangedBy(e) })
	}
	if e.VM != nil && c.LinkedVMs[e.VM.ID] {
		return true
	}
	return e.Block != nil && e.Block.Target.Account != "" || e.Node != nil || e.Fleet != nil || e.Settings != nil
}

// InUse reports whether the state has any object that belongs in a catalog.
func InUse(v *fsm.View) bool {
	return slices.ContainsFunc(catalogKinds(), func(k *objects.Info) bool { return k.Count(v) > 0 })
}

func catalogKinds() []*objects.Info {
	return []*objects.Info{
		&Hosts.Info, &Apps.Info, &EndedApps.Info, &Placements.Info, &Releases.Info, &Versions.Info, &Tasks.Info, &Volumes.Info,
		&ConnectionKeys.Info,
		&WebSettings.Info, &Domains.Info, &Certificates.Info, &Execs.Info, &FileParts.Info,
	}
}
