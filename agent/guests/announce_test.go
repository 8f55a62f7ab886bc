//test:race drivers, hooks and the state change VMs at the same time

package guests

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// speech is a bench with an announcer whose announcements are recorded, in virtual time.
type speech struct {
	*bench
	began     time.Time
	lockWait  atomic.Int64 // how long each announcement waits for the kernel's lock on interfaces
	mu        sync.Mutex
	announced []string // interface, and time since began
}

var guestMAC = fsm.MAC{2, 0, 0, 0, 0, 1}

// newSpeech returns a speech in which vm1 runs on this node (n1) and is blocked.
func newSpeech(t *testing.T) (s *speech, block *fsm.Block) {
	t.Helper()
	var a *Announcer
	s = &speech{bench: newBench(t, func(o *enforcing.Options) { o.Freed = func(macs []fsm.MAC) { a.Freed(macs) } })}
	a = NewAnnouncer(slog.New(slog.DiscardHandler), "n1", s.store.View, s.enforcer)
	a.forward = func(tap string, mac fsm.MAC, ifDue condition) error {
		time.Sleep(time.Duration(s.lockWait.Load()))
		return ifDue(func() error {
			if s.kernel.Has(enforce.Element{MAC: mac}) {
				t.Errorf("announced %v while the kernel drops it", mac)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.announced = append(s.announced, fmt.Sprintf("%s %v", tap, time.Since(s.began)))
			return nil
		})
	}
	s.run()
	done := make(chan error, 1)
	go func() { done <- a.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	close(s.caughtUp)
	s.observe("n1", fsm.PhaseRunning, 1)
	s.enforcer.SetLocal(func(l *enforce.Local) {
		l.NICs = enforce.MapOf(map[string][]fsm.NIC{"vm1": {{MAC: guestMAC, Tap: "tap1"}}})
	})
	block = s.block()
	synctest.Wait()
	s.began = time.Now()
	return s, block
}

func (s *speech) observe(node string, phase fsm.Phase, epoch uint64) {
	s.t.Helper()
	s.apply(fsm.ObserveVM{ID: "vm1", Name: "vm1", Kind: "kvm", Node: node, Phase: phase,
		NICs: []fsm.NIC{{MAC: guestMAC, Tap: "tap1"}}, Epoch: epoch})
}

func (s *speech) block() *fsm.Block {
	s.t.Helper()
	return s.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}}).Block
}

func (s *speech) lift(b *fsm.Block) {
	s.t.Helper()
	s.apply(fsm.LiftBlock{ID: b.ID})
}

func TestALiftedGuestIsAnnounced(t *testing.T) {
	always := []string{"tap1 0s", "tap1 100ms", "tap1 500ms", "tap1 2s"}
	tests := map[string]struct {
		do   func(s *speech, b *fsm.Block)
		want []string
	}{
		"that runs here": {func(s *speech, b *fsm.Block) { s.lift(b) }, always},
		"that is blocked again": {func(s *speech, b *fsm.Block) {
			s.lift(b)
			time.Sleep(50 * time.Millisecond)
			s.block()
		}, always[:1]},
		"but not if it is blocked while the announcement waits for interfaces": {func(s *speech, b *fsm.Block) {
			s.lockWait.Store(int64(5 * time.Second))
			s.lift(b)
			synctest.Wait()
			again := s.block()
			synctest.Wait()
			if enforced, _ := s.enforcer.Standing(); enforced < again.Index || !s.kernel.Has(enforce.Element{MAC: guestMAC}) {
				s.t.Error("the block waits for the announcement")
			}
		}, nil},
		"but not if it leaves while the announcement waits for interfaces": {func(s *speech, b *fsm.Block) {
			s.lockWait.Store(int64(5 * time.Second))
			s.lift(b)
			synctest.Wait()
			s.observe("n2", fsm.PhaseRunning, 2)
		}, nil},
		"that another block still holds": {func(s *speech, b *fsm.Block) {
			s.block()
			s.lift(b)
		}, nil},
		"when the kernel has lifted it": {func(s *speech, b *fsm.Block) {
			s.kernel.SetFail(os.ErrInvalid)
			s.lift(b)
			synctest.Wait()
			s.kernel.SetFail(nil) // the next attempt is after 50 ms
		}, []string{"tap1 50ms", "tap1 150ms", "tap1 550ms", "tap1 2.05s"}},
		"that arrives just then": {func(s *speech, b *fsm.Block) {
			s.observe("n2", fsm.PhaseRunning, 2)
			s.observe("n1", fsm.PhaseIncoming, 3)
			s.lift(b)
			time.Sleep(300 * time.Millisecond)
			s.observe("n1", fsm.PhaseRunning, 3)
		}, always[2:]},
		"that leaves just then": {func(s *speech, b *fsm.Block) {
			s.observe("n2", fsm.PhaseIncoming, 2)
			s.lift(b)
			time.Sleep(300 * time.Millisecond)
			s.observe("n2", fsm.PhaseRunning, 2)
		}, nil},
		"whose interface is seen late": {func(s *speech, b *fsm.Block) {
			s.enforcer.SetLocal(func(l *enforce.Local) { l.NICs = enforce.Map[[]fsm.NIC]{} })
			s.lift(b)
			time.Sleep(200 * time.Millisecond)
			s.enforcer.SetLocal(func(l *enforce.Local) {
				l.NICs = enforce.MapOf(map[string][]fsm.NIC{"vm1": {{MAC: guestMAC, Tap: "tap7"}}})
			})
		}, []string{"tap7 500ms", "tap7 2s"}},
		"but not with the address of a node": {func(s *speech, _ *fsm.Block) {
			s.apply(fsm.PutNode{Node: fsm.Node{ID: "n2", Name: "n2", MACs: []fsm.MAC{guestMAC}}})
		}, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, b := newSpeech(t)
				tt.do(s, b)
				time.Sleep(time.Minute)
				s.mu.Lock()
				defer s.mu.Unlock()
				if !slices.Equal(s.announced, tt.want) {
					t.Errorf("announced %q, want %q", s.announced, tt.want)
				}
			})
		})
	}
}

