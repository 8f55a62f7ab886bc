//test:race notifications are sent in parallel

package notify

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/tenancy"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// accountBed has a VM of alice and one of bob, and a webhook whose rule selects everything.
type accountBed struct {
	*bed
	inbox *receiver
	term  *leader
}

func newAccountBed(t *testing.T, account string) *accountBed {
	b := &accountBed{bed: newBed(t), inbox: newReceiver(t)}
	var history []tenancy.Change
	for _, vm := range [][3]string{{"a1", "alice", "192.0.2.1"}, {"b1", "bob", "192.0.2.2"}} {
		b.RunVM(vm[0], vm[0], "n1", vm[2])
		b.Apply(fsm.DeclareVM{ID: vm[0], Owner: vm[1]})
		history = append(history, tenancy.Change{VM: vm[0], At: b.now.Add(-time.Hour), Index: 1, Owner: vm[1]})
	}
	b.Apply(fsmtest.PutObject(tenancy.Object, "1", history, 0))
	b.assign(account)
	b.set("rules/all", Rule{Events: append(customerEventTypes(), decision, problem, hourly, daily), Recipients: []string{"hook"}})
	b.term = b.leader()
	b.term.run(time.Second)
	return b
}

func (b *accountBed) assign(account string) {
	b.set("recipients/hook", Recipient{Channel: channel.Webhook, Address: b.inbox.URL, Secret: testSecret, Account: account})
}

func (b *accountBed) block(target fsm.Target, reason string) {
	b.Apply(fsm.AddBlock{Target: target, Reason: reason, Note: "for the staff"})
}

// arrives sends all messages, and compares the events at the receiver in any order.
func (b *accountBed) arrives(want ...string) {
	b.t.Helper()
	b.term.run(3 * time.Second)
	b.sender("n1").round(b.t, b.now)
	b.inbox.mu.Lock()
	defer b.inbox.mu.Unlock()
	var got []string
	for _, doc := range b.inbox.bodies {
		for _, e := range doc.Events {
			got = append(got, strings.TrimSpace(e.Type+" "+e.VM+" "+e.Kind))
			if e.Text+e.Policy+e.Link != "" || strings.Contains(e.By, ":") || doc.Count != len(doc.Events) {
				b.t.Errorf("the customer gets %+v", doc)
			}
		}
	}
	b.inbox.bodies = nil
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		b.t.Errorf("arrived: %q, want %q", got, want)
	}
}

func TestAnAccountsRecipientGetsOnlyItsOwnEvents(t *testing.T) {
	b := newAccountBed(t, "bob")
	for vm, owner := range map[string]string{"a1": "alice", "b1": "bob"} {
		b.block(fsm.Target{VM: vm}, "abuse")
		b.Apply(fsmtest.PutObject(incident.Object, vm, incident.Incident{VM: vm, Owner: owner, Kind: "mail", Began: b.now}, 0))
		b.propose(vm, vm, "for the staff")
	}
	b.arrives("block_set b1 abuse", "incident b1 mail")
	b.block(fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/24")}, "abuse") // the reason may be about alice
	b.arrives("block_set b1")
	b.block(fsm.Target{VM: "b1"}, "suspected-fraud")
	b.arrives("block_set b1")

	later := b.now.Add(48 * time.Hour)
	if reports := (condition{"n1": {heard: true}, "n2": {heard: true}}).reports(b.View(), b.now, later); len(reports) > 0 {
		t.Error("the customer gets the state of the fleet")
	}
	leaderless := alone{sender: b.sender("n1")}
	leaderless.write(b.View(), b.now, later)
	if len(leaderless.messages) > 0 {
		t.Error("the customer learns that the fleet has no leader")
	}

	b.set("rules/all", Rule{Events: []string{blockSet}, Recipients: []string{"hook"}, Owners: []string{"alice"}})
	b.block(fsm.Target{Account: "alice"}, "unpaid")
	b.block(fsm.Target{Account: "bob"}, "unpaid")
	b.arrives()
	if _, body := b.call(http.MethodGet, "/v1/notify", nil); !strings.Contains(body, "it sends nothing to hook") {
		t.Errorf("no warning in %s", body)
	}
}

func TestAnAccountsRecipientGetsNothingFromBeforeASale(t *testing.T) {
	b := newAccountBed(t, "bob")
	b.block(fsm.Target{VM: "a1"}, "abuse")
	b.Apply(fsm.DeclareVM{ID: "a1", Owner: "bob"}) // before the leader has read the block's event
	b.arrives()
}

func TestAnAccountsRecipientGetsNothingOfAnEarlierVMWithTheSameID(t *testing.T) {
	b := newAccountBed(t, "bob")
	b.block(fsm.Target{VM: "a1"}, "abuse")
	b.Apply(fsm.ObserveVM{ID: "a1", Node: "n1", Phase: fsm.PhaseGone, Epoch: 1})
	b.Apply(fsm.ReplaceVM{ID: "a1"})
	b.Apply(fsm.DeclareVM{ID: "a1", Owner: "bob"})
	b.arrives()
}

func TestQueuedMessagesAreCheckedAgainstTheAccount(t *testing.T) {
	for _, before := range []string{"", "alice"} {
		b := newAccountBed(t, before)
		b.block(fsm.Target{VM: "a1"}, "abuse")
		b.term.run(3 * time.Second)
		b.assign("bob")
		b.block(fsm.Target{VM: "b1"}, "unpaid")
		b.arrives("block_set b1 unpaid")
		if !slices.ContainsFunc(b.messages(), func(m stored) bool { return m.State == failed && strings.Contains(m.Answer, "withheld") }) {
			t.Errorf("no message is marked as withheld: %s", b.summary())
		}
	}
}

func TestARecipientKeepsItsAccountWhileAWiderRuleNamesIt(t *testing.T) {
	b := newAccountBed(t, "bob")
	to := Recipient{Channel: channel.Email, Address: "bob@example.com"}
	if status, body := b.call(http.MethodPut, "/v1/notify/recipients/hook", to); status != http.StatusConflict {
		t.Errorf("%d %s", status, body)
	}
	b.set("rules/all", Rule{Events: []string{blockSet}, Recipients: []string{"hook"}, Owners: []string{"bob"}})
	b.set("recipients/hook", to)

	to.Account = "alice"
	b.set("recipients/hook", to)
	if customers.WritesFrom(b.View(), "bob", to.Address) || !customers.WritesFrom(b.View(), "alice", to.Address) {
		t.Error("the address must be a contact of its own account, and of no other")
	}
}

func TestAnAccountIsWarnedOfItsFullVolume(t *testing.T) {
	b := newAccountBed(t, "bob")
	for app, account := range map[string]string{"wiki": "alice", "shop": "bob"} {
		b.Apply(customers.KindFullVolume.Put(app, customers.FullVolume{Account: account, Percent: 83}, nil))
	}
	b.term.run(3 * time.Second)
	for _, m := range b.messages() {
		if subject, _ := write(&m.Message, &Recipient{}); !strings.Contains(subject, "app shop (bob) is 83 % full") {
			t.Errorf("the subject is %q", subject)
		}
	}
	b.arrives(volumeFull)
}
