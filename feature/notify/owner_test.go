package notify

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestABlockedNetworkIsToldToAllItsCustomers: each customer with VMs in the network gets a message, without the note, which is for the
// staff. The staff get one message, not one for each customer.
func TestABlockedNetworkIsToldToAllItsCustomers(t *testing.T) {
	b := newBed(t)
	for i, who := range []string{"one", "two", "other", "staff"} {
		b.set("recipients/"+who, Recipient{Channel: channel.Email, Address: who + "@example.com"})
		rule := Rule{Events: []string{"block_set", "block_lifted"}, Recipients: []string{who}}
		if who != "staff" {
			rule.Owners = []string{who}
			for _, vm := range []string{"a", "b"} {
				b.RunVM(who+vm, who+vm, "n1", fmt.Sprintf("192.0.%d.%d", 2+i/2, 10*i+int(vm[0]-'a')+1))
				b.Apply(fsm.DeclareVM{ID: who + vm, Owner: who})
			}
		}
		b.set("rules/"+who, rule)
	}
	l := b.leader()
	l.run(time.Second)
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/24")}, Reason: "abuse", Note: "internal"}).Block
	l.run(3 * time.Second)
	b.Apply(fsm.LiftBlock{ID: block.ID})
	l.run(3 * time.Second)
	received := map[string]int{}
	for _, m := range b.messages() {
		received[m.Recipient] += m.Count
		for _, e := range m.Events {
			if m.Recipient != "staff" && (e.Owner != m.Recipient || e.Text != "") {
				t.Errorf("%s is told %+v", m.Recipient, e)
			}
		}
	}
	if want := map[string]int{"one": 2, "two": 2, "staff": 2}; !maps.Equal(received, want) {
		t.Errorf("told %v, want %v", received, want)
	}
}

// TestABuyerIsNotToldOfTheSellersAbuse sells a VM during an incident and a block. Only the staff are told of their end.
func TestABuyerIsNotToldOfTheSellersAbuse(t *testing.T) {
	b := newBed(t)
	for _, who := range []string{"seller", "buyer", "staff"} {
		b.set("recipients/"+who, Recipient{Channel: channel.Email, Address: who + "@example.com"})
		rule := Rule{Events: []string{"incident", "incident_over", "block_lifted"}, Recipients: []string{who}}
		if who != "staff" {
			rule.Owners = []string{who}
		}
		b.set("rules/"+who, rule)
	}
	b.RunVM("101", "web", "n1", "192.0.2.7")
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "seller"})
	l := b.leader()
	l.run(time.Second)
	spam := incident.Incident{VM: "101", Name: "web", Owner: "seller", Node: "n1", Kind: "mail", Began: b.now.UTC(), Peak: 200}
	write := func() { b.Apply(fsmtest.PutObject(incident.Object, "20261221-120000-1", spam, 0)) }
	write()
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "abuse", Note: "spam"}).Block
	l.run(3 * time.Second)

	now := time.Now()
	b.Apply(fsmtest.PutObject(tenancy.Object, "1", []tenancy.Change{
		{VM: "101", At: now.Add(-time.Hour), Index: 1, Name: "web", Owner: "seller"},
		{VM: "101", At: now.Add(time.Second), Index: 2, Name: "web", Owner: "buyer"},
	}, 0))
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "buyer"})
	spam.Ended = new(b.now.UTC())
	write()
	b.Apply(fsm.LiftBlock{ID: block.ID})
	l.run(3 * time.Second)
	received := map[string]int{}
	for _, m := range b.messages() {
		received[m.Recipient] += m.Count
		for _, e := range m.Events {
			if e.Owner != "seller" || e.Former != (e.Type != incidentBegun) {
				t.Errorf("%s is told of %+v", m.Recipient, e)
			}
		}
	}
	if received["seller"] != 1 || received["buyer"] != 0 || received["staff"] != 3 {
		t.Errorf("messages: %v", received)
	}
}

// TestNotesOfBlocksAreForStaff sends messages about a block to three recipients: a customer, a member of the staff, and one with rules of
// both kinds.
func TestNotesOfBlocksAreForStaff(t *testing.T) {
	b := newBed(t)
	for who, owners := range map[string][]string{"customer": {"acct-1"}, "staff": nil, "both": {"acct-1"}} {
		b.set("recipients/"+who, Recipient{Channel: channel.Email, Address: who + "@example.com"})
		b.set("rules/"+who, Rule{Events: []string{"block_set"}, Recipients: []string{who}, Owners: owners})
	}
	b.set("rules/more", Rule{Events: []string{"block_set:abuse"}, Recipients: []string{"both"}})
	b.RunVM("101", "web", "n1", "192.0.2.7")
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "acct-1"})
	l := b.leader()
	l.run(time.Second)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "abuse", Note: "the police has asked"})
	l.run(3 * time.Second)
	got := map[string]string{}
	for _, m := range b.messages() {
		for _, e := range m.Events {
			got[m.Recipient] += e.Type + " " + e.Text
		}
	}
	const whole = "block_set the police has asked"
	if want := map[string]string{"customer": "block_set ", "staff": whole, "both": whole}; !maps.Equal(got, want) {
		t.Errorf("they are told %q, want %q", got, want)
	}
}

// TestASellerIsToldOfTheOtherVMs blocks a network with two VMs of an account, which then sells the first of them. The account is still told
// that the block of the other one has ended.
func TestASellerIsToldOfTheOtherVMs(t *testing.T) {
	b := newBed(t)
	for i, id := range []string{"101", "102"} {
		b.RunVM(id, id, "n1", fmt.Sprint("192.0.2.", 7+i))
		b.Apply(fsm.DeclareVM{ID: id, Owner: "seller"})
	}
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/24")}, Reason: "abuse"}).Block
	network := []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}
	b.Apply(fsmtest.PutObject(tenancy.Object, "1", []tenancy.Change{
		{VM: "101", At: time.Now().Add(-time.Hour), Index: 1, Name: "101", Owner: "seller", Addresses: network},
		{VM: "101", At: time.Now().Add(time.Second), Index: 2, Name: "101", Owner: "buyer", Addresses: network},
	}, 0))
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "buyer"})
	b.Apply(fsm.LiftBlock{ID: block.ID})
	lifted, _ := b.View().Block(block.ID)
	rule := Rule{Events: []string{blockLifted}, Owners: []string{"seller"}}
	var received []string
	for _, e := range new(finder).blockOccurrences(b.View(), lifted, fsm.EventBlockLifted) {
		if rule.matches(e) {
			received = append(received, e.VM)
		}
	}
	if !slices.Equal(received, []string{"102"}) {
		t.Errorf("the seller is told of %q, want the VM that was not sold", received)
	}
}
