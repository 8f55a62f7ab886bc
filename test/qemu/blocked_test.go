package qemu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// TestABlockedGuestMigrates moves a blocked guest by live migration, under a flood in both directions. No packet passes on any node at any
// time. The fleet is small, because booting a guest takes seconds of CPU time.
func TestABlockedGuestMigrates(t *testing.T) {
	l := ownLab(t, fleet.Options{Nodes: 2})
	f := l.Flows(t)
	w, inno := l.wires(t, "guest1"), l.wires(t, "guest2")
	var victims []*probe.Flow
	// These flows come from outside, from the same bridge or another one, and from the hosts on which the guest will run.
	for _, where := range []string{fleet.Outside, fleet.Unmanaged, "node-1", "node-2"} {
		victims = append(victims, f.Echo(where, "guest1")...)
	}
	innocents, hosts := f.Echo(fleet.Outside, "guest2"), f.UDP(fleet.Unmanaged, fleet.Outside)
	calm := l.flood(t, "guest1", w)
	f.Passing(slices.Concat(victims, innocents, hosts))

	const from, to = "node-1", "node-2"
	b, at := l.Block(t, to, client.Target{VM: "guest1"})
	l.forget(t)
	if taps, tap := l.held(t, from, "taps"), l.tap(t, "guest1"); !slices.Equal(taps, []string{tap}) {
		t.Errorf("%s, where guest1 is, has the taps %v bound, want %s", from, taps, tap)
	}
	began := time.Now()
	flight := l.observe(t, "guest1")
	m := l.Move(t, "guest1", to)
	flight.end(t, l, "running "+from, "migrating "+from+" "+to, "running "+to)
	f.Silent(victims, at)
	w.silent(t, at)
	l.checkBound(t, "guest1", to)
	for _, node := range []string{from, to} {
		sent, wanted := w.tries(began, node)
		t.Logf("%s to %s in %v: on %s %d frames from guest1 and %d for it came, and were dropped", from, to,
			m.Gone.Sub(m.Incoming).Round(time.Millisecond), node, sent, wanted)
		if sent == 0 || wanted == 0 {
			t.Errorf("%s had to drop %d frames from guest1 and %d for it; without some of both, the test proves nothing", node, sent, wanted)
		}
	}
	if vm, err := l.Clients[from].VM(t.Context(), "guest1"); err != nil || !vm.Blocked || !slices.Contains(vm.Blocks, b.ID) {
		t.Errorf("after the move: %+v, %v", vm, err)
	}
	l.checkLift(t, f, w, victims, b.ID)
	calm()
	inno.lossless(t, innocents, l.OutsideAddresses())
	f.Lossless(hosts)
}

// checkLift lifts the block of guest1 and checks that traffic is back soon.
func (l *lab) checkLift(t *testing.T, f *rig.Flows, w *wires, victims []*probe.Flow, block string) {
	t.Helper()
	here, others := l.place(t, "guest1")
	lifted := l.Lift(t, others[0], block)
	took, echoed := w.restored(t, l, here, lifted), f.Restored(victims, lifted)
	t.Logf("lifted: packets reach guest1 on %s after %v, all flows are back after %v", here, took, echoed)
	f.Passing(victims)
}

// checkBound checks that a blocked guest is bound to its tap on its node, and to no tap on the others, and that all nodes block its MAC
// address and its IP addresses.
func (l *lab) checkBound(t *testing.T, guest, node string) {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range l.Nodes() {
		l.Eventually(t, fmt.Sprintf("%s holds what it must of %s on %s", n.Name, guest, node), func() error {
			var want []string
			if n.Name == node {
				want = []string{l.tap(t, guest)}
			}
			if taps := l.held(t, n.Name, "taps"); !slices.Equal(taps, want) {
				return fmt.Errorf("it has the taps %v bound, want %v", taps, want)
			}
			return nil
		})
		for set, want := range map[string]string{"macs": g.MAC, "a4_32": g.Addresses[0], "a6_128": g.Addresses[1]} {
			if held := l.held(t, n.Name, set); !slices.Contains(held, want) {
				t.Errorf("%s holds %v in %s, want %s in it", n.Name, held, set, want)
			}
		}
	}
}

// observation records how the state of a guest changes in the API of every node.
type observation struct {
	stop   func()
	wg     sync.WaitGroup
	mu     sync.Mutex
	states map[string][]string // by node, each change of "state node destination"
	errs   error
}

// observe reads the API of every node in a loop. It returns when each has answered.
func (l *lab) observe(t *testing.T, guest string) *observation {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	o := &observation{stop: stop, states: map[string][]string{}}
	for _, n := range l.Nodes() {
		o.wg.Go(func() {
			pause := time.NewTicker(10 * time.Millisecond)
			defer pause.Stop()
			for {
				vm, err := l.Clients[n.Name].VM(ctx, guest)
				if ctx.Err() != nil {
					return
				}
				state := strings.TrimSpace(vm.State + " " + vm.Node + " " + vm.Destination)
				o.mu.Lock()
				if err != nil {
					o.errs = errors.Join(o.errs, err)
				} else if s := o.states[n.Name]; len(s) == 0 || s[len(s)-1] != state {
					o.states[n.Name] = append(s, state)
				}
				o.mu.Unlock()
				select {
				case <-ctx.Done():
					return
				case <-pause.C:
				}
			}
		})
	}
	o.await(t, l, "running "+l.where(t, guest))
	return o
}

