package placement

import (
	"context"
	"log/slog"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestATaskDoesNotStartAgainAfterACrash(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	b := newReplica(t.TempDir(), slog.New(slog.DiscardHandler), cancel) // ends with the first report
	if err := b.saveOutcome(outcome{Reason: "interrupted"}); err != nil {
		t.Fatal(err)
	}
	b.set(Orders{Back: &Replica{Back: hostapi.Back{ID: "task-test", Once: true}}})
	b.run(ctx)
	if p := b.places(0)[0]; p.State != hostapi.Ended || p.Exit != nil || p.Reason != "interrupted" {
		t.Errorf("the task is %+v", p)
	}
}
