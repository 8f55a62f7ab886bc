// Package soak runs storms that the fleet must survive. In some, guests migrate while blocks change, reports of the migrations are late,
// repeated or missing, and agents are killed. In others, agents are restarted under load. Numbered packets are counted at the receiver all
// the time. "make test-all" runs small storms with a fixed seed, and "make storms" the long ones. See DESIGN.md.
package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/test/rig"
)

// Options of one storm: Restarts, Light or QEMU.
type Options struct {
	Binaries rig.Binaries
	Seed     uint64 // the same seed gives the same moves, faults and blocks
	Times    int    // migrations, or restarts
	Rate     int    // total packets per second while agents are restarted
	// Untimed limits the checks to those that are exact on any machine: packets of blocked guests that pass, elements of unblocked guests in a
	// kernel, lost writes, and nodes with different states. It does not judge how late the registry is right and how many packets are lost in
	// a move, so the moves are not made without Palisade first. Agents may be restarted under fewer packets than Rate.
	Untimed bool
	// Progress is called with each step, as one line. It may be nil.
	Progress func(string)
}

func (o Options) complete() (Options, error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	if o.Times <= 0 {
		return o, fmt.Errorf("times: %d, want 1 or more", o.Times)
	}
	return o, nil
}

// Result has what a storm has done, measured and found wrong.
type Result struct {
	Part     string   `json:"part"`
	Seed     uint64   `json:"seed"`
	Seconds  float64  `json:"seconds"`
	Figures  []Figure `json:"figures"`
	Failures []string `json:"failures"` // empty if the fleet has passed
}

// Figure is one measured number.
type Figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit,omitempty"`
}

func (r *Result) count(name string, n int) {
	r.Figures = append(r.Figures, Figure{Name: name, Value: float64(n)})
}

func (r *Result) millis(name string, d time.Duration) {
	r.Figures = append(r.Figures, Figure{Name: name, Value: float64(d.Microseconds()) / 1e3, Unit: "ms"})
}

func (r *Result) packets(name string, n float64) {
	r.Figures = append(r.Figures, Figure{Name: name, Value: n, Unit: "packets"})
}

// shown limits how many failures of one kind are described. Their number is always reported.
const shown = 5

func (r *Result) fail(format string, args ...any) {
	r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
}

// failAll adds the failures of one kind.
func (r *Result) failAll(what string, list []string) {
	if len(list) == 0 {
		return
	}
	r.fail("%s: %d", what, len(list))
	r.Failures = append(r.Failures, list[:min(len(list), shown)]...)
}

// finish takes the fleet of a storm down, and returns the storm's error together with its own. If the storm has failed, or an agent has a
// data race, it saves the evidence first.
func (r *Result) finish(ctx context.Context, fleet *rig.Rig, err error) error {
	ctx = context.WithoutCancel(ctx)
	if races := fleet.DataRaces(); races != nil {
		r.fail("%v", races)
	}
	if err != nil || len(r.Failures) > 0 {
		dir, missing := rig.SaveEvidence(ctx, fmt.Sprintf("storm-%s-seed-%d", r.Part, r.Seed), fleet.Fleet)
		r.fail("the agents' logs, data and rules are in %s", dir)
		if missing != nil {
			r.fail("some evidence is missing: %v", missing)
		}
	}
	return errors.Join(err, fleet.Down(ctx))
}

// pause waits for the duration d. If ctx ends before, it returns its error.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func median[T int | float64 | time.Duration](list []T) T { return quantile(list, 0.5) }

func quantile[T int | float64 | time.Duration](list []T, q float64) (zero T) {
	if len(list) == 0 {
		return zero
	}
	list = slices.Sorted(slices.Values(list))
	return list[min(len(list)-1, int(q*float64(len(list))))]
}