// await waits until the last answer of every node is the given one.
func (o *observation) await(t *testing.T, l *lab, last string) {
	t.Helper()
	for _, n := range l.Nodes() {
		l.Eventually(t, n.Name+" says "+last, func() error {
			o.mu.Lock()
			defer o.mu.Unlock()
			if s := o.states[n.Name]; len(s) == 0 || s[len(s)-1] != last {
				return fmt.Errorf("it said %q, %w", s, o.errs)
			}
			return nil
		})
	}
}

// end checks that every node has reported exactly these states.
func (o *observation) end(t *testing.T, l *lab, story ...string) {
	t.Helper()
	o.await(t, l, story[len(story)-1])
	o.stop()
	o.wg.Wait()
	for node, states := range o.states {
		if !slices.Equal(states, story) {
			t.Errorf("the API of %s said %q, want %q", node, states, story)
		}
	}
	if o.errs != nil {
		t.Errorf("asking the API: %v", o.errs)
	}
}

// TestSlowALiftAfterAMigrationRestoresTraffic moves a blocked guest that only answers. QEMU's announcement of its new place was dropped,
// and is not repeated.
func TestSlowALiftAfterAMigrationRestoresTraffic(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	w := l.wires(t, "guest1")
	l.Pin(t, fleet.Outside, "guest1")
	victims := f.Echo(fleet.Outside, "guest1")
	f.Passing(victims)
	from, others := l.place(t, "guest1")
	b, _ := l.Block(t, from, client.Target{VM: "guest1"})
	l.Move(t, "guest1", others[0])
	l.checkLift(t, f, w, victims, b.ID)
}

// TestSlowLibvirtFailsUnderABlock kills the libvirtd of a blocked guest, and that of the node to which the guest is migrating. No packet of
// the guest may pass.
func TestSlowLibvirtFailsUnderABlock(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	w, inno := l.wires(t, "guest1"), l.wires(t, "guest3")
	victims := append(f.Echo(fleet.Outside, "guest1"), f.Echo(fleet.Unmanaged, "guest1")...)
	innocents := f.Echo(fleet.Outside, "guest3")
	calm := l.flood(t, "guest1", w)
	f.Passing(slices.Concat(victims, innocents))
	here, others := l.place(t, "guest1")
	there := others[0]
	b, at := l.Block(t, there, client.Target{VM: "guest1"})
	l.forget(t)

	rules := l.Rulesets(t)
	same := func(when string) {
		t.Helper()
		for name, old := range rules {
			if current := l.Ruleset(t, name); withoutMarker(current) != withoutMarker(old) {
				t.Errorf("%s the rules of %s changed:\n--- before\n%s\n--- after\n%s", when, name, old, current)
			}
		}
	}
	connected := l.connections(t, here)
	if err := l.KillLibvirtd(t.Context(), here); err != nil {
		t.Fatal(err)
	}
	same("without libvirt")
	w.tried(t, l, here)
	same("without libvirt")
	l.revive(t, here, connected)
	l.AwaitOn(t, "guest1", here)
	same("with libvirt again")
	w.silent(t, at)

	connected = l.connections(t, there)
	flight := l.observe(t, "guest1")
	moved := make(chan error, 1)
	go func() {
		_, err := l.Migrate(t.Context(), "guest1", there)
		moved <- err
	}()
	flight.await(t, l, "migrating "+here+" "+there)
	if err := l.KillLibvirtd(t.Context(), there); err != nil {
		t.Fatal(err)
	}
	if err := <-moved; err == nil {
		t.Errorf("the migration came to its end without libvirt at the destination")
	}
	l.revive(t, there, connected)
	w.tried(t, l, here)
	flight.end(t, l, "running "+here, "migrating "+here+" "+there, "running "+here)
	l.checkBound(t, "guest1", here)
	same("after a migration that failed")
	w.silent(t, at)

	// Afterwards, everything works as before: the guest can be moved, and is bound at its destination.
	l.Move(t, "guest1", there)
	l.checkBound(t, "guest1", there)
	w.tried(t, l, there)
	f.Silent(victims, at)
	w.silent(t, at)
	l.checkLift(t, f, w, victims, b.ID)
	calm()
	inno.lossless(t, innocents, l.OutsideAddresses())
}

// revive starts the libvirtd of a node, and waits until the agent has connected again.
func (l *lab) revive(t *testing.T, node string, connected int) {
	t.Helper()
	if err := l.StartLibvirtd(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the agent of "+node+" is connected to libvirt again", func() error {
		if n := l.connections(t, node); n <= connected {
			return fmt.Errorf("connected %d times, as before", n)
		}
		return nil
	})
}

// connections counts how often the agent of a node has connected to libvirt.
func (l *lab) connections(t *testing.T, node string) int {
	t.Helper()
	return l.logged(t, node, "connected to libvirt")
}

// logged counts how often the agent of a node has logged a message.
func (l *lab) logged(t *testing.T, node, message string) int {
	t.Helper()
	b, err := os.ReadFile(l.AgentLog(node))
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Count(b, []byte(`msg="`+message+`"`))
}

// withoutMarker removes the log index, which grows all the time.
func withoutMarker(rules string) string {
	var kept []string
	for line := range strings.Lines(rules) {
		if !strings.Contains(line, `comment "log index`) {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, "")
}
