package move

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/cleanup"
	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/homeapi"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/internal/util/loop"
)

// evacuation has the VM web on n2, whose agent is dead. On n3, br0 is in the VM's segment, and br1 is not.
type evacuation struct {
	t        *testing.T
	fleet    *apitest.Fleet
	mover    *mover
	node, vm nstest.NS
	more     []fsm.NIC // beside the VM's first NIC
}

// newEvacuation gives the VM the address 10.8.0.2 and no IPv6, so it sends nothing by itself. The state knows the given addresses.
func newEvacuation(t *testing.T, known ...string) *evacuation {
	t.Helper()
	e := &evacuation{t: t, fleet: apitest.New(t, "n2", "n3"), node: nstest.New(t), vm: nstest.New(t)}
	e.fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n2", Addresses: []netip.Addr{netip.MustParseAddr("10.0.1.1")}}})
	e.fleet.Apply(fsm.PutNode{Node: fsm.Node{ID: "n3"}})
	e.fleet.RunVM("web", "web", "n2", known...)
	e.fleet.Peers["n2"].Down = true
	for _, n := range []string{"0", "1"} {
		e.node.IP("link add br" + n + " up type bridge")
		e.node.IP("link add eth" + n + " up master br" + n + " type veth peer name eth" + n + " netns " + e.vm.Name)
		e.vm.IP("link set eth" + n + " addrgenmode none")
	}
	e.vm.IP("link set eth0 address " + apitest.MAC("web").String() + " up")
	e.vm.IP("link set eth1 arp off up")
	e.vm.IP("addr add 10.8.0.2/24 dev eth0")
	e.node.IP("link add tap0 up type veth peer name guest")

	monitor := links.New(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = e.node.Do(func() error { return monitor.Run(ctx) }) }()
	t.Cleanup(func() { cancel(); <-done })
	<-monitor.Listed()
	e.mover = newMover(featuretest.Node(e.fleet, feature.Node{ID: "n3", Links: monitor}), &Config{Address: "10.0.2.1"})
	topic, answer := protocol.AskHome.By(func(ctx context.Context, q protocol.HomeQuestion) (a *protocol.HomeAnswer) {
		_ = e.node.Do(func() error { a = e.mover.home(ctx, q); return nil })
		return a
	})
	e.fleet.Peers["n3"].Answers = map[string]fsm.Answerer{topic: answer}
	return e
}

// arrives announces the VM on n3, as libvirt's hook does if bridge is "". Otherwise the VM's port is in that bridge.
func (e *evacuation) arrives(bridge string) error {
	e.t.Helper()
	g := feature.Guest{ID: "web", From: "n2", NICs: append([]fsm.NIC{{MAC: apitest.MAC("web")}}, e.more...)}
	if bridge != "" {
		g.NICs[0].Tap = "tap0"
		e.node.IP("link set tap0 master " + bridge)
		wait.Until(e.t, "n3 sees the port", func() bool { existing, _ := e.mover.lookAtVLANs(); return existing.PlaceOf("tap0") == bridge })
	}
	return e.node.Do(func() error { return e.mover.Arriving(e.t.Context(), g) })
}

func (e *evacuation) admits(bridge string) {
	e.t.Helper()
	wait.Succeeds(e.t, "n3 admits the VM", func() error { return e.arrives(bridge) })
	if hasLinks(e.fleet.View()) {
		e.t.Error("the VM has got a link")
	}
}

func (e *evacuation) refuses(bridge string) {
	e.t.Helper()
	if err := e.arrives(bridge); err == nil || !strings.Contains(err.Error(), "palisade vm home web --here") {
		e.t.Fatalf("want a refusal that names the override, got: %v", err)
	}
}

