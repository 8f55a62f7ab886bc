package fsm

import (
	"context"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

func TestQuestionsGoThere(t *testing.T) {
	want := Packet{Src: netip.MustParseAddr("192.0.2.1"), Protocol: 6, SrcPort: 65535, DstPort: 80} // the destination is not known
	explained := &Explanation{Verdict: VerdictLimit, Why: "w", Guards: []string{"g"}, Holds: []ExplainedBlock{{
		Block: "b1", Kind: Limit, Direction: In, By: "x", Treats: true, Started: true, Since: time.Unix(1_700_000_002, 5).UTC(),
		Packets: 1, Bytes: 1 << 63,
	}}}
	topic, answer := AskExplain.By(func(_ context.Context, p Packet) *Explanation {
		if p != want {
			t.Errorf("%+v came as %+v", want, p)
		}
		return explained
	})
	given, err := answer(t.Context(), AskExplain.Ask(want).Questions[topic])
	if err != nil {
		t.Fatal(err)
	}
	r := Report{Answers: map[string][]byte{topic: given}}
	if got := AskExplain.Answer(&r); !reflect.DeepEqual(got, explained) {
		t.Errorf("%+v came as %+v", explained, got)
	}
	if got := AskDrops.Answer(&r); got != nil {
		t.Errorf("an answer to what was not asked: %+v", got)
	}
	if _, err := answer(t.Context(), []byte("{")); err == nil {
		t.Error("a question that can't be read got an answer")
	}
	explained = nil
	if given, err := answer(t.Context(), AskExplain.Ask(want).Questions[topic]); given != nil || err != nil {
		t.Errorf("a function that has no answer gave %q, %v; want nil for both", given, err)
	}
}
