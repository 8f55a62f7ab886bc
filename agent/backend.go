package agent

import (
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/manual"
)

// backend implements api.Backend.
type backend struct {
	*fsm.Store
	*cluster.Cluster
	sightings *sightings
}

// Sighting implements api.Backend.
func (b backend) Sighting(vm string) (fsm.Sighting, bool) { return b.sightings.get(b.View(), vm) }

// asideWarning returns a warning about the newest set-aside store that still exists, or "" if there is none. The store may be the only
// copy of the state until ready is closed: then this node has been up to date with a leader.
func asideWarning(aside []fsm.SetAside, ready <-chan struct{}) string {
	next := "Keep it: this node has not been up to date with a leader since it started. If it was the only voter, or most voters have lost " +
		"their stores, run here: " + manual.Recover
	select {
	case <-ready:
		next = "This node has the state again, so you can remove that directory"
	default:
	}
	for _, s := range aside {
		if _, err := os.Lstat(s.Path); err == nil {
			return fmt.Sprintf("a store was set aside at %s (%s); it is in %s. %s", s.At.Format(time.RFC3339), s.Why, s.Path, next)
		}
	}
	return ""
}

// sightings stores where gossip says that VMs are, until the replicated state says the same.
type sightings struct {
	mu sync.Mutex
	vm map[string]fsm.Sighting
}

// maxSightings is the largest number of stored sightings. When it is reached, those with which the replicated state has caught up are
// deleted.
const maxSightings = 10_000

func newSightings() *sightings { return &sightings{vm: map[string]fsm.Sighting{}} }

func (s *sightings) put(view *fsm.View, seen fsm.Sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.vm[seen.VM]; ok && old.Epoch > seen.Epoch {
		return
	}
	if len(s.vm) >= maxSightings {
		for id, old := range s.vm {
			if known(view, old) {
				delete(s.vm, id)
			}
		}
	}
	if len(s.vm) < maxSightings && !known(view, seen) {
		s.vm[seen.VM] = seen
	}
}

// get returns the sighting of a VM if it is newer than the registry, which is the list of VMs in the replicated state.
func (s *sightings) get(view *fsm.View, vm string) (fsm.Sighting, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, ok := s.vm[vm]
	if ok && known(view, seen) {
		delete(s.vm, vm)
		return fsm.Sighting{}, false
	}
	return seen, ok
}

// known reports whether the registry is at least as new as the sighting.
func known(view *fsm.View, s fsm.Sighting) bool {
	vm, ok := view.VM(s.VM)
	if !ok || vm.Epoch < s.Epoch {
		return false
	}
	// With equal epochs, the sighting is newer only if it says that a VM runs on another node than the registry does: the VM's migration to
	// that node has ended.
	return vm.Epoch > s.Epoch || s.Phase != fsm.PhaseRunning || vm.Node == s.Node
}
