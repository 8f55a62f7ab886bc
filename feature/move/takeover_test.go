package move

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/nstest"
)

// TestAHomeNodeNeedsNoAgent: a home node forwards packets even if its agent does not run.
func TestAHomeNodeNeedsNoAgent(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := ln.Addr().String()
	if !lives(t.Context(), address, homeTimeout) {
		t.Error("a node whose agent runs is dead")
	}
	_ = ln.Close()
	if !lives(t.Context(), address, homeTimeout) {
		t.Error("a node whose agent does not run is dead")
	}
	if err := nstest.New(t).Do(func() error { // a network namespace without routes
		if lives(t.Context(), "10.0.0.1:7420", homeTimeout) {
			t.Error("a node that can't be reached lives")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func TestWhatALinkNeeds(t *testing.T) {
	alone, spared, routed := linktest.LinkTo(7, "b", 1), linktest.LinkTo(8, "b", 1), linktest.LinkTo(9, "b", 1)
	spared.Spares = []state.Home{{End: state.End{Node: "c"}, Bridge: "br0"}}
	routed.Gateway = &state.Gateway{}
	const never = time.Duration(1<<63 - 1)
	for name, c := range map[string]struct {
		link            state.StoredLink
		failed, leaving bool
		looked          time.Duration
		want            remedy
	}{
		"a new link":                       {alone, false, false, never, newSpares},
		"no other node was found just now": {alone, false, false, time.Second, nothing},
		"a spare is known":                 {spared, false, false, time.Minute, nothing},
		"the home node has failed":         {spared, true, false, never, otherHome},
		"the home node is drained":         {spared, false, true, time.Minute, otherHome},
		"the VM comes from a drained node": {alone, false, true, never, newSpares},
		"a routed VM":                      {routed, false, false, never, nothing},
	} {
		if got := remedyFor(&c.link, c.failed, c.leaving, c.looked); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestSuperseded(t *testing.T) {
	old, current := linktest.LinkTo(7, "b", 1), linktest.LinkTo(8, "b", 2)
	other := linktest.LinkTo(9, "b", 1) // for another interface of the VM, which is not here yet
	other.MACs = []fsm.MAC{linktest.Mail}
	all, now := []state.StoredLink{old, other, current}, time.Now()
	numbers := func(node string, ports map[string]string, now time.Time) (n []uint32) {
		for _, l := range superseded(node, all, linktest.Interfaces([]string{"br0", "ps7", "ps8", "ps9"}, ports), now) {
			n = append(n, l.Number)
		}
		return n
	}
	for i := range all {
		all[i].Changed = now
	}
	for name, c := range map[string]struct {
		node string
		in   string
		at   time.Time
		want []uint32
	}{
		"in the new one":           {"b", "ps8", now.Add(state.IdleTime), []uint32{7}},
		"in the new one since now": {"b", "ps8", now, nil},
		"in the old one":           {"b", "ps7", now.Add(state.IdleTime), []uint32{8}}, // the new one never worked
		"in none":                  {"b", "br0", now.Add(state.IdleTime), nil},
		"seen from the home node":  {"a", "br0", now.Add(state.IdleTime), nil},
	} {
		if got := numbers(c.node, map[string]string{"vnet0": c.in}, c.at); !slices.Equal(got, c.want) {
			t.Errorf("%s: the links %v are superseded, want %v", name, got, c.want)
		}
	}
}

func TestCandidates(t *testing.T) {
	s := fsmtest.New(t)
	for id, address := range map[string]string{"a": "10.0.1.1", "b": "10.0.2.1", "near": "10.0.1.9",
		"far": "192.168.0.1", "other": "10.0.3.1"} {
		s.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Addresses: []netip.Addr{netip.MustParseAddr(address), netip.MustParseAddr("fd00::1")}}})
	}
	l := linktest.LinkTo(7, "b", 1)
	if got, want := candidates(s.View(), &l), []string{"near", "other", "far"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// TestBothEndsNeedOneKindOfAddress: the kernel makes no tunnel between an IPv4 address and an IPv6 address.
func TestBothEndsNeedOneKindOfAddress(t *testing.T) {
	f := apitest.New(t, "a", "b", "c", "d")
	for node, address := range map[string]string{"c": "10.0.1.3", "d": "fd00::4"} {
		topic, answer := protocol.AskHear.By(func(context.Context, protocol.HearQuestion) *protocol.HearAnswer {
			return &protocol.HearAnswer{Bridge: "br0", Address: netip.MustParseAddr(address)}
		})
		f.Peers[node].Answers = map[string]fsm.Answerer{topic: answer}
		f.Apply(fsm.PutNode{Node: fsm.Node{ID: node}})
	}
	topic, answer := protocol.AskSend.By(func(context.Context, protocol.SendQuestion) *protocol.SendAnswer { return &protocol.SendAnswer{} })
	f.Peers["a"].Answers = map[string]fsm.Answerer{topic: answer}
	m := &mover{node: featuretest.Node(f, feature.Node{ID: "b"}), cfg: &Config{Address: "fd00::2"}}

	l := linktest.LinkTo(7, "b", 1)
	if spares, err := m.spares(t.Context(), &l, time.Minute); err != nil || len(spares) != 1 || spares[0].Node != "c" {
		t.Errorf("spares of a link over IPv4: %+v, %v; want c", spares, err)
	}
	l.Away = state.End{}
	if err := m.store(t.Context(), &l); err == nil || !strings.Contains(err.Error(), "a has 10.0.1.1 and b has fd00::2") {
		t.Errorf("a link between IPv4 and IPv6: %v", err)
	}
}
