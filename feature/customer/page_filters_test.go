package customer

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func sendersAt(prefix string) *fsm.Senders {
	return &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(prefix)}}
}

func TestThePageShowsFiltersAsFilters(t *testing.T) {
	b := newBed(t)
	ssh := []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "web"}, Terms: fsm.Terms{From: sendersAt("203.0.113.7/32")}, Note: "ticket 7"})
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToAccount: "alice"},
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: ssh, ExceptFrom: sendersAt("198.51.100.0/24")}})
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "db"}, Terms: fsm.Terms{From: sendersAt("203.0.113.66/32")}, Incident: "flood_in"})
	b.shows("alice", "All your VMs and apps are online.", "Filters for incoming traffic", "Traffic from some addresses is blocked.",
		"203.0.113.7", "open only to some addresses: TCP 22 (SSH).", "198.51.100.0/24", "have attacked", "!203.0.113.66", "!ticket",
		"!restricted")
	b.shows("bob", "!Filters", "!203.0.113.7")

	b.give("web", "bob", "192.0.2.1")
	b.shows("bob", "!Filters", "!203.0.113.7")
}

func TestThePageHidesThePeersOfAnEarlierVMWithTheSameID(t *testing.T) {
	b := newBed(t)
	b.RunVM("pve-100", "mail", "n1", "192.0.2.9")
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "pve-100"}, Terms: fsm.Terms{From: sendersAt("203.0.113.7/32")}, PublicNote: "Dear Ann"})
	old, _ := b.View().VM("pve-100")
	b.Apply(fsm.ObserveVM{ID: old.ID, Node: "n1", Phase: fsm.PhaseRunning, Epoch: old.Epoch,
		Reuse: &fsm.Reuse{Revision: old.Revision, Owner: "bob"}})
	b.shows("bob", "Filters for incoming traffic", "!203.0.113.7", "!Dear Ann")
}

func TestThePageShowsAListForAllVMsAsARule(t *testing.T) {
	b := newBed(t)
	b.Apply(fsm.DescribeList{Name: "faraway"})
	b.Apply(fsm.PatchList{Name: "faraway", Add: fsm.AppendPacked(nil, netip.MustParsePrefix("203.0.113.0/24"))})
	b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{From: &fsm.Senders{List: "faraway"}, NewOnly: true}})
	b.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "bob"}, From: fsm.Cause{On: fsm.Target{List: "faraway"}}})
	b.shows("alice", "Rules for all customers", "New connections from some addresses are blocked.", "!faraway", "!Filters")
	b.shows("bob", "Exempt from", "!Rules for all customers", "!faraway")
}
