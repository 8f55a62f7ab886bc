package clock

import (
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

func TestAClockThatWasAheadIsReportedWithWhatItHasEnded(t *testing.T) {
	f := apitest.New(t)
	f.Form()
	s := &service{node: new(featuretest.Node(f, feature.Node{}))}
	s.leading.Store(true)
	b := f.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Duration: time.Hour}).Block
	e := f.Apply(fsm.GrantExemption{Subject: fsm.Target{Account: "bob"}, From: fsm.Cause{Reason: "unpaid"}, Duration: time.Hour}).Exemption
	f.Later(3 * time.Hour)
	f.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: b.EndsAt})
	f.Apply(fsm.EndExemption{ID: e.ID})
	f.Later(-3 * time.Hour)
	if s.problem(time.Now()) == "" {
		t.Error("no problem is reported")
	}
	f.Apply(fsm.ResetTime{})
	if problem := s.problem(time.Now()); problem != "" {
		t.Errorf("after the reset: %s", problem)
	}
	if got := describe(f.View(), time.Now()).Review; len(got) != 2 || !strings.Contains(got[0], b.ID) || !strings.Contains(got[1], e.ID) {
		t.Errorf("to review: %q", got)
	}
}
