package enforce

import (
	"fmt"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func running(id, node, owner string, nics ...fsm.NIC) []fsm.Op {
	return []fsm.Op{
		fsm.ObserveVM{ID: id, Node: node, Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics}, fsm.DeclareVM{ID: id, Owner: owner, OwnerOnly: true},
	}
}

// TestWhereAPrivateAddressIsDropped: only on the VM's node, and only if nothing else tells its packets from those of other customers.
func TestWhereAPrivateAddressIsDropped(t *testing.T) {
	const address = "192.168.0.10"
	routed, routedWithoutTap, venet := nic(1, "tap1", address), nic(1, "", address), nic(0, "", address)
	routed.Network, routedWithoutTap.Network, venet.MAC = fsm.NetworkRouted, fsm.NetworkRouted, fsm.MAC{}
	for _, c := range []struct {
		name  string
		nic   fsm.NIC
		node  string
		local []fsm.NIC
		want  string
	}{
		{"bridged", nic(1, "tap1", address), "n1", []fsm.NIC{nic(1, "tap1", address)}, "[tap1 52:54:00:00:00:01]"},
		{"bridged, on another node", nic(1, "tap1", address), "n2", nil, "[52:54:00:00:00:01]"},
		{"routed", routed, "n1", []fsm.NIC{routed}, "[tap1 52:54:00:00:00:01]"},
		{"routed, arriving before its tap", routed, "n2", []fsm.NIC{nic(1, "")}, "[52:54:00:00:00:01 192.168.0.10]"},
		{"routed, arriving with its tap", routed, "n2", []fsm.NIC{nic(1, "tap7")}, "[tap7 52:54:00:00:00:01]"},
		{"routed, starting", routedWithoutTap, "n1", nil, "[52:54:00:00:00:01 192.168.0.10]"},
		{"on venet", venet, "n1", nil, "[192.168.0.10]"},
		{"on venet, on another node", venet, "n2", nil, "[]"},
	} {
		f := newFleet(t)
		f.must(running("vm", "n1", "alice", c.nic)...)
		f.must(fsm.Network{Prefix: prefix("192.168.0.0/16")}.Put(), fsm.AddBlock{Target: fsm.Target{Account: "alice"}})
		l := Local{Node: c.node}
		if c.local != nil {
			l.NICs = l.NICs.With("vm", c.local)
		}
		if got := fmt.Sprint(NewCompiler().Reset(f.store.View(), l).Add); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestAContainerOnVenetIsAwaited: nodes with OpenVZ drop its private address before it arrives, unless another VM has that address too.
func TestAContainerOnVenetIsAwaited(t *testing.T) {
	for _, target := range []fsm.Target{{VM: "ct"}, {Account: "alice"}} {
		f, c, venet := newFleet(t), NewCompiler(), nic(0, "", "192.168.0.10")
		venet.MAC = fsm.MAC{}
		drops := func(want bool, ops ...fsm.Op) {
			t.Helper()
			f.must(ops...)
			v, events := f.next()
			c.Update(v, events, Local{Node: "n2", Venet: true})
			if got := c.Contains(Element{Prefix: prefix("192.168.0.10/32")}); got != want {
				t.Errorf("block on %s: after %+v the address is dropped: %t", target, ops, got)
			}
		}
		f.must(fsm.Network{Prefix: prefix("192.168.0.0/16")}.Put())
		drops(true, append(running("ct", "n1", "alice", venet), fsm.AddBlock{Target: target})...)
		drops(false, running("twin", "n2", "bob", venet)...)
		drops(true, running("twin", "n2", "bob", nic(2, "tap2", "192.168.0.11"))...)
		for _, hasVenet := range []bool{false, true} {
			c.Update(f.store.View(), nil, Local{Node: "n2", Venet: hasVenet})
			if got := c.Contains(Element{Prefix: prefix("192.168.0.10/32")}); got != hasVenet {
				t.Errorf("block on %s: after only Venet has changed to %t, the address is dropped: %t", target, hasVenet, got)
			}
		}
	}
}

func TestAFailoverAddressIsDroppedOnlyWithTheAccount(t *testing.T) {
	f, c, l := newFleet(t), NewCompiler(), Local{Node: "n3"}
	drops := func(want bool, ops ...fsm.Op) {
		t.Helper()
		f.must(ops...)
		v, events := f.next()
		c.Update(v, events, l)
		explained := Explain(v, l, fsm.Packet{Dst: addr("203.0.113.9")})
		if got := c.Contains(Element{Prefix: prefix("203.0.113.9/32")}); got != want || (explained.Verdict == fsm.VerdictDrop) != want {
			t.Errorf("after %+v the address is dropped: %t; %s", ops, got, explained.Why)
		}
	}
	drops(true, append(running("standby", "n1", "carol", nic(1, "tap1", "203.0.113.9")), fsm.AddBlock{Target: fsm.Target{VM: "standby"}})...)
	drops(false, running("active", "n2", "carol", nic(2, "tap2", "203.0.113.9"))...)
	drops(true, fsm.DeclareVM{ID: "active", Owner: "dave", OwnerOnly: true})
	drops(false, fsm.DeclareVM{ID: "active", Owner: "carol", OwnerOnly: true})
	drops(true, fsm.AddBlock{Target: fsm.Target{Account: "carol"}})
}

// TestExplainDoesNotGuessWhoHasAPrivateAddress: two guests on the node have it, and one is blocked.
func TestExplainDoesNotGuessWhoHasAPrivateAddress(t *testing.T) {
	f := newFleet(t)
	nics := map[string][]fsm.NIC{"a": {nic(1, "tap1", "192.168.0.10")}, "b": {nic(2, "tap2", "192.168.0.10")}}
	f.must(append(running("a", "n1", "alice", nics["a"]...), running("b", "n1", "bob", nics["b"]...)...)...)
	f.must(fsm.Network{Prefix: prefix("192.168.0.0/16")}.Put(), fsm.AddBlock{Target: fsm.Target{VM: "a"}})
	packet := fsm.Packet{Dst: addr("192.168.0.10")}
	if e := Explain(f.store.View(), Local{Node: "n1", NICs: MapOf(nics)}, packet); e.Verdict != fsm.VerdictUnknown ||
		!strings.Contains(e.Why, "only true of the packets of VM a") {
		t.Errorf("on their node: %s, %s", e.Verdict, e.Why)
	}
	if e := Explain(f.store.View(), Local{Node: "n2"}, packet); e.Verdict != fsm.VerdictPass {
		t.Errorf("on another node: %s, %s", e.Verdict, e.Why)
	}
}

func TestExplainSparesPrivateTraffic(t *testing.T) {
	for _, target := range []fsm.Target{{VM: "a"}, {AllVMs: true}} {
		f, port := newFleet(t), nic(1, "tap1", "192.168.0.10")
		port.Network = fsm.NetworkOpenVSwitch
		f.must(running("a", "n1", "alice", port)...)
		smtp := []fsm.PortRange{{Protocol: protocolTCP, First: 25, Last: 25}}
		f.must(fsm.Network{Prefix: prefix("192.168.0.0/16")}.Put(),
			fsm.AddBlock{Target: target, Terms: fsm.Terms{Kind: fsm.Ports, Ports: smtp, PublicOnly: true}})
		local := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{"a": {port}})}
		for to, want := range map[string]fsm.Verdict{
			"192.168.0.20": fsm.VerdictPass, "169.254.7.7": fsm.VerdictPass, "192.0.2.25": fsm.VerdictDrop,
		} {
			e := Explain(f.store.View(), local, fsm.Packet{Src: addr("192.168.0.10"), Dst: addr(to), Protocol: protocolTCP, DstPort: 25})
			if e.Verdict != want || strings.Contains(fmt.Sprint(e.Guards), "private traffic") != (want == fsm.VerdictPass) {
				t.Errorf("a block on %s, mail to %s: %+v", target, to, e)
			}
		}
	}
}
