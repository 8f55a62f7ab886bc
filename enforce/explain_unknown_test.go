package enforce

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestExplainDoubtsAddressesThatABlockedVMMayHave(t *testing.T) {
	address, prefix := netip.MustParseAddr("203.0.113.7"), netip.MustParsePrefix("203.0.113.0/24")
	vm, other := fsm.Target{VM: "vm1"}, []netip.Addr{netip.MustParseAddr("203.0.113.8")}
	block, linkLocal := fsm.AddBlock{Target: vm}, []netip.Addr{netip.MustParseAddr("fe80::1")}
	ours := func(p string) fsm.Op {
		return fsm.Network{Prefix: netip.MustParsePrefix(p), Shared: true, Ours: true}.Put()
	}
	port := func(n uint16) fsm.Op {
		return fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: protocolTCP, First: n, Last: n}}}}
	}
	reported := func(id string, a netip.Addr) fsm.Op {
		one := fsm.Assignment{Prefix: netip.PrefixFrom(a, 32), Source: fsm.SourceBilling, Use: fsm.UseOnNIC}
		return fsm.AssignAddresses{ID: id, Source: fsm.SourceBilling, Assignments: []fsm.Assignment{one}}
	}
	const pass, unknown = fsm.VerdictPass, fsm.VerdictUnknown
	for name, c := range map[string]struct {
		ops      []fsm.Op
		nics     []fsm.NIC // as this node's hypervisor reports them, if they differ from the log
		to, from fsm.Verdict
	}{
		"no block":             {nil, nil, pass, pass},
		"a block":              {[]fsm.Op{block}, nil, unknown, unknown},
		"on its account":       {[]fsm.Op{fsm.AddBlock{Target: fsm.Target{Account: "alice"}}}, nil, unknown, unknown},
		"in one direction":     {[]fsm.Op{fsm.AddBlock{Target: vm, Terms: fsm.Terms{Direction: fsm.Out}}}, nil, pass, unknown},
		"on the port":          {[]fsm.Op{port(25)}, nil, unknown, unknown},
		"on another port":      {[]fsm.Op{port(22)}, nil, pass, pass},
		"on another node":      {[]fsm.Op{fsm.AddBlock{Target: fsm.Target{VM: "vm2"}}}, nil, pass, pass},
		"a certain verdict":    {[]fsm.Op{block, fsm.AddBlock{Target: fsm.Target{Prefix: prefix}}}, nil, fsm.VerdictDrop, fsm.VerdictDrop},
		"in our network":       {[]fsm.Op{block, ours("203.0.113.0/24")}, nil, unknown, unknown},
		"a foreign address":    {[]fsm.Op{block, ours("192.0.2.0/24")}, nil, pass, pass},
		"a private address":    {[]fsm.Op{block, ours("192.0.2.0/24"), fsm.Network{Prefix: prefix}.Put()}, nil, unknown, unknown},
		"a protected address":  {[]fsm.Op{block, fsm.PutProtected{Prefix: prefix}}, nil, pass, pass},
		"another VM has it":    {[]fsm.Op{block, reported("vm2", address)}, nil, pass, pass},
		"it has another":       {[]fsm.Op{block, reported("vm1", other[0])}, nil, pass, pass},
		"its node knows one":   {[]fsm.Op{block}, []fsm.NIC{{Tap: "tap1", Addresses: other}}, pass, pass},
		"a link-local address": {[]fsm.Op{block}, []fsm.NIC{{Tap: "tap1", Addresses: linkLocal}}, unknown, unknown},
		"no interface":         {[]fsm.Op{block}, []fsm.NIC{}, pass, pass},
	} {
		f := newFleet(t)
		nics := []fsm.NIC{{MAC: hw(1), Tap: "tap1", Network: fsm.NetworkBridge}}
		f.must(fsm.ObserveVM{ID: "vm1", Kind: "qemu", Node: "n1", Phase: fsm.PhaseRunning, NICs: nics, Epoch: 1},
			fsm.ObserveVM{ID: "vm2", Kind: "qemu", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 1}, fsm.DeclareVM{ID: "vm1", Owner: "alice"})
		for _, op := range c.ops {
			f.must(op)
		}
		if c.nics != nil {
			nics = c.nics
		}
		l := Local{Node: "n1", NICs: MapOf(map[string][]fsm.NIC{"vm1": nics, "unregistered": nil})}
		to := Explain(f.store.View(), l, fsm.Packet{Dst: address, Protocol: protocolTCP, DstPort: 25})
		from := Explain(f.store.View(), l, fsm.Packet{Src: address, Protocol: protocolTCP, DstPort: 25})
		if to.Verdict != c.to || from.Verdict != c.from || c.from == unknown && !strings.Contains(from.Why, "VM vm1") {
			t.Errorf("%s: to it: %s (%s); from it: %s (%s)", name, to.Verdict, to.Why, from.Verdict, from.Why)
		}
	}
}