// broadcasts makes the VM send ARP requests until the test ends. They reach n3 with the tag of a VLAN, unless that is 0.
func (e *evacuation) broadcasts(vlan uint16) {
	e.t.Helper()
	send := func() error {
		return ether.Send("eth0", func(from net.HardwareAddr) []byte {
			frame := ether.Probe(from, ether.Neighbour{Address: netip.MustParseAddr("10.8.0.1")})
			if vlan == 0 {
				return frame
			}
			return ether.WithTag(frame, vlan)
		})
	}
	wait.Succeeds(e.t, "the VM sends", func() error { return e.vm.Do(send) })
	done := make(chan struct{})
	go func() {
		defer close(done)
		for loop.Sleep(e.t.Context(), protocol.HearTime/10) {
			if err := e.vm.Do(send); err != nil {
				e.t.Error(err)
			}
		}
	}()
	e.t.Cleanup(func() { <-done })
}

// setHome does what "palisade vm home web" does, and checks the status of the answer.
func (e *evacuation) setHome(body string, want int) {
	e.t.Helper()
	s, err := httpapi.New(api.Options{Backend: e.fleet, Routes: []api.Route{homeapi.Route(e.mover.node)}})
	if err != nil {
		e.t.Fatal(err)
	}
	request := httptest.NewRequestWithContext(e.t.Context(), http.MethodPut, "/v1/vms/web/home", strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+apitest.Tokens()["staff"])
	request.Header.Set("Content-Type", "application/json")
	answer := httptest.NewRecorder()
	s.Handler().ServeHTTP(answer, request)
	if answer.Code != want {
		e.t.Fatalf("%s: %d %s, want %d", body, answer.Code, answer.Body, want)
	}
}

func TestAVMLeavesADeadAgentIfItsSegmentIsHere(t *testing.T) {
	t.Run("it answers at its known address", func(t *testing.T) {
		e := newEvacuation(t, "10.8.0.2")
		e.admits("")
		e.refuses("br1")
		e.vm.IP("link delete eth0") // it has stopped on its old node
		e.admits("br0")
	})
	t.Run("it answers over IPv6", func(t *testing.T) {
		e := newEvacuation(t)
		e.refuses("")
		e.vm.IP("addr add fe80::2/64 dev eth0 nodad")
		var reply net.PacketConn // shows that the probe is valid, because the VM now also sends frames by itself
		if err := e.vm.Do(func() (err error) { reply, err = net.ListenPacket("ip6:58", "::"); return err }); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = reply.Close() }()
		e.admits("br0")
		_ = reply.SetDeadline(time.Now().Add(wait.Patience))
		for packet := make([]byte, usualMTU); packet[0] != 128; {
			if _, _, err := reply.ReadFrom(packet); err != nil {
				t.Fatalf("the VM has got no valid echo request: %v", err)
			}
		}
	})
	t.Run("its frames arrive only with a tag", func(t *testing.T) {
		e := newEvacuation(t)
		e.broadcasts(100)
		e.refuses("")
		e.refuses("br0")
		e.broadcasts(0)
		e.admits("br0")
	})
	t.Run("the agent hangs", func(t *testing.T) {
		e := newEvacuation(t, "10.8.0.2")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		e.mover.node.Ask = func(limited context.Context, _ string, _ fsm.Query) (fsm.Report, error) {
			if deadline, _ := limited.Deadline(); time.Until(deadline) > 45*time.Minute {
				t.Error("the question leaves no time to look for the VM")
			}
			return fsm.Report{}, context.DeadlineExceeded
		}
		g := feature.Guest{ID: "web", From: "n2", NICs: []fsm.NIC{{MAC: apitest.MAC("web")}}}
		wait.Succeeds(t, "n3 admits the VM", func() error { return e.node.Do(func() error { return e.mover.arrive(ctx, g) }) })
	})
	t.Run("another VM has its MAC address", func(t *testing.T) {
		e := newEvacuation(t, "10.8.0.2")
		e.fleet.Apply(fsm.ObserveVM{ID: "clone", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1, NICs: []fsm.NIC{{MAC: apitest.MAC("web")}}})
		e.refuses("")
	})
}

