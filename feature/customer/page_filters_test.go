package customer

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func sendersAt(prefix string) *fsm.Senders {
	return &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(prefix)}}
}

func TestThePageShowsFiltersAsFilters(t *testing.T) {
	b := newBed(t)
	ssh := []fsm.PortRange{{Protocol: 6, First: 22, Last: 22}}
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "web"}, Terms: fsm.Terms{From: sendersAt("203.0.113.7/32")}, Note: "ticket 7"})
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToAccount: "alice"}, PublicNote: "Dear Alice",
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: ssh, ExceptFrom: sendersAt("198.51.100.0/24")}})
	b.Apply(fsm.AddBlock{Target: fsm.Target{ToVM: "db"}, Terms: fsm.Terms{From: sendersAt("203.0.113.66/32")}, Incident: "flood_in"})
	b.shows("alice", "All your VMs and apps are online.", "Filters for incoming traffic", "Traffic from some addresses is filtered out.",
		"203.0.113.7", "open only to some addresses: TCP 22 (SSH).", "198.51.100.0/24", "have attacked", "!203.0.113.66", "!ticket",
		"!restricted")
	b.shows("bob", "!Filters", "!203.0.113.7")

	b.give("web", "bob", "192.0.2.1") // no person confirms it
	b.shows("bob", "Filters for incoming traffic", "TCP 22 (SSH)", "!203.0.113.7", "!198.51.100.0", "!Dear Alice")
	b.ApplyAsStaff(fsm.DeclareVM{ID: "web", Owner: "bob", OwnerOnly: true, NewCustomer: true})
	b.shows("bob", "!Filters", "!203.0.113.7")
}

func TestThePageHidesTheSendersOfAnEarlierVMWithTheSameID(t *testing.T) {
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
	b.shows("alice", "Rules for all customers", "New connections from some addresses are filtered out.", "!faraway", "!Filters")
	b.shows("bob", "Exempt from", "!Rules for all customers", "!faraway")
}

func TestThePageWordsNoProtectionAsAPunishment(t *testing.T) {
	b := newBed(t)
	b.give(fsmtest.FormVM, fsmtest.FormAccount, fsmtest.FormAddress)
	b.Apply(fsm.DescribeList{Name: fsmtest.FormList})
	b.Apply(fsm.PatchList{Name: fsmtest.FormList, Add: fsm.AppendPacked(nil, netip.MustParsePrefix("198.51.100.0/24"))})
	forms := fsmtest.Protections(t)
	for i, f := range forms {
		f.Add.Reason = fsm.ReasonAttack
		if i%2 == 1 {
			f.Add.Reason, f.Add.StartsAt = "manual", time.Now().Add(time.Hour)
		}
		b.Apply(f.Add)
	}
	for _, tag := range []string{"en", "de", "ru"} {
		_, page := b.visit(b.link(fsmtest.FormAccount)+"?lang="+tag, "")
		_, page, _ = strings.Cut(page, "<main>")
		if cards := strings.Count(page, "<article>"); cards != len(forms) {
			t.Errorf("the page shows %d of %d blocks", cards, len(forms))
		}
		fsmtest.WantNoPunishment(t, "each block", page)
	}
}
