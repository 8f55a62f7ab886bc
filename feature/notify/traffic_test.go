package notify

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/series"
)

func TestReportsReadTheLedgerWhileItCounts(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "hourly")
	now := time.Now().UTC().Truncate(24 * time.Hour).Add(50*time.Hour + time.Second) // 02:00 on a later day
	b.node.Now = func() time.Time { return now }
	restarted := &traffic{node: b.node, started: time.Now(), sum: series.Ring[Bytes]{Step: quarter, Size: quarters}}
	restarted.sum.Add(now.Truncate(quarter), Bytes{In: 7, Out: 3})
	check := func(want Bytes, text string) {
		t.Helper()
		nodes := condition{"n1": {heard: true, load: restarted.Answer(t.Context(), struct{}{})}}
		e := nodes.reports(b.View(), now.Add(-time.Minute), now)[0].events[0]
		if got := (Bytes{In: e.State.In, Out: e.State.Out}); got != want || e.Text != text {
			t.Errorf("got %+v, %q, want %+v, %q", got, e.Text, want, text)
		}
	}
	topic, answer := usage.AskQuarters.By(func(_ context.Context, from time.Time) *[]usage.Bytes {
		ended := slices.Repeat([]usage.Bytes{{In: 1000, Out: 10}}, int(now.Sub(from)/usage.Quarter))
		return new(append(ended, usage.Bytes{In: 1}))
	})
	b.Set(func() { b.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	check(Bytes{In: 7, Out: 3}, "traffic is missing from n1")

	b.Apply(fsm.PutObject{Kind: shared.ThresholdSets.Name(), ID: "fleet", Data: `{"traffic_day":1}`})
	check(Bytes{In: 8001, Out: 80}, "")
	now = now.Add(22 * time.Hour) // the message at midnight has the whole day
	check(Bytes{In: 96001, Out: 960}, "")

	b.Set(func() { b.Peers["n1"].Answers = nil }) // the ledger can't be read
	check(Bytes{}, "traffic is missing from n1")
}
