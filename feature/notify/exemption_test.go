package notify

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
)

const oneDay = 24 * time.Hour

// exemptionBed has the customers alice, with the VMs web and db, and bob. The rule of "blocks" names only events of blocks, that of
// "exemptions" only those of exemptions, and the customers' rules name both.
type exemptionBed struct {
	*bed
	term  *leader
	texts map[string]string // the latest message of each recipient: in both languages, and as JSON
}

func newExemptionBed(t *testing.T) *exemptionBed {
	b := &exemptionBed{bed: newBed(t), texts: map[string]string{}}
	for _, vm := range [][3]string{{"web", "alice", "192.0.2.1"}, {"db", "alice", "192.0.2.2"}, {"shop", "bob", "192.0.2.3"}} {
		b.RunVM(vm[0], vm[0], "n1", vm[2])
		b.Apply(fsm.DeclareVM{ID: vm[0], Owner: vm[1]})
	}
	events := []string{blockLifted, blockStarted, exemptionGranted, exemptionEnding, exemptionEnded}
	b.tell("blocks", events[:2]...)
	b.tell("exemptions", events[2:]...)
	for _, owner := range []string{"alice", "bob"} {
		b.set("recipients/"+owner, Recipient{Channel: channel.Email, Address: owner + "@example.com"})
		b.set("rules/"+owner, Rule{Events: events, Recipients: []string{owner}, Owners: []string{owner}})
	}
	b.term = b.leader()
	b.term.run(time.Second)
	return b
}

func (b *exemptionBed) pass(d time.Duration) {
	b.Later(d)
	b.now = b.now.Add(d)
}

// expect checks the new events, after one leader has died with them undecided and two more have led.
func (b *exemptionBed) expect(want ...string) {
	b.t.Helper()
	b.term.run(decideEvery)
	for range 2 {
		b.term = b.leader()
		b.term.run(3 * time.Second)
	}
	var got []string
	for _, m := range b.messages() {
		for _, e := range m.Events {
			if e.ToOwner {
				e.facts = factsOf(b.View(), &e)
			}
			data, _ := json.Marshal(e)
			got = append(got, m.Recipient+" "+e.Type)
			b.texts[m.Recipient] = english().sentence(&e, time.UTC) + russian().sentence(&e, time.UTC) + string(data)
		}
	}
	for o := range kindMessage.Objects(b.View()) { // so that no repetition hides behind the id of an earlier message
		b.Apply(kindMessage.Delete(o.ID, 0))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		b.t.Fatalf("got %q, want %q", got, want)
	}
}

// reads checks a recipient's latest message. A text that begins with "!" must not be in it.
func (b *exemptionBed) reads(recipient string, texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		if text, hidden := strings.CutPrefix(text, "!"); strings.Contains(b.texts[recipient], text) == hidden {
			b.t.Errorf("%q is wrong in the message to %s: %s", text, recipient, b.texts[recipient])
		}
	}
}

// unblock adds a block, and unblocks it for three days.
func (b *exemptionBed) unblock(add fsm.AddBlock, only ...fsm.Target) *fsm.Exemption {
	b.Apply(fsm.Unblock{ID: b.Apply(add).Block.ID, Only: only, Duration: 3 * oneDay, Note: "ticket 7"})
	return slices.Collect(b.View().Exemptions())[0]
}

func toAll(event string) []string {
	return []string{"alice " + event, "blocks " + event, "exemptions " + event}
}

var (
	aliceUnpaid = fsm.AddBlock{Target: fsm.Target{Account: "alice"}, Reason: fsm.ReasonUnpaid}
	onlyWeb     = fsm.Target{VM: "web"}
)

