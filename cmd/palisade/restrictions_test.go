package main

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/testnet"
)

// restrictEverything returns a state with a VM on each kind of NIC, and every kind of restriction on each VM.
func restrictEverything(t *testing.T) (*fsm.View, map[string][]fsm.NIC) {
	t.Helper()
	f := apitest.New(t)
	f.Form()
	f.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	settings := fsm.DefaultSettings()
	settings.SourceGuard = true
	f.Apply(fsm.PutSettings{Settings: settings})
	nics := map[string][]fsm.NIC{
		"bridged":  {{MAC: fsm.MAC{2, 1}, Tap: "vnet1", Network: fsm.NetworkBridge}},
		"routed":   {{MAC: fsm.MAC{2, 2}, Tap: "rt0", Network: fsm.NetworkRouted}},
		"macvtap":  {{MAC: fsm.MAC{2, 3}, Tap: "lo", Network: fsm.NetworkMacvtap}},
		"starting": {{MAC: fsm.MAC{2, 5}, Network: fsm.NetworkBridge}},
		"venet":    {{}},
		"unknown":  {{MAC: fsm.MAC{2, 4}, Tap: "vnet4", Network: fsm.NetworkBridge}},
	}
	for id, interfaces := range nics {
		if n := interfaces[0].MAC[1]; id != "unknown" {
			interfaces[0].Addresses = []netip.Addr{netip.AddrFrom4([4]byte{203, 0, 113, n}), netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 15: n})}
		}
		f.Apply(fsm.ObserveVM{ID: id, NICs: interfaces, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
		f.Apply(fsm.DeclareVM{ID: id, Owner: "ann"})
		f.Apply(fsm.PutObject{Kind: "app", ID: id, Data: `{"account":"ann","network":"10.64.1.0/24","links":[{"vm":"` + id + `","ports":[80]}]}`})
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Terms: fsm.Terms{Kind: fsm.Gate}})
		f.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e6}, PublicOnly: true}})
		office := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8:f::1/128")}}
		f.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: id}, Terms: fsm.Terms{From: office, NewOnly: true}})
		f.Apply(fsm.PutObject{Kind: "answer", ID: id, Data: `{"vm":"` + id + `","in_force":[{"kind":"sources","parameter":"192.0.2.9"}]}`})
	}
	f.Apply(fsm.DeclareVM{ID: "routed", Owner: "ann", Addresses: []netip.Prefix{
		netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("2001:db8:7::/64"),
	}})
	f.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
	f.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:other", Data: "{}"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1000}}})
	ports := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}, {Protocol: 17, First: 135, Last: 139}, {Protocol: 47}}
	f.Apply(fsm.DescribeList{Name: "cn"})
	listed := fsm.AppendPacked(fsm.AppendPacked(nil, netip.MustParsePrefix("100.0.0.0/15")), netip.MustParsePrefix("2001:db9::/32"))
	f.Apply(fsm.PatchList{Name: "cn", Add: listed})
	f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{From: &fsm.Senders{List: "cn"}, NewOnly: true}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{ToAccount: "ann"},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: ports, ExceptFrom: &fsm.Senders{List: "cn"}}})
	closed := f.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Ports: ports}}).Block.ID
	f.Apply(fsmtest.PutObject(fsm.ObjectException, "e1", fsm.Exception{Block: closed, VM: "venet"}, 0))
	f.Apply(fsmtest.PutObject(fsm.ObjectException, "e2", fsm.Exception{Block: closed, Remote: "192.0.2.0/24"}, 0))
	return f.View(), nics
}

// Admins save their firewall with "nft list ruleset". If nft refused one of our tables, the node would boot without a firewall.
func TestEveryRestrictionLoadsAsNftPrintsIt(t *testing.T) {
	view, nics := restrictEverything(t)
	log := slog.New(slog.DiscardHandler)
	clock := feature.Clock{ConfirmedNow: func() (time.Time, bool) { return time.Now(), true }}
	for _, f := range features() {
		for _, r := range f.New(feature.Node{Log: log, DataDir: t.TempDir(), Now: time.Now, Extras: feature.Extras{clock}}).Restrictions {
			t.Run(r.Names().Table, func(t *testing.T) {
				ns, now := testnet.NewNamespace(t), time.Now()
				tables := nft.NewTables(nft.Options{NetNS: ns.FD})
				t.Cleanup(func() { _ = tables.Close() })
				o := restrict.Options{Kernel: tables.Open(r.Names().Table), Dir: t.TempDir(), Links: links.New(log)}
				o.Now = func() time.Time { return now }
				o.Links.Set(links.Link{Index: 1, Name: "lo"})
				featuretest.Open(t, r, o)
				for range 2 { // some rules come later
					featuretest.Sync(t, r, featuretest.Current(view, nics))
					now = now.Add(time.Minute)
				}
				want := "hook egress" // for the macvtap
				if r.Names().Table == "app_links" {
					want = "ether saddr 02:05:00:00:00:00" // a macvtap can't be linked, but the VM that is starting can
				}
				if !strings.Contains(ns.Run("nft", "list", "ruleset"), want) {
					t.Fatalf("its rules lack %q; add it to restrictEverything", want)
				}
				ns.ReloadRuleset()
				if _, err := r.Boot(t.Context(), o.Kernel, o.Dir); err != nil {
					t.Fatal(err)
				}
				if rules := ns.Run("nft", "list", "ruleset"); strings.Contains(rules, "vnet1") {
					t.Errorf("after a boot, the rules name a VM's interface:\n%s", rules)
				}
				ns.ReloadRuleset()
			})
		}
	}
}
