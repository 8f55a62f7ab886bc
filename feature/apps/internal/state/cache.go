package state

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects"
)

// Cache keeps the catalog of this node up to date.
type Cache struct {
	node feature.Node
	at   Endpoints
	cur  atomic.Pointer[Catalog]
	seen atomic.Uint64 // log index at which cur matches the state; cur may match at later ones, too
}

// NewCache returns a cache that Run keeps up to date.
func NewCache(n feature.Node, at Endpoints) *Cache {
	return &Cache{node: n, at: at}
}

// Now returns the present catalog.
func (k *Cache) Now() *Catalog {
	if k.cur.Load() == nil { // Run has not begun
		k.cur.CompareAndSwap(nil, k.read(k.node.View()))
	}
	return k.cur.Load()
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
}

// Run follows the replicated state.
func (k *Cache) Run(ctx context.Context) error {
	v := k.node.View()
	changes := k.node.Watch(v.Index())
	k.set(v)
	k.seen.Store(v.Index())
	for {
		v, events, err := changes.Next(ctx)
		switch {
		case errors.Is(err, fsm.ErrCompacted), err == nil && slices.ContainsFunc(events, k.Now().concerns):
			k.set(v)
		case err != nil:
			return nil //nolint:nilerr // the agent ends
		}
		k.seen.Store(v.Index())
	}
}

// concerns reports whether an event changes the catalog.
func (c *Catalog) concerns(e *fsm.Event) bool {
	if e.Object != nil {
		return e.Object.Kind == fsm.ObjectPassive || slices.ContainsFunc(catalogKinds(), func(k *objects.Info) bool { return k.ChangedBy(e) })
	}
	if e.VM != nil && c.LinkedVMs[e.VM.ID] {
		return true
	}
	return e.Block != nil && e.Block.Target.Account != "" || e.Node != nil || e.Fleet != nil || e.Settings != nil
}

func catalogKinds() []*objects.Info {
	return []*objects.Info{
		Hosts.Info, Apps.Info, EndedApps.Info, Places.Info, Releases.Info, Versions.Info, Tasks.Info, Volumes.Info, LinkKeys.Info,
		WebSettings.Info, Domains.Info, Certificates.Info,
	}
}
