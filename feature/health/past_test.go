package health

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

// TestTheLoadOfADay checks that each longer step has the average load, even if the agent was started within the step or the reading at its
// end was missed.
func TestTheLoadOfADay(t *testing.T) {
	m := newMachine()
	m.now.at = m.now.at.Truncate(time.Hour).Add(2 * time.Minute)
	seconds := func(n int, busy ...uint64) {
		for range n / int(step/time.Second) {
			m.pass(busy...)
		}
	}
	day := func() *CPU { return m.Answer(t.Context(), question{Cores: true, Step: fsm.DropsCoarseStep}).CPU }
	seconds(180, 20, 0) // since the agent was started
	seconds(295, 100, 0)
	m.now.at = m.now.at.Add(step) // the reading at the end of a step is missed
	seconds(5, 100, 0)
	seconds(295, 40, 60)
	got := day()
	if all, one := curveOf(t, got.Curve), curveOf(t, got.Cores[1].Curve); all != "[10,50,50]" || one != "[0,0,60]" {
		t.Errorf("all cores: %s, the second: %s", all, one)
	}
	if end := m.now.at.Truncate(fsm.DropsCoarseStep); !got.CurveUntil.Equal(end) {
		t.Errorf("the last step ended at %v, want %v", got.CurveUntil, end)
	}
	if hour := m.Answer(t.Context(), question{Step: fsm.DropsFineStep}).CPU; len(hour.Curve) < 70 || *hour.Curve[0] != 10 {
		t.Errorf("steps of 10 s: %s", curveOf(t, hour.Curve))
	}
	seconds(2*24*3600, 100, 100)
	if got := day(); len(got.Curve) != 288 || *got.Curve[0] != 100 {
		t.Errorf("%d steps are kept, want 288", len(got.Curve))
	}
}
