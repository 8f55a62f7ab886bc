//test:race sampling, detection and the API share counters

package sense

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
)

func TestActivitySurvivesARestart(t *testing.T) {
	node := feature.Node{DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	start := time.Now().Truncate(coarseStep).Add(-40 * time.Minute)
	sends := func(p *past, from, to time.Duration, perSecond float32) {
		for at := from + fineStep; at <= to; at += fineStep {
			p.add(start.Add(at), map[string]volume{"vm": {known: true, whole: true, values: [columns]float32{mailOut: perSecond}}})
		}
	}
	before, after := newPast(nil), newPast(nil)
	sends(before, 0, 20*time.Minute, 0)
	sends(before, 20*time.Minute, 22*time.Minute, 2)
	for _, p := range []*past{before, after} {
		if err := p.log.keep(ended, node); err != nil {
			t.Fatal(err)
		}
	}
	if len(after.keys()) != 1 || len(after.log.of["vm"].Periods) != 2 {
		t.Fatalf("the node names the VMs %v, and has %+v", after.keys(), after.log.of["vm"])
	}
	sends(after, 23*time.Minute, 24*time.Minute, 1)

	for _, from := range []time.Time{start, start.Add(-2 * fineSpan)} {
		span := &usage.Span{VM: "vm", From: from, To: time.Now(), Past: true}
		answer := usage.Activity{Steps: after.steps(span, mailOut, 0)}
		after.log.complete(&answer, span, mailOut, 0)
		var sum, peak float64
		var inSteps, inDays time.Duration
		for _, s := range answer.Steps {
			sum, inSteps = sum+s.Count, inSteps+s.End.Sub(s.Begin)
		}
		for _, d := range answer.Days {
			peak, inDays = max(peak, d.Peak), inDays+d.Counted
		}
		if sum != 300 || peak != 120 || inSteps != 23*time.Minute || inDays != inSteps {
			t.Errorf("%g connections in %s, and a peak of %g in %s", sum, inSteps, peak, inDays)
		}
	}
	after.add(start.Add(peaksFor+usage.DayLength), nil)
	if len(after.keys()) != 0 {
		t.Error("a VM that has left is never forgotten")
	}
}
