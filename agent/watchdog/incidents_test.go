package watchdog

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/fsm"
)

// TestIncidentsAreTold: the first incident is reported at once, further ones within ten seconds together, and failed reports are repeated.
func TestIncidentsAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // guards the next two
		var got []fsm.Incident
		var refuse error
		refusing := func(err error) {
			mu.Lock()
			defer mu.Unlock()
			refuse = err
		}
		reported := func() []fsm.Incident {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			return slices.Clone(got)
		}
		i := NewIncidents(slog.New(slog.DiscardHandler), "n1", func(_ context.Context, c fsm.Command) (fsm.Result, error) {
			mu.Lock()
			defer mu.Unlock()
			if refuse != nil {
				return fsm.Result{}, refuse
			}
			if c.Actor != "node:n1" {
				t.Errorf("the actor of the report is %s, want node:n1", c.Actor)
			}
			got = append(got, c.Op.(fsm.ReportIncident).Incident)
			return fsm.Result{}, nil
		})
		d := NewDrift(prometheus.NewRegistry(), "blocks")
		d.ReportTo(i)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- i.Run(ctx) }()

		d.Found("table inet is missing")
		time.Sleep(30 * time.Millisecond)
		d.Undone()
		if got := reported(); len(got) != 1 || got[0].Lasted != 30*time.Millisecond || got[0].Times != 1 || got[0].Code != "kernel_drift" ||
			got[0].Severity != fsm.Critical {
			t.Fatalf("told %+v", got)
		}
		for range 5 {
			time.Sleep(time.Second)
			d.Found("again")
			d.Undone()
		}
		if got := reported(); len(got) != 1 {
			t.Fatalf("told %d times within the pause", len(got))
		}
		time.Sleep(10 * time.Second)
		if got := reported(); len(got) != 2 || got[1].Times != 5 {
			t.Fatalf("then told %+v", got[1:])
		}
		// Incidents about other tables are reported separately.
		lists := NewDrift(prometheus.NewRegistry(), "lists")
		lists.ReportTo(i)
		d.Found("flushed")
		lists.Found("flushed")
		lists.Undone()
		d.Undone()
		time.Sleep(10 * time.Second)
		if got := reported(); len(got) != 4 || !strings.Contains(got[2].Text, "rules of lists") ||
			!strings.Contains(got[3].Text, "rules of blocks") {
			t.Fatalf("of lists and blocks, told %+v", got[2:])
		}
		refusing(errors.New("no leader"))
		time.Sleep(10 * time.Second)
		d.Found("while alone")
		d.Failed(errors.Join(errors.New("not permitted"), errors.New("not possible")))
		d.Failed(errors.New("not permitted"))
		time.Sleep(time.Minute)
		refusing(nil)
		time.Sleep(3 * time.Second)
		if got := reported(); len(got) != 5 || got[4].Times != 1 || got[4].Lasted != 0 ||
			!strings.HasSuffix(got[4].Text, "not permitted; not possible") {
			t.Fatalf("after the fleet had a leader again, reported %+v", got[4:])
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