func TestAnExemptVMIsWarnedOfItsOutage(t *testing.T) {
	b := newExemptionBed(t)
	e := b.unblock(aliceUnpaid, onlyWeb)
	end := stamp(e.EndsAt, time.UTC)
	b.expect(toAll(exemptionGranted)...)
	b.reads("alice", "exempted your server web from restrictions for an unpaid bill", "ограничений за неоплату",
		"!ticket", "!node:n1", "!Other")
	b.reads("blocks", "Block b1 will apply from "+end, "Заметка: ticket 7")
	b.Apply(fsm.ChangeExemption{ID: e.ID, Note: "ticket 8"})
	b.pass(47 * time.Hour)
	b.expect()
	b.pass(time.Hour)
	b.expect(toAll(exemptionEnding)...)
	b.reads("alice", "will apply from "+end, "All network traffic is blocked.", "С "+end)
	b.pass(time.Hour)
	b.expect()
	b.pass(23 * time.Hour)
	b.Apply(fsm.EndExemption{ID: e.ID})
	b.expect(toAll(exemptionEnded)...)
	b.reads("alice", "A restriction applies now.", "Весь сетевой трафик блокируется.")
}

func TestAPauseIsOneFact(t *testing.T) {
	b := newExemptionBed(t)
	e := b.unblock(aliceUnpaid)
	b.expect("alice block_lifted", "blocks block_lifted", "exemptions exemption_granted")
	b.pass(2 * oneDay)
	b.expect(toAll(exemptionEnding)...)
	b.pass(oneDay)
	paused, _ := b.View().Block("b1")
	b.Apply(fsm.FireBlock{ID: "b1", Revision: paused.Revision, At: e.EndsAt})
	b.expect("alice block_started", "blocks block_started")
	b.Apply(fsm.EndExemption{ID: e.ID})
	b.expect("exemptions exemption_ended")
}

