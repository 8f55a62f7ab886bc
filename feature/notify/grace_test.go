package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

func TestEachPauseIsAnnouncedWithItsEnd(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "block_lifted", "block_started")
	l := b.leader()
	l.run(time.Second)
	id := b.Apply(fsm.AddBlock{Target: fsm.Target{Account: "acct"}, Reason: "unpaid"}).Block.ID
	for range 2 {
		paused := b.Apply(fsm.Unblock{ID: id, Duration: time.Hour}).Block
		text := english().toCustomer(new(finder).ofBlock(b.View(), paused, fsm.EventBlockLifted), time.UTC)
		if !strings.Contains(text, "It returns on "+stamp(paused.StartsAt, time.UTC)) {
			t.Errorf("the customer reads %q", text)
		}
		l.run(2 * time.Second)
		b.Apply(fsm.ResumeBlock{ID: id})
		l.run(2 * time.Second)
	}
	if got := b.messages(); len(got) != 4 {
		t.Errorf("%d notifications, want 4: %s", len(got), b.summary())
	}
}
