package watchdog

import (
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/fsm"
)

// driftTold is how long a change by another program is reported after it was undone: that program will probably do it again, and blocked
// packets may have passed.
const driftTold = 10 * time.Minute

// Drift records changes that other programs made to Palisade's tables in the kernel, and whether these changes are undone. It is safe for
// concurrent use.
type Drift struct {
	found, healed prometheus.Counter
	took          prometheus.Histogram // seconds from finding to undoing
	tables        string               // "blocks" or "lists"
	incidents     *Incidents           // told of every change; may be nil

	mu      sync.Mutex
	begun   time.Time // when the pending change was found
	what    string
	last    time.Time // when a change was found last; zero if never
	times   int       // number of changes, each less than driftTold after the one before
	pending bool      // the last change is not undone yet
	failure error     // why it could not be undone
}

// ReportTo makes d report changes as incidents. It must be called before the first change.
func (d *Drift) ReportTo(i *Incidents) { d.incidents = i }

// NewDrift returns a Drift for the tables that contain "blocks", "lists" and so on.
func NewDrift(reg prometheus.Registerer, tables string) *Drift {
	to := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return to.NewCounter(prometheus.CounterOpts{Name: "palisade_kernel_drift_" + name + "_total", Help: help,
			ConstLabels: prometheus.Labels{"tables": tables}})
	}
	return &Drift{
		tables: tables,
		took: to.NewHistogram(prometheus.HistogramOpts{
			Name:        "palisade_kernel_drift_heal_seconds",
			Help:        "Time from the detection of such a change to its correction. A change is detected within 0.1 s.",
			ConstLabels: prometheus.Labels{"tables": tables}, Buckets: prometheus.ExponentialBuckets(1e-3, 2, 16),
		}),
		found:  counter("found", "Number of changes that other programs made to Palisade's nftables tables, by table."),
		healed: counter("healed", "Number of such changes that were undone."),
	}
}

// Tables returns what the tables contain: "blocks", "lists" and so on.
func (d *Drift) Tables() string { return d.tables }

// Found records that another program changed the tables.
func (d *Drift) Found(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.last) > driftTold {
		d.times = 0
	}
	d.what, d.last, d.failure = what, time.Now(), nil
	d.times++
	if !d.pending {
		d.found.Inc()
		d.begun = d.last
	}
	d.pending = true
}

// Failed records that the tables could not be restored. Without a pending change it does nothing.
func (d *Drift) Failed(err error) {
	d.mu.Lock()
	if !d.pending {
		d.mu.Unlock()
		return
	}
	first, what := d.failure == nil, d.what
	d.failure = err
	d.mu.Unlock()
	if first && d.incidents != nil {
		d.incidents.Tell(Kind{"kernel_drift", d.tables}, fsm.Critical,
			fmt.Sprintf("another program changed the rules of %s (%s) and they can't be restored: %v", d.tables, what, err), 0)
	}
}

// Undone records that the tables are as they should be.
func (d *Drift) Undone() {
	d.mu.Lock()
	pending, what, took := d.pending, d.what, time.Since(d.begun)
	d.pending, d.failure = false, nil
	d.mu.Unlock()
	if !pending {
		return
	}
	d.healed.Inc()
	d.took.Observe(took.Seconds())
	if d.incidents != nil {
		d.incidents.Tell(Kind{"kernel_drift", d.tables}, fsm.Critical,
			fmt.Sprintf("another program changed the rules of %s (%s); it was undone %s after it was found", d.tables, what,
				took.Round(100*time.Microsecond)), took)
	}
}

// Pending describes the change that is not undone yet, "" if there is none.
func (d *Drift) Pending() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !d.pending:
		return ""
	case d.failure != nil:
		return "another program changed the kernel's rules (" + d.what + ") and they can't be restored: " + d.failure.Error()
	}
	return "another program changed the kernel's rules (" + d.what + "); they are being restored"
}

// Recent describes the last change, also for some time after it was undone; "" if there is none.
func (d *Drift) Recent() string {
	if now := d.Pending(); now != "" {
		return now
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last.IsZero() || time.Since(d.last) > driftTold {
		return ""
	}
	times := "once"
	if d.times > 1 {
		times = fmt.Sprintf("%d times", d.times)
	}
	return fmt.Sprintf("another program changed the kernel's rules %s, last at %s (%s); it was undone", times,
		d.last.UTC().Format(time.TimeOnly+"Z"), d.what)
}