// In each case block b1 is lifted, either by the exemption or beside it. Ann's rule names both events.
func TestOnlyTheEndOfItsOwnBlockReplacesTheStartOfAnExemption(t *testing.T) {
	alice, db := fsm.Target{Account: "alice"}, fsm.Target{VM: "db"}
	network := func(p string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(p)} }
	const one, both = blockLifted, blockLifted + " " + exemptionGranted
	for name, c := range map[string]struct {
		blocked, exempt fsm.Target
		reason, want    string
	}{
		"the same VM":         {onlyWeb, onlyWeb, fsm.ReasonUnpaid, one},
		"a VM of the account": {onlyWeb, alice, fsm.ReasonUnpaid, one},
		"the same network":    {network("192.0.2.0/30"), network("192.0.2.0/30"), fsm.ReasonUnpaid, one},
		"another VM":          {db, onlyWeb, fsm.ReasonUnpaid, both},
		"another account":     {fsm.Target{Account: "bob"}, alice, fsm.ReasonUnpaid, both},
		"another network":     {network("192.0.2.4/30"), network("192.0.2.0/30"), fsm.ReasonUnpaid, both},
		"another reason":      {onlyWeb, onlyWeb, fsm.ReasonAbuse, both},
	} {
		b := newExemptionBed(t)
		b.tell("ann", blockLifted, exemptionGranted)
		b.Apply(fsm.AddBlock{Target: c.blocked, Reason: c.reason, Force: true})
		ops := []fsm.Op{fsm.GrantExemption{Subject: c.exempt, From: fsm.Cause{Reason: fsm.ReasonUnpaid}, Duration: 3 * oneDay}}
		if c.want == both {
			ops = append(ops, fsm.LiftBlock{ID: "b1"})
		}
		b.Apply(fsm.Batch{Ops: ops})
		b.term.run(3 * time.Second)
		var got []string
		for _, m := range b.messages() {
			for _, e := range m.Events {
				if m.Recipient == "ann" {
					got = append(got, e.Type)
				}
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestARuleOutsideItsDaysHidesNoExemption(t *testing.T) {
	b := newExemptionBed(t)
	weekly := Rule{Events: []string{blockLifted}, Recipients: []string{"deleted", "exemptions"}, Days: b.anotherDay()}
	b.Apply(kindRule.Put("weekly", weekly, nil))
	b.unblock(aliceUnpaid)
	b.expect("alice block_lifted", "blocks block_lifted", "exemptions exemption_granted")
}

func TestANewEndOfAnExemptionIsAnnounced(t *testing.T) {
	b := newExemptionBed(t)
	e := b.unblock(aliceUnpaid, onlyWeb)
	b.expect(toAll(exemptionGranted)...)
	b.tell("outages", blockSet+":unpaid")
	b.pass(oneDay)
	b.expect()
	b.Apply(fsm.ChangeExemption{ID: e.ID, Duration: time.Hour})
	b.expect(append(toAll(exemptionGranted), "outages exemption_ending")...)
	b.Apply(fsm.ChangeExemption{ID: e.ID, Duration: 5 * oneDay})
	b.expect(toAll(exemptionGranted)...)
	b.pass(4 * oneDay)
	b.expect(append(toAll(exemptionEnding), "outages exemption_ending")...)
}

func TestNoOutageIsAnnouncedAfterPayment(t *testing.T) {
	b := newExemptionBed(t)
	b.unblock(aliceUnpaid, onlyWeb)
	b.expect(toAll(exemptionGranted)...)
	b.Apply(fsm.LiftBlock{ID: "b1"})
	b.expect("alice block_lifted", "blocks block_lifted")
	b.pass(2 * oneDay)
	b.expect("alice exemption_ending", "exemptions exemption_ending")
	b.reads("alice", "No restriction is planned", "!will apply")
}

func TestExemptionsStayWithTheirCustomer(t *testing.T) {
	for name, c := range map[string]struct {
		op   fsm.Op
		want []string
	}{
		"sale":      {fsm.DeclareVM{ID: "web", Owner: "bob"}, []string{"exemptions exemption_ended"}},
		"reused id": {fsm.Batch{Ops: []fsm.Op{fsm.ReplaceVM{ID: "web"}, fsm.DeclareVM{ID: "web", Owner: "bob"}}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			b := newExemptionBed(t)
			b.unblock(aliceUnpaid, onlyWeb)
			b.Apply(c.op) // before the start is announced
			b.expect(c.want...)
			b.pass(2 * oneDay)
			b.expect()
			for e := range b.View().Exemptions() {
				b.Apply(fsm.EndExemption{ID: e.ID})
			}
			b.expect()
		})
	}
}

func TestCarriedOverExemptionsAreNoNews(t *testing.T) {
	b := newExemptionBed(t)
	b.Apply(fsm.RestoreExemption{Exemption: fsm.Exemption{
		ID: "e1", Subject: onlyWeb, From: fsm.Cause{Reason: "fraud"}, CreatedAt: b.now.UTC(), EndsAt: b.now.UTC().Add(3 * oneDay),
	}})
	b.Apply(fsm.MoveExemptions{From: "web", To: "db"})
	b.expect()
	b.pass(2 * oneDay)
	b.expect("alice exemption_ending", "exemptions exemption_ending")
	b.reads("alice", "your server db from one of our restrictions", "!fraud")
	b.reads("exemptions", "fraud")
}

func TestEachCustomerInAnExemptNetworkIsNotified(t *testing.T) {
	b := newExemptionBed(t)
	network := func(p string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(p)} }
	b.unblock(fsm.AddBlock{Target: network("192.0.2.0/28"), Reason: fsm.ReasonLegal, MailCustomer: "yes", Force: true},
		network("192.0.2.0/30"))
	b.expect("alice exemption_granted", "blocks exemption_granted", "bob exemption_granted", "exemptions exemption_granted")
	b.reads("bob", "shop", "!legal", "!alice")
}

func TestExemptionsAreFoundWithoutTheFeed(t *testing.T) {
	b := newExemptionBed(t)
	old := b.unblock(aliceUnpaid, onlyWeb)
	feed := exemptionFeed{previous: b.View()}
	b.Apply(fsm.EndExemption{ID: old.ID})
	b.Apply(fsm.GrantExemption{Subject: onlyWeb, From: fsm.Cause{Incident: "mail"}})
	got := feed.changes(b.View(), feed.missedEvents(b.View()))
	if len(got) != 2 || got[0].event != exemptionGranted || got[1].event != exemptionEnded || got[1].ID != old.ID {
		t.Errorf("got %+v, want a start and the end of %s", got, old.ID)
	}
}
