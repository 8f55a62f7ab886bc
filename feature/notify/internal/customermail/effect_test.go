package customermail

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// Filters are never mailed, so a gate is the only protection in a mail.
func TestNoMailWordsAGateAsAPunishment(t *testing.T) {
	view := newBed(t).View()
	c, compare := newComposer(view, "alice", ""), comparer{view: view}
	gate := []effect{{Kind: fsm.Gate, Direction: fsm.Both}}
	for _, f := range []facts{
		{Effects: gate, Reason: fsm.ReasonAttack, Automatic: true, Ongoing: true},
		{Effects: gate, Reason: fsm.ReasonMaintenance, Ends: time.Now()},
		{Effects: gate, Reason: "manual"},
	} {
		for _, mailType := range []string{planned, rescheduled, started, changed, paused, lifted, canceled} {
			for _, tag := range []string{"en", "de", "ru"} {
				c.Texts = language.For(nil, tag)
				mail := c.compose(&Mail{Facts: *compare.factsFor(&notice{Account: "alice", Facts: f}, mailType)})
				fsmtest.WantNoPunishment(t, "a gate", mail.Subject+"\n"+mail.Text)
			}
		}
	}
}

func TestABlackholeSparesPrivateTraffic(t *testing.T) {
	blackhole := effect{Kind: fsm.Drop, Direction: fsm.In, PublicOnly: true}
	if text := blackhole.describe(language.For(nil, "en")); !strings.HasSuffix(text, "Private networks are not affected.") {
		t.Error(text)
	}
	if drop := (effect{Kind: fsm.Drop, Direction: fsm.In}); blackhole.covers(drop) || !drop.covers(blackhole) {
		t.Error("a drop covers a blackhole, and not the reverse")
	}
}
