// Package poll is the driver for hypervisors that must be polled: it lists their VMs at intervals and after hints.
package poll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// Listing has everything on this node that one look at the hypervisor has found.
type Listing struct {
	VMs []inventory.Seen
	// Odd has messages about parts of VMs that could not be understood. They are logged when they change.
	Odd []string
	// Deleted has the ids of VMs that the platform has certainly destroyed since the last listing.
	Deleted []string
}

// Options of a Driver.
type Options struct {
	Name string // of the inventory, in the log
	// Look reads the hypervisor and calls list with a complete listing. If it follows changes by itself, it calls list again after each
	// change. It returns nil after the last listing, or an error if the hypervisor can't be read. If list returns an error, which says what
	// is wrong with the listing, Look must return it. Look must end with ctx, and limit its own time.
	Look func(ctx context.Context, list func(Listing) error) error
	// Interval is the pause between looks. Default 5 s. It is stretched so that looking takes at most half of the time.
	Interval time.Duration
	// Node has the logger, slog.Default if there is none. After each of the node's hints the driver looks at once, and a few times more in
	// the following seconds, because a hypervisor can be late with its list.
	Node inventory.Node
	// Watch has directories and files whose changes are hints, in addition to the node's trigger. If the directory that holds them does not
	// exist yet, it is looked for again with each look at the hypervisor.
	Watch []string
	// Follow, if it is set, calls hint at once and after each change. From its first hint until it returns, the pause between looks is at
	// least FollowedInterval. It returns when it can't report changes any more, and is called again after a while.
	Follow func(ctx context.Context, hint func()) error
}

// FollowedInterval is the shortest pause between looks at a hypervisor that reports its changes. The looks find changes that it did not
// report.
const FollowedInterval = time.Minute

const (
	defaultInterval = 5 * time.Second
	firstBackoff    = 500 * time.Millisecond
	maxBackoff      = 30 * time.Second
	leastPause      = 20 * time.Millisecond
	maxOdd          = 20 // lines in the log for one listing
)

// retries returns the pauses before the looks that follow a hint.
func retries() []time.Duration {
	return []time.Duration{0, 100 * time.Millisecond, 400 * time.Millisecond, 1500 * time.Millisecond}
}

// Driver implements inventory.Driver by polling. Run may be called once.
type Driver struct {
	inventory.Health
	opt   Options
	log   *slog.Logger
	hints <-chan struct{} // of the node

	// Owned by Run's goroutine.
	tracker inventory.Tracker
	stale   bool // the last look failed: after the next one, all VMs that run here count as arrived
	problem string
	odd     []string
}

var _ inventory.Driver = (*Driver)(nil)

// New returns a driver that is not started.
func New(o Options) (*Driver, error) {
	if o.Interval < 0 {
		return nil, fmt.Errorf("inventory: interval is %v, want 0 for the default or more", o.Interval)
	}
	o.Interval = cmp.Or(o.Interval, defaultInterval)
	if o.Node.Trigger != "" {
		o.Watch = append(o.Watch, o.Node.Trigger)
	}
	return &Driver{opt: o, hints: o.Node.Hints(), log: cmp.Or(o.Node.Logger, slog.Default()).With("inventory", o.Name)}, nil
}

// Run implements inventory.Driver. While looks fail it reports nothing: the last known VMs stay in force.
func (d *Driver) Run(ctx context.Context, report func(inventory.Report)) error {
	watch, err := newWatcher(d.opt.Watch)
	if err != nil {
		return err
	}
	defer watch.close()
	follow := follower{look: d.opt.Follow, hints: watch.hints, log: d.log}
	defer follow.start(ctx)()
	backoff := loop.Backoff{First: firstBackoff, Longest: maxBackoff}
	var after []time.Duration // pauses before the looks that follow a hint
	for {
		watch.add()
		d.Looking()
		begun, listed := time.Now(), time.Time{}
		err := d.opt.Look(ctx, func(l Listing) error {
			if listed.IsZero() {
				listed = time.Now()
			}
			return d.take(l, report)
		})
		if ctx.Err() != nil {
			return nil
		}
		if err == nil && listed.IsZero() {
			err = errors.New("it listed nothing")
		}
		if listed.IsZero() {
			listed = time.Now()
		} else if time.Since(listed) > maxBackoff { // the program has followed changes for some time
			backoff.Reset()
		}
		least := max(listed.Sub(begun), leastPause)
		pause := d.opt.Interval
		if follow.active.Load() {
			pause = max(pause, FollowedInterval)
		}
		switch {
		case err != nil:
			d.failed(err)
			pause = backoff.Next()
		default:
			backoff.Reset()
			if len(after) > 0 {
				pause, after = after[0], after[1:]
			}
		}
		hinted, goOn := d.wait(ctx, watch, max(pause, least), least)
		if !goOn {
			return nil
		}
		if hinted {
			after = retries()[1:]
		}
	}
}

// wait sleeps for pause, or until a hint, but not less than least. It reports whether a hint came, and whether to look again.
func (d *Driver) wait(ctx context.Context, w *watcher, pause, least time.Duration) (hinted, goOn bool) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	soonest := time.Now().Add(least)
	select {
	case <-ctx.Done():
		return false, false
	case <-timer.C:
		return false, true
	case <-d.hints:
	case <-w.hints:
	}
	select {
	case <-ctx.Done():
		return true, false
	case <-time.After(time.Until(soonest)):
		return true, true
	}
}

// take reports a listing if it says anything new.
func (d *Driver) take(l Listing, report func(inventory.Report)) error {
	doubles := doubleIDs(l.VMs)
	l.Odd = slices.Concat(doubles, l.Odd)
	d.tracker.Delete(l.Deleted...)
	r, news, err := d.tracker.List(l.VMs, d.stale)
	if err != nil {
		return err
	}
	if news { // before the driver counts as healthy again, so that nobody takes its previous report for current
		report(r)
	}
	if len(doubles) > 0 { // the listing counts, but a VM is missing from it
		d.Failed(errors.New(doubles[0]))
	} else {
		d.Read()
	}
	if d.problem != "" {
		d.log.Info("the inventory can be read again", "vms", len(r.VMs))
	}
	d.stale, d.problem = false, ""
	if !slices.Equal(l.Odd, d.odd) {
		d.odd = slices.Clone(l.Odd)
		if len(d.odd) > 0 {
			d.log.Warn("not all of the inventory could be understood", "problems", d.odd[:min(len(d.odd), maxOdd)], "count", len(d.odd))
		}
	}
	return nil
}

// doubleIDs describes the VMs that share their id with another one.
func doubleIDs(vms []inventory.Seen) (odd []string) {
	names := make(map[string]string, len(vms))
	for _, vm := range vms {
		if other, double := names[vm.ID]; double {
			odd = append(odd, fmt.Sprintf("the id %s is listed twice, for %q and %q; only one of them can be blocked", vm.ID, other, vm.Name))
		}
		names[vm.ID] = vm.Name
	}
	return odd
}

// failed logs why a look failed, unless that was the last logged reason.
func (d *Driver) failed(err error) {
	d.stale = true
	d.Failed(err)
	if text := err.Error(); text != d.problem {
		d.problem = text
		d.log.Warn("the inventory can't be read; the last known VMs stay in force", "error", text)
	}
}