// TestAnAnnouncementTurnsBridges: real bridges find a silent guest after its announcement, although they last saw it elsewhere.
func TestAnAnnouncementTurnsBridges(t *testing.T) {
	testenv.NeedRoot(t)
	ns := nstest.New(t)
	run := func(args ...string) string {
		t.Helper()
		out, err := nstest.Output(exec.Command(args[0], args[1:]...))
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return out
	}
	// Two bridges are connected by up0 and up1. The guest is behind tap0 of the first one.
	const guest = "02:00:00:00:00:01"
	for _, line := range []string{
		"link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0",
		"link add br1 type bridge stp_state 0 forward_delay 0 mcast_snooping 0",
		"link add up0 type veth peer name up1", "link add tap0 type veth peer name guest0", "link add tap1 type veth peer name guest1",
		"link set up0 master br0", "link set up1 master br1", "link set tap0 master br0", "link set tap1 master br1",
		"link add alone0 type veth peer name alone1",
		"link set br0 up", "link set br1 up", "link set up0 up", "link set up1 up", "link set tap0 up", "link set tap1 up",
		"link set guest0 up", "link set guest1 up",
	} {
		ns.IP(line)
	}
	for _, port := range []string{"up0", "up1", "tap0", "tap1"} {
		wait.Until(t, port+" forwards", func() bool {
			return strings.Contains(run("bridge", "-n", ns.Name, "link", "show", "dev", port), "state forwarding")
		})
	}
	// Both bridges have seen the guest elsewhere.
	run("bridge", "-n", ns.Name, "fdb", "replace", guest, "dev", "up0", "master", "dynamic")
	run("bridge", "-n", ns.Name, "fdb", "replace", guest, "dev", "tap1", "master", "dynamic")
	where := func(bridge string) string {
		for line := range strings.Lines(run("bridge", "-n", ns.Name, "fdb", "show", "br", bridge)) {
			if f := strings.Fields(line); f[0] == guest {
				return f[2]
			}
		}
		return ""
	}
	if a, b := where("br0"), where("br1"); a != "up0" || b != "tap1" {
		t.Fatalf("before: %q and %q", a, b)
	}
	always := func(send func() error) error { return send() }
	wait.Until(t, "br0 has the guest behind tap0, and br1 behind up1", func() bool {
		if err := ns.Do(func() error { return announce("tap0", guestMAC, always) }); err != nil {
			t.Fatal(err)
		}
		return where("br0") == "tap0" && where("br1") == "up1"
	})
	if err := ns.Do(func() error { return announce("alone0", guestMAC, always) }); err != nil {
		t.Errorf("a tap without a bridge: %v", err)
	}
	if err := ns.Do(func() error { return announce("none0", guestMAC, always) }); err == nil {
		t.Error("a tap that is not there: no error")
	}
}

func TestRARPFrame(t *testing.T) {
	f := rarp(guestMAC)
	if len(f) != 60 || !bytes.Equal(f[6:12], guestMAC[:]) || f[12] != 0x80 || f[13] != 0x35 {
		t.Errorf("%x", f)
	}
}
