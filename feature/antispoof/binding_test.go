package antispoof

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

func TestBindingOfAVM(t *testing.T) {
	mac, address := fsm.MAC{0x52, 0x54, 0, 0, 0, 2}, []netip.Addr{netip.MustParseAddr("::ffff:10.0.0.1")}
	on := func(network string) fsm.NIC { return fsm.NIC{MAC: mac, Tap: "t", Network: network, Addresses: address} }
	const bound, open = "t . 10.0.0.1, t . fe80::5054:ff:fe00:2", "t . fe80::5054:ff:fe00:2, t . 0.0.0.0, t . 128.0.0.0, t . 8000::, t . ::"
	b := antiSpooferOf(t, testnet.NewNamespace(t))
	for name, tt := range map[string]struct {
		nics, neighbour []fsm.NIC
		allowed         string
		why             string // a part of it; "" if everything is enforced
	}{
		"an address":          {nics: []fsm.NIC{on("")}, allowed: bound},
		"no address":          {nics: []fsm.NIC{{MAC: mac, Tap: "t"}}, allowed: open, why: "no IP address"},
		"no MAC":              {nics: []fsm.NIC{{Tap: "t", Addresses: address}}, why: "its hardware addresses are not known"},
		"a shared tap":        {nics: []fsm.NIC{on("")}, neighbour: []fsm.NIC{on("")}, why: "other VMs have its interface"},
		"OVS in a program":    {nics: []fsm.NIC{on(fsm.NetworkUserspace)}, why: "(openvswitch-userspace) do not pass"},
		"no known switch":     {nics: []fsm.NIC{on(fsm.NetworkUnknown)}, why: "(unknown) do not pass"},
		"a bridge and SR-IOV": {nics: []fsm.NIC{on(""), {Tap: "m", Network: fsm.NetworkHostdev}}, allowed: bound, why: "(hostdev) do not pass"},
	} {
		b.nics = map[string][]fsm.NIC{"v": tt.nics, "w": tt.neighbour}
		b.sync()
		allowed := strings.Join(slices.Concat(b.elements("a4_32"), b.elements("a6_128"), b.elements("a4_1"), b.elements("a6_1")), ", ")
		if allowed != tt.allowed {
			t.Errorf("%s: the kernel allows %q, want %q", name, allowed, tt.allowed)
		}
		r := b.Report(t.Context(), "v")
		if r.MACs != (allowed != "") || r.Addresses != (allowed == bound) || !strings.Contains(r.Why, tt.why) || (tt.why == "") != (r.Why == "") {
			t.Errorf("%s: the report is %+v", name, r)
		}
	}
	if r := b.Report(t.Context(), "elsewhere"); r != nil {
		t.Errorf("the report of a VM on another node is %+v", r)
	}
}
