package host

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestAChattyAppFitsIntoReports(t *testing.T) {
	s := newState(dir(t.TempDir()), membership{})
	for _, id := range []string{"a", "b"} {
		s.add(id, hostapi.Key{})
		var log []hostapi.Line
		for i := range keepLines {
			log = append(log, hostapi.Line{Number: uint64(i + 1), Time: time.Now(), Text: strings.Repeat("<", 4096)})
		}
		s.update([]hostapi.Place{{ID: id, State: hostapi.Running, Log: log}})
	}
	got := map[string]int{}
	for rest := true; rest; {
		r := s.now().Now
		rest = shorten(&r)
		b, err := json.Marshal(r)
		if err != nil || len(b) > hostapi.MaxReportBytes {
			t.Fatal("a report has", len(b), "bytes", err)
		}
		s.accepted(r)
		for _, p := range r.Places {
			for _, l := range p.Log {
				if got[p.ID]++; l.Number != uint64(got[p.ID]) {
					t.Fatalf("line %d came as number %d", l.Number, got[p.ID])
				}
			}
		}
	}
	if got["a"] != keepLines || got["b"] != keepLines {
		t.Error("lines are missing:", got)
	}
}

// TestANewFrontSaysWhyItDoesNotRun: the process of the fronts has not reported anything yet.
func TestANewFrontSaysWhyItDoesNotRun(t *testing.T) {
	s := newState(dir(t.TempDir()), membership{Role: hostapi.RoleFront})
	s.add("f1", hostapi.Key{})
	s.fail(frontsID, errors.New("no room"))
	if p := s.now().Now.Places[0]; p.State != hostapi.Failed || p.Reason != "no room" {
		t.Errorf("the front is %s: %q", p.State, p.Reason)
	}
}
