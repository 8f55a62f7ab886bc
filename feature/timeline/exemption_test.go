package timeline

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestExemptionsAreInTheTimeline(t *testing.T) {
	b := newBed(t)
	web := fsm.Target{VM: "vm-1"}
	b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct-1"}, Reason: fsm.ReasonUnpaid})
	b.Apply(fsm.Unblock{ID: "b1", Only: []fsm.Target{web}, Duration: time.Hour, Note: "promised"})
	id := b.View().ExemptionsOn(web)[0].ID
	b.Apply(fsm.ChangeExemption{ID: id, Duration: 2 * time.Hour})
	b.Apply(fsm.LiftBlock{ID: "b1", Note: "paid"})
	b.Apply(fsm.EndExemption{ID: id})
	mail := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	closed := b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: mail}}).Block
	e := b.Apply(fsm.GrantExemption{Subject: web, From: fsm.CauseOf(closed), Block: closed.ID}).Exemption
	b.Apply(fsm.EndExemption{ID: e.ID})
	b.Apply(fsm.RestoreExemption{Exemption: *e})
	b.Apply(fsm.MoveExemptions{From: "vm-1", To: "vm-2"})
	b.Apply(fsm.GrantExemption{Subject: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.7/32")}, From: fsm.Cause{Reason: fsm.ReasonAttack}})
	b.Apply(fsm.GrantExemption{Subject: web, From: fsm.Cause{Incident: "mail", Rate: 9, Remote: netip.MustParsePrefix("198.51.100.1/32")}})

	line, _ := b.get("vm=web", "root")
	var got []string
	for _, m := range slices.Backward(line.Items) {
		if m.Exemption != nil {
			got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s: %s %s", m.Type, m.Event, m.Exemption.What, m.Note)))
		} else if m.UnblockNote != "" {
			got = append(got, m.Type+" "+m.UnblockNote)
		}
		if m.Type == "exception" && (m.Block != closed.ID || m.Effect == nil) {
			t.Errorf("the exception lacks its block: %+v", m)
		}
	}
	want := []string{
		"exemption began: blocks for unpaid promised", "block_changed promised", "exemption changed: blocks for unpaid promised",
		"block_lifted paid", "exemption ended: blocks for unpaid promised",
		"exception began: closed ports tcp/25 out for manual", "exception ended: closed ports tcp/25 out for manual",
		"exemption began: bans", "exemption began: responses to mail up to 9 towards 198.51.100.1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestABulkPauseIsTwoMoments(t *testing.T) {
	b := newBed(t)
	var pauses fsm.Batch
	for _, vm := range []string{"vm-1", "vm-2"} {
		id := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: vm}, Reason: fsm.ReasonUnpaid}).Block.ID
		pauses.Ops = append(pauses.Ops, fsm.Unblock{ID: id, Duration: time.Hour})
	}
	b.Apply(pauses)
	line, _ := b.get("group=true", "root")
	if m := line.Items; m[0].Type != "block_paused" || m[0].Count != 2 || m[1].Type != "exemption" || m[1].Count != 2 {
		t.Errorf("got %s", summary(line))
	}
}
