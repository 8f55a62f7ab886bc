package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestStaffAreToldWhatABlockDoes(t *testing.T) {
	mail := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	for want, op := range map[string]fsm.AddBlock{
		"cut off":                                       {Terms: fsm.Terms{Kind: fsm.Drop}},
		"cut off with an error for senders":             {Terms: fsm.Terms{Kind: fsm.Reject}},
		"cut off behind a suspension page":              {Terms: fsm.Terms{Kind: fsm.Redirect}},
		"slowed down to 2.5 Mbit/s on public networks":  {Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 2_500_000}, PublicOnly: true}},
		"barred from using tcp/25 for outgoing traffic": {Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: mail}},
		"protected with a limit on new connections":     {Terms: fsm.Terms{Kind: fsm.Gate}},
	} {
		b, chat := newBed(t), newMattermost(t)
		b.set("recipients/noc", chat.hook())
		b.set("rules/noc", Rule{Events: []string{blockSet, blockLifted}, Recipients: []string{"noc"}})
		b.RunVM("101", "shop", "n1", "192.0.2.7")
		op.Target.VM = "101"
		b.Apply(fsm.LiftBlock{ID: b.Apply(op).Block.ID})
		b.leader().run(3 * time.Second)
		b.sender("n1").round(t, b.now)
		got := strings.Join(chat.posts, "")
		if !strings.Contains(got, "shop was "+want+" by ") || !strings.Contains(got, "Its effect was: "+want+".") {
			t.Errorf("the chat has %q, want %q", got, want)
		}
	}
}

func TestTheStaffsTextForEveryForm(t *testing.T) {
	for _, tag := range []string{"en", "ru"} {
		w := wordsOf(tag)
		fsmtest.Golden(t, "effects_"+tag, fsmtest.TextTable(t, func(f fsmtest.Form) string { return w.staffEffect(f.Block) }))
	}
}