func TestAnAdminLetsAnUnheardVMLeaveADeadAgent(t *testing.T) {
	const here, named = `{"here":true}`, `{"node":"n3","bridge":"br0"}`
	drained := func(t *testing.T) *evacuation {
		t.Helper()
		e := newEvacuation(t)
		e.setHome(here, http.StatusConflict)
		e.setHome(named, http.StatusConflict)
		e.fleet.Form()
		e.fleet.Admit("n2")
		e.fleet.Admit("n3")
		e.fleet.Apply(fsm.DrainNode{ID: "n2"})
		e.refuses("")
		return e
	}
	t.Run("into a named segment", func(t *testing.T) {
		e := drained(t)
		e.setHome(named, http.StatusOK)
		e.admits("")
	})
	t.Run("without a tunnel", func(t *testing.T) {
		e := drained(t)
		e.setHome(here, http.StatusOK)
		e.admits("")
		if o, _ := e.mover.outcome("web"); len(o.offers) != 1 || !o.offers[0].Doubt {
			t.Errorf("the status would not say that the VM may be offline: %+v", o)
		}
		if ops := cleanup.Note("web", nil, e.fleet.View(), time.Now().Add(state.EvacuationTime/2)); len(ops) > 0 {
			t.Errorf("the leader ends the consent early: %+v", ops)
		}
		e.mover.node.Now = func() time.Time { return time.Now().Add(state.EvacuationTime) }
		e.refuses("")
	})
	first, second := apitest.MAC("web"), apitest.MAC("second")
	withTwoNICs := func(t *testing.T) *evacuation {
		t.Helper()
		e := drained(t)
		e.more = []fsm.NIC{{MAC: second}}
		e.fleet.Apply(fsm.ObserveVM{ID: "web", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2, NICs: []fsm.NIC{{MAC: first}, {MAC: second}}})
		return e
	}
	t.Run("one NIC after the other", func(t *testing.T) {
		e := withTwoNICs(t)
		e.setHome(`{"here":true,"mac":"`+first.String()+`"}`, http.StatusOK)
		if err := e.arrives(""); err == nil || !strings.Contains(err.Error(), "web --here --mac "+second.String()) {
			t.Fatalf("want a refusal that names the other NIC, got: %v", err)
		}
		e.setHome(`{"here":true,"mac":"`+second.String()+`"}`, http.StatusOK)
		e.admits("")
	})
	t.Run("another NIC keeps its named home", func(t *testing.T) {
		e := withTwoNICs(t)
		e.setHome(`{"node":"n3","bridge":"br0","mac":"`+first.String()+`"}`, http.StatusOK)
		e.setHome(here, http.StatusOK)
		if note, _ := state.NoteOf(e.fleet.View(), "web"); len(note.Kept) != 1 {
			t.Errorf("the home is forgotten: %+v", note)
		}
		e.admits("")
	})
	t.Run("another NIC keeps its tunnel", func(t *testing.T) {
		e := withTwoNICs(t)
		l := linktest.LinkTo(7, "n2", 1)
		l.VM, l.MACs, l.Home.Node = "web", []fsm.MAC{first}, "n3"
		e.fleet.Apply(l.Put())
		e.setHome(here, http.StatusOK)
		if len(state.ActiveLinks(e.fleet.View())) != 1 {
			t.Error("the tunnel has ended")
		}
	})
	t.Run("after it has come without the hook", func(t *testing.T) {
		e := newEvacuation(t)
		e.fleet.Apply(fsm.ObserveVM{ID: "web", Node: "n3", Phase: fsm.PhaseRunning, Epoch: 2, NICs: []fsm.NIC{{MAC: apitest.MAC("web")}}})
		e.refuses("br0")
		topic, answer := protocol.AskPorts.By(e.mover.portStates)
		e.fleet.Peers["n3"].Answers[topic] = answer
		e.setHome(here, http.StatusOK)
		e.admits("br0")
	})
}

func TestAVMThatComesDespiteARefusalIsTriedAgain(t *testing.T) {
	e := newEvacuation(t)
	e.refuses("br1")
	if o, known := e.mover.outcome("web"); !known || !o.waits {
		t.Errorf("nothing waits for the next try: %+v", o)
	}
}
