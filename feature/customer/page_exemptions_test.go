package customer

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestThePageSaysWhatFollowsAnExemption(t *testing.T) {
	b := newBed(t)
	end := time.Now().Add(72 * time.Hour)
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: fsm.ReasonUnpaid})
	b.Apply(fsm.Unblock{ID: "b1", Only: []fsm.Target{{VM: "web"}, {VM: "db"}}, Until: end, Note: "ticket 7"})
	b.shows("alice", "Exempt from restrictions for an unpaid bill.", "will apply from "+stamp(end), "A restriction is planned.",
		"apart from the exemptions", "!ticket", "!node:n1")
	b.shows("bob", "!Exempt")
	b.Apply(fsm.PatchBlock{ID: "b1", EndsAt: &end})
	b.shows("alice", "No restriction is planned", "!will apply", "!A restriction is planned.")
	b.later.Store(int64(73 * time.Hour))
	b.shows("alice", "!Exempt")
}

func TestALongerExemptionKeepsPortsOpen(t *testing.T) {
	b := newBed(t)
	mail := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	closed := b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: mail}}).Block
	b.Apply(fsm.GrantExemption{Subject: fsm.Target{VM: "shop"}, From: fsm.CauseOf(closed), Duration: time.Hour})
	b.shows("bob", "Exempt from the block on outgoing mail (TCP 25).", "will apply from")
	b.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "bob"}, From: fsm.CauseOf(closed)})
	b.shows("bob", "No restriction is planned", "!will apply from")
}

func TestThePageHidesCausesOfExemptions(t *testing.T) {
	b := newBed(t)
	web := fsm.Target{VM: "web"}
	b.Apply(fsm.GrantExemption{Subject: web, From: fsm.Cause{Incident: "report_child_abuse"}})
	b.shows("alice", "!Exempt")
	b.Apply(fsm.GrantExemption{Subject: web, From: fsm.Cause{Reason: "fraud"}, Duration: time.Hour})
	address := fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.1/32")}
	b.Apply(fsm.GrantExemption{Subject: address, From: fsm.Cause{On: fsm.Target{List: "bots"}}})
	b.shows("alice", "Exempt from one of our restrictions.", "web (192.0.2.1)", "!fraud", "!bots")

	b.Apply(fsm.AddBlock{Target: web, Reason: fsm.ReasonLegal, MailCustomer: "yes"})
	b.give("web", "bob", "192.0.2.1")
	b.shows("bob", "!Exempt")
	b.Apply(fsm.Unblock{ID: "b1", Duration: time.Hour})
	b.shows("bob", "Exempt from one of our restrictions.", "!legal")
	b.shows("alice", "!Exempt")
}
