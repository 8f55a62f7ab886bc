package metering

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/util/supervise"
)

func TestTheTimeInWhichTheFeatureIsOffIsAGap(t *testing.T) {
	b := countingBed(t)
	b.run("web", "n1", "ann", bridged())
	m := b.nodes["n1"].Meter
	m.node.Scope = supervise.NewScope("quota", m.node.Log)
	for _, off := range []string{"is turned off", ""} {
		m.node.Scope.SetOff(off)
		b.pass(time.Hour)
	}
	if gaps := m.ledger.Open.Gaps; len(gaps) != 1 || gaps[0].Until.Sub(gaps[0].From).Round(time.Second) != time.Hour {
		t.Errorf("after an hour off and an hour on, the gaps are %+v", gaps)
	}
}
