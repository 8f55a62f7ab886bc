package guests

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/internal/lifecycle"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// hosting is one node in virtual time, with the real observer, state machine, compiler, and the leader's loops for successors and objects.
// The test is the hypervisor.
type hosting struct {
	*apitest.Fleet
	t        *testing.T
	observer *Observer
	listed   map[string]inventory.VM
	checks   []feature.Problem
	routes   []api.Route
	compiler *enforce.Compiler
	compiled uint64          // log index
	dropped  map[string]bool // the taps in the compiler's elements
}

func withHosting(t *testing.T, test func(*hosting)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosting{Fleet: apitest.NewUpgraded(t, fsm.Format), t: t, observer: newQuietObserver(newBench(t), nil),
			listed: map[string]inventory.VM{}, compiler: enforce.NewCompiler(), dropped: map[string]bool{}}
		ctx, cancel := context.WithCancel(t.Context())
		var loops sync.WaitGroup
		defer loops.Wait()
		defer cancel()
		for _, f := range []feature.Feature{lifecycle.New(), successor.New()} {
			parts := f.New(featuretest.Node(h, feature.Node{}))
			h.checks, h.routes = append(h.checks, parts.Problems...), append(h.routes, parts.Routes...)
			for _, l := range slices.Concat(parts.Loops, parts.Leading) {
				loops.Go(func() { _ = l.Run(ctx) })
			}
		}
		synctest.Wait()
		test(h)

		var snapshot bytes.Buffer
		if err := h.View().WriteSnapshot(&snapshot); err != nil {
			t.Fatal(err)
		}
		restored := fsm.NewStore()
		if err := restored.Restore(&snapshot); err != nil || restored.View().CountArchived() != h.View().CountArchived() {
			t.Errorf("the snapshot has %d archived VMs: %v", restored.View().CountArchived(), err)
		}
	})
}

// machine returns a running VM. Its serial number decides its fingerprint and its MAC address.
func machine(id, owner string, serial int) inventory.VM {
	return inventory.VM{ID: id, Name: fmt.Sprint("host", serial), Kind: "kvm", Owner: owner, Phase: fsm.PhaseRunning,
		Fingerprint: fmt.Sprint("f", serial), NICs: []fsm.NIC{{MAC: fsm.MAC{2, 1, byte(serial >> 8), byte(serial)}, Tap: "tap-" + id}}}
}

func (h *hosting) start(vm inventory.VM) {
	h.listed[vm.ID] = vm
	h.report()
}

func (h *hosting) destroy(id string) {
	delete(h.listed, id)
	h.report(id)
}

// report lets the observer and the leader work until they have nothing left to write.
func (h *hosting) report(deleted ...string) {
	h.t.Helper()
	vms := slices.Collect(maps.Values(h.listed))
	inventory.Sort(vms)
	h.observer.take(inventory.Report{VMs: vms, Deleted: deleted})
	for range 10 {
		h.observer.dirty = nil
		ops := h.observer.decide(h.View(), time.Now())
		if len(ops) == 0 {
			time.Sleep(time.Second) // virtual
			synctest.Wait()
			return
		}
		h.observer.forgetDeletions(ops, h.Apply(fsm.Batch{Ops: ops}))
		synctest.Wait()
	}
	h.t.Fatal("the observer keeps writing")
}

// currentObserver copies the fleet's state into the observer's own store, from which it reads its problems.
func (h *hosting) currentObserver() *Observer {
	h.t.Helper()
	var snapshot bytes.Buffer
	h.observer.store = fsm.NewStore()
	if err := errors.Join(h.View().WriteSnapshot(&snapshot), h.observer.store.Restore(&snapshot)); err != nil {
		h.t.Fatal(err)
	}
	return h.observer
}

func (h *hosting) vm(id string) *fsm.VM {
	h.t.Helper()
	vm, known := h.View().VM(id)
	if !known {
		h.t.Fatalf("there is no VM %s", id)
	}
	return vm
}

func (h *hosting) cutOff(id string) bool {
	if h.compiled < h.View().Index() {
		view, events, err := h.Watch(h.compiled).Next(h.t.Context())
		if err != nil {
			h.t.Fatal(err)
		}
		nics := map[string][]fsm.NIC{}
		for id, vm := range h.listed {
			nics[id] = vm.NICs
		}
		delta := h.compiler.Update(view, events, enforce.Local{Node: "n1", Reported: true, NICs: enforce.MapOf(nics)})
		for _, e := range delta.Remove {
			delete(h.dropped, e.Tap)
		}
		for _, e := range delta.Add {
			h.dropped[e.Tap] = true
		}
		h.compiled = view.Index()
	}
	return h.dropped["tap-"+id]
}

func (h *hosting) problems() string {
	var text strings.Builder
	for _, check := range h.checks {
		text.WriteString(check.Look(time.Now()))
	}
	return text.String()
}

// setting returns the data of a VM's object, "" if it has none.
func (h *hosting) setting(kind, vm string) string {
	if o, known := h.View().Object(kind, objects.OfVM+vm); known {
		return o.Data
	}
	return ""
}
