package sense

import (
	"context"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestWhatIsUsualMovesWithTheVM: after a migration, the new node judges a VM by what was usual on the old one, and has its traffic of the
// last two minutes.
func TestWhatIsUsualMovesWithTheVM(t *testing.T) {
	fleet := apitest.New(t, "n2")
	fleet.RunVM("vm-1", "web", "n1", "192.0.2.7")
	old, next := watch(fleet, "n1", time.Unix(1_700_000_000, 0)), watch(fleet, "n2", time.Unix(1_700_000_000, 0))
	old.detector.node.Ask = fleet.Ask
	to := &mover{detector: next.detector, sampler: next.sampler}
	topic, answer := askArrived.By(to.Take)
	fleet.Set(func() { fleet.Peers["n2"].Answers = map[string]fsm.Answerer{topic: answer} })

	old.guests["vm-1"] = []string{"tap0"}
	mails := website(20)
	mails.Out.MailNew = 1
	old.has(t, detect.LearnSteps+60, mails)
	fleet.Apply(fsm.ObserveVM{ID: "vm-1", Node: "n2", Phase: fsm.PhaseRunning, Epoch: 2})
	delete(old.guests, "vm-1")
	old.has(t, 1, count.Counts{})
	next.end = old.end
	next.guests["vm-1"] = []string{"tap0"}
	next.has(t, 3, mails)
	if n := len(next.Top(t.Context(), topQuery{Most: 1}).Guests[0].Curve.In); n != 3 {
		t.Fatalf("the new node has seen %d steps, want 3", n)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error)
	go func() { ended <- (&mover{detector: old.detector, sampler: old.sampler}).Run(ctx) }()
	wait.Until(t, "the new node gets what the old one knows", func() bool {
		return len(next.Top(t.Context(), topQuery{Most: 1}).Guests[0].Curve.In) >= 100
	})
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	next.has(t, 1, mails)
	if mail := *next.Top(t.Context(), topQuery{Most: 1}).Guests[0].Mail; mail < 55 || mail > 60 {
		t.Errorf("connections to mail servers in the last minute: %d, want those on both nodes", mail)
	}
	if got := summary(fleet); got != "" {
		t.Errorf("the migration is an incident: %s", got)
	}
	flood := count.Counts{In: count.Direction{Packets: 20_000, UDP: 20_000, Fragments: 20_000, Bytes: 30_000_000}}
	next.has(t, 3, flood)
	if got := summary(fleet); got != "fragments on n2, goes on, 20000" {
		t.Errorf("a flood below the ceiling, of a VM that was quiet on the old node: %q", got)
	}
}
