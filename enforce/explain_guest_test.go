package enforce

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// runGuest registers a running VM with one bridged NIC, and returns that NIC.
func (f *fleet) runGuest(id, owner, node string, number int, addresses ...netip.Addr) []fsm.NIC {
	f.t.Helper()
	mac := fsm.MAC{2, 0, 0, 0, byte(number >> 8), byte(number)}
	nics := []fsm.NIC{{MAC: mac, Tap: fmt.Sprint("tap", number), Network: fsm.NetworkBridge, Addresses: addresses}}
	f.must(fsm.DeclareVM{ID: id, Owner: owner}, fsm.ObserveVM{ID: id, Kind: "qemu", Node: node, Phase: fsm.PhaseRunning, NICs: nics, Epoch: 1})
	return nics
}

func (f *fleet) explainerOf(id string, l Local) *GuestExplainer {
	vm, _ := f.store.View().VM(id)
	return NewGuestExplainer(f.store.View(), l, vm)
}

func TestAGuestExplainerKnowsWhosePacketItIs(t *testing.T) {
	f := newFleet(t)
	shared, visitor := netip.MustParseAddr("10.7.0.1"), netip.MustParseAddr("198.51.100.7")
	f.must(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
	l := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{
		"blocked": f.runGuest("blocked", "ann", "n1", 1, shared), "filtered": f.runGuest("filtered", "bob", "n1", 2, shared),
		"free": f.runGuest("free", "eve", "n1", 3, shared), "unregistered": f.runGuest("unregistered", "joe", "n1", 4),
	})}
	senders := &fsm.Senders{Prefixes: []netip.Prefix{netip.PrefixFrom(visitor, 32)}}
	f.must(fsm.AddBlock{Target: fsm.Target{VM: "blocked"}}, fsm.AddBlock{Target: fsm.Target{VM: "unregistered"}},
		fsm.AddBlock{Target: fsm.Target{ToVM: "filtered"}, Terms: fsm.Terms{From: senders}})
	p := fsm.Packet{Src: visitor, Dst: shared, Protocol: protocolTCP, DstPort: 443}
	if e := Explain(f.store.View(), l, p); e.Verdict != fsm.VerdictUnknown {
		t.Errorf("by its addresses alone: %s, %s", e.Verdict, e.Why)
	}
	for vm, want := range map[string]string{"blocked": "b1", "unregistered": "b2", "filtered": "b3", "free": ""} {
		e := f.explainerOf(vm, l).Explain(fsm.In, p)
		if want == "" && e.Verdict != fsm.VerdictPass || want != "" && (e.Verdict != fsm.VerdictDrop || e.Holds[0].Block != want) {
			t.Errorf("at %s: %s, %s", vm, e.Verdict, e.Why)
		}
	}
}

func TestAGuestExplainerKnowsTheFiltersOfOtherNodes(t *testing.T) {
	own, far := netip.MustParseAddr("10.7.0.1"), netip.MustParseAddr("10.7.0.2")
	for name, c := range map[string]struct {
		owner   string
		private bool
		passive []string
		twin    bool
		want    fsm.Verdict
	}{
		"a public address":                   {owner: "bob", want: fsm.VerdictDrop},
		"the customer's own private address": {owner: "ann", private: true, want: fsm.VerdictDrop},
		"another customer's private address": {owner: "bob", private: true, want: fsm.VerdictPass},
		"an address that two VMs have":       {owner: "ann", private: true, twin: true, want: fsm.VerdictPass},
		"only the other node watches":        {owner: "bob", passive: []string{"n2"}, want: fsm.VerdictPass},
		"both nodes watch":                   {owner: "bob", passive: []string{"n1", "n2"}, want: fsm.VerdictDrop},
	} {
		f := newFleet(t)
		f.must(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8"), Shared: !c.private}.Put())
		l := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{"web": f.runGuest("web", "ann", "n1", 1, own)})}
		f.runGuest("db", c.owner, "n2", 2, far)
		if c.twin {
			f.runGuest("twin", c.owner, "n3", 3, far)
		}
		for _, node := range c.passive {
			f.must(fsm.PutObject{Kind: fsm.ObjectPassive, ID: fsm.PassiveNode(node), Data: "{}"})
		}
		senders := &fsm.Senders{Prefixes: []netip.Prefix{netip.PrefixFrom(own, 32)}}
		f.must(fsm.AddBlock{Target: fsm.Target{ToVM: "db"}, Terms: fsm.Terms{From: senders}, Force: true})
		e := f.explainerOf("web", l).Explain(fsm.Out, fsm.Packet{Src: own, Dst: far, Protocol: protocolTCP, DstPort: 3306})
		if e.Verdict != c.want || strings.HasPrefix(e.Why, "on n2: ") != (c.want == fsm.VerdictDrop) {
			t.Errorf("%s: %s, %s", name, e.Verdict, e.Why)
		}
	}
}

func TestIsICMPReply(t *testing.T) {
	for message, want := range map[[2]uint8]bool{
		{protocolICMP, 0}: true, {protocolICMP, 8}: false, {protocolICMP, 1}: false, {protocolICMP, 12}: true,
		{protocolICMPv6, 129}: true, {protocolICMPv6, 128}: false, {protocolICMPv6, 0}: false,
	} {
		if IsICMPReply(message[0], message[1]) != want {
			t.Errorf("protocol and type %v: want %t", message, want)
		}
	}
}

// BenchmarkGuestExplainer explains packets from random sources, in fleets of which a tenth runs on the node.
func BenchmarkGuestExplainer(b *testing.B) {
	for _, vms := range []int{10, 10_000} {
		f := newFleet(b)
		l := Local{Node: "n0"}
		addressOf := func(n int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(n >> 8), byte(n)}) }
		for n := 1; n <= vms; n++ {
			id := fmt.Sprint("vm", n)
			nics := f.runGuest(id, id, fmt.Sprint("n", n%10), n, addressOf(n))
			if n%10 == 0 {
				l.NICs = l.NICs.With(id, nics)
				f.must(fsm.AddBlock{Target: fsm.Target{VM: id}})
			}
		}
		b.Run(fmt.Sprint(vms, " VMs"), func(b *testing.B) {
			g, n := f.explainerOf("vm10", l), uint32(0)
			for b.Loop() {
				n += 2654435761
				from := netip.AddrFrom4([4]byte{11, byte(n >> 16), byte(n >> 8), byte(n)})
				g.Explain(fsm.In, fsm.Packet{Src: from, Dst: addressOf(10), Protocol: protocolUDP, DstPort: 53})
			}
		})
	}
}
