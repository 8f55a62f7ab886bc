package proxmox

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/util/loop"
)

// resyncTime is how long pmxcfs gets to fetch the changes that it has missed, after the node has regained its quorum.
const resyncTime = 3 * time.Second

// watcher compares each look with the previous one, to find deletions and rollbacks.
type watcher struct {
	files    node
	registry inventory.Registry
	vlans    atomic.Pointer[map[string][]uint16]

	// Owned by the goroutine that looks.
	tags       map[string]ownerTag
	expected   map[string]string // by id, the kinds of the VMs that were here, and are not known to be deleted or elsewhere
	registered bool              // the registry's VMs were added to expected
	frozen     bool              // a look has found no quorum, and none has succeeded since
}

// look implements poll.Options.Look.
func (w *watcher) look(ctx context.Context, list func(poll.Listing) error) error {
	if w.frozen && w.files.checkQuorum() == nil && !loop.Sleep(ctx, resyncTime) {
		return ctx.Err()
	}
	l, err := w.files.list()
	if err != nil {
		w.frozen = w.frozen || errors.Is(err, errNoQuorum)
		return err
	}
	if l.Deleted, err = w.findDeleted(l); err != nil {
		return err
	}
	w.frozen = false
	w.judgeOwners(l)
	w.vlans.Store(&l.vlans)
	return list(l.Listing)
}

// findDeleted returns the VMs that were destroyed since the last successful look.
func (w *watcher) findDeleted(l listing) ([]string, error) {
	w.expectRegistered()
	missing, listed := maps.Clone(w.expected), make(map[string]string, len(l.VMs))
	for _, vm := range l.VMs {
		listed[vm.ID] = vm.Kind
		if !vm.Restoring || missing[vm.ID] == vm.Kind { // a container is never restored over a VM
			delete(missing, vm.ID)
		}
	}
	for _, id := range l.running {
		if kind, lost := missing[id]; lost { // it has lost its config, but must stay blocked until its process ends
			listed[id] = kind
			delete(missing, id)
		}
	}
	deleted, err := w.files.deleted(missing)
	if err == nil {
		w.expected = listed
	}
	return deleted, err
}

// expectRegistered adds the registry's VMs to w.expected, the first time that the registry is current.
func (w *watcher) expectRegistered() {
	select {
	case <-w.registry.CaughtUp:
	default:
		return
	}
	if w.registered {
		return
	}
	w.registered = true
	if w.expected == nil {
		w.expected = map[string]string{}
	}
	for vm := range w.registry.Store.View().VMsOn(w.registry.Node) {
		if number, ours := strings.CutPrefix(vm.ID, w.files.prefix); ours && confForm.MatchString(number+".conf") {
			w.expected[vm.ID] = cmp.Or(vm.Kind, "kvm")
		}
	}
}

// judgeOwners sets OwnerDoubt for the VMs whose owner comes from a tag.
func (w *watcher) judgeOwners(l listing) {
	for i, vm := range l.VMs {
		tag := l.tags[vm.ID]
		previous, seen := w.tags[vm.ID]
		if vm.Restoring {
			if seen && !slices.Contains(l.Deleted, vm.ID) {
				previous.restoring = true
				l.tags[vm.ID] = previous
			}
			continue
		}
		tag.complete = previous.complete || !tag.restoring
		switch {
		case tag.owner == "":
		case seen:
			tag.doubt = tag.doubtAfter(previous)
		default:
			tag.doubt = tag.firstDoubt()
		}
		l.tags[vm.ID], l.VMs[i].OwnerDoubt = tag, tag.doubt
	}
	w.tags = l.tags
}

// VLANs returns the tags of this node's guests, running or not, by bridge. It is safe for concurrent use. The result must not be changed.
func (w *watcher) VLANs() map[string][]uint16 {
	if vlans := w.vlans.Load(); vlans != nil {
		return *vlans
	}
	return nil
}
