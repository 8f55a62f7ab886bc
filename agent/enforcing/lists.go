package enforcing

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// ListKernel is the driver of the tables of lists; see nft.Lists.
type ListKernel interface {
	Index(ctx context.Context) (uint64, error)
	Bring(ctx context.Context, c nft.ListChange) error
	Sweep(ctx context.Context) error
	Release(ctx context.Context, guards []netip.Prefix) error
	Check(ctx context.Context) error
	Hits(ctx context.Context) ([]nft.Hit, error)
	Leftover() bool
	Due() bool
	SetDevices(ctx context.Context, list []nft.Device) error
	Unenforced() map[string]error
}

var _ ListKernel = (*nft.Lists)(nil)

// Lists enforces blocks on lists and gives their receipts. While this node's state may be old, the same rules apply as for the Enforcer.
type Lists struct {
	syncLoop
	log     *slog.Logger
	kernel  ListKernel
	metrics listMetrics
	drift   *watchdog.Drift
	brought chan struct{}           // signals that lists were written to the kernel
	loose   func() map[string]error // interfaces of guests on which lists have no effect

	standing // of the lists; its mu guards all fields below
	local    *enforce.Local
	inForce
	hasLists   bool                       // the kernel has lists
	devicesSet bool                       // SetDevices has told the kernel which interfaces need rules of their own
	kept       string                     // why the kernel still has lists from before the start; "" if it has none
	dropped    map[string]enforce.Counter // what the kernel dropped, by block
}

type listMetrics struct {
	enforced prometheus.Gauge
	failures prometheus.Counter
	latency  prometheus.Histogram
}

// ListsOptions configure Lists.
type ListsOptions struct {
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once the state was as new as the leader's
	Kernel   ListKernel
	Loose    func() map[string]error // returns the interfaces of guests on which lists have no effect; if nil, Kernel.Unenforced is used
	TimesDir string                  // as in Options
	Intact   bool                    // the kernel still has all rules of the previous agent process
	// Incidents receives changes that other programs make to the rules; may be nil.
	Incidents *watchdog.Incidents
	Registry  prometheus.Registerer
	Logger    *slog.Logger
}

// NewLists creates the enforcer of blocks on lists. It does not change the kernel until Run was called and SetLocal has given it this
// node's protected prefixes.
func NewLists(o ListsOptions) *Lists {
	to := promauto.With(o.Registry)
	e := &Lists{
		metrics: listMetrics{
			enforced: to.NewGauge(prometheus.GaugeOpts{Name: "palisade_lists_enforced_index", Help: "Log index whose lists are in the kernel."}),
			failures: to.NewCounter(prometheus.CounterOpts{Name: "palisade_lists_kernel_failures_total",
				Help: "Changes of lists in the kernel that failed and were tried again."}),
			latency: to.NewHistogram(prometheus.HistogramOpts{
				Name: "palisade_lists_apply_seconds", Help: "Time that bringing changed lists to the kernel took.",
				Buckets: prometheus.ExponentialBuckets(1e-3, 2, 14),
			}),
		},
		syncLoop: newSyncLoop(o.Store, o.CaughtUp), log: o.Logger, kernel: o.Kernel,
		drift: watchdog.NewDrift(o.Registry, "lists"), loose: o.Loose,
		brought: make(chan struct{}, 1), standing: newStanding(), inForce: inForce{since: map[string]receipt{}},
		dropped: map[string]enforce.Counter{},
	}
	if e.loose == nil {
		e.loose = o.Kernel.Unenforced
	}
	e.drift.ReportTo(o.Incidents)
	e.openTimes(o.Logger, o.TimesDir, listTimes, o.Intact)
	return e
}

// SetLocal passes on what this node knows of itself. Until l has protected prefixes (Guards), the lists in the kernel stay as they are,
// because a new list may name this node's own addresses. l must not be changed afterwards.
func (e *Lists) SetLocal(l enforce.Local) {
	if l.Guards == nil {
		return
	}
	e.mu.Lock()
	same := e.local != nil && !e.local.TouchesLists(e.store.View(), l)
	e.local = &l
	e.mu.Unlock()
	if same {
		return // compiling a million prefixes for each VM that starts would keep a core busy
	}
	loop.Wake(e.localCh)
}

// SetDevices tells the driver which interfaces need rules of their own, because their packets reach neither a bridge nor this node's IP
// stack. When the first such interface comes, the loop loads the lists for these rules. SetDevices does not wait for that.
func (e *Lists) SetDevices(ctx context.Context, list []nft.Device) error {
	if err := e.kernel.SetDevices(ctx, list); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.devicesSet = true
	return nil
}

// Unenforced returns the interfaces on which lists have no effect, with the reason.
func (e *Lists) Unenforced() map[string]error { return e.kernel.Unenforced() }

// listWork is the state of the loop.
type listWork struct {
	view     *fsm.View
	brought  *enforce.Lists // lists that the loop has written to the kernel; nil at the start
	events   []*fsm.Event   // of blocks on lists, since the last receipt
	dirty    bool           // the kernel may differ from what the state says
	floor    uint64         // log index of the lists that the kernel had at the start
	floored  bool           // floor was read
	cleared  bool           // the kernel has no lists from before the start that the state does not want
	caughtUp bool
}

// listNiceness is added to the niceness of the thread that loads lists. With 5, that thread gets a third of the CPU time of another one
// that competes for the same core. With a higher value, it would hold the kernel's lock on rules for too long on a busy host.
const listNiceness = 5

// yieldToOthers binds the calling goroutine to a thread that has a lower priority than those of all other goroutines.
// The thread ends with the goroutine.
func yieldToOthers() error {
	runtime.LockOSThread()
	others, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	if err != nil {
		return err
	}
	return unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), 20-others+listNiceness) // the system call returns 20 minus the niceness
}

// Run enforces lists until ctx ends. The kernel keeps them after Run. The calling goroutine must end afterwards, because its thread keeps
// the low priority.
func (e *Lists) Run(ctx context.Context) error {
	if err := yieldToOthers(); err != nil {
		e.log.Warn("lists are loaded with the priority of everything else", "err", err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { e.sweep(ctx) })
	wg.Go(func() { e.times.keep(ctx, e.timesToSave) })
	w := listWork{dirty: true}
	e.runLoop(ctx, callbacks{
		changed:  w.take,
		local:    func() { w.dirty = true },
		caughtUp: func() { w.caughtUp, w.dirty = true, true },
		check:    func(ctx context.Context) bool { return e.look(ctx, &w) },
		count:    func(ctx context.Context) { e.count(ctx, &w) },
		step:     func(ctx context.Context) error { return e.step(ctx, &w) },
		failed: func(err error) {
			w.dirty = true
			e.fail(err)
		},
	})
	wg.Wait()
	e.times.save(e.timesToSave(true))
	return nil
}

// sweep frees the old content of large lists after each change.
func (e *Lists) sweep(ctx context.Context) {
	_ = yieldToOthers() // Run logs the error
	for {
		select {
		case <-e.brought:
		case <-ctx.Done():
			return
		}
		if err := e.kernel.Sweep(ctx); err != nil && ctx.Err() == nil {
			e.log.Warn("can't free the old content of lists; loading them again", "err", err)
			loop.Wake(e.localCh)
		}
	}
}

// take records a batch of changes, and whether it can change the lists in the kernel.
func (w *listWork) take(b batch) {
	w.view = b.view
	changed := b.reset
	for _, ev := range b.events {
		switch {
		case ev.Block != nil && ev.Block.Target.List != "":
			w.events = append(w.events, ev)
			changed = true
		case ev.List != nil, ev.Node != nil, ev.Guard != nil, ev.Fleet != nil:
			changed = true
		case ev.VM != nil && !changed:
			for g := range b.view.Guards() {
				changed = changed || g.VM == ev.VM.ID
			}
		}
	}
	w.dirty = w.dirty || changed
}

// keeps returns why the kernel must still keep the lists that it had at the start and that the state does not know. It returns "" if they
// may be removed, or if there are none.
func (w *listWork) keeps() string {
	fleet, kept := restrict.Unsettled(w.view, w.floor)
	switch {
	case w.cleared:
		return ""
	case w.view.Index() < w.floor:
		return fmt.Sprintf("the kernel blocks lists of log index %d, which this fleet (at %d) has not reached; they stay",
			w.floor, w.view.Index())
	case kept:
		return fmt.Sprintf("the kernel blocks lists from before epoch %d that the state does not have; they stay until \"palisade settle\" removes them", fleet.Epoch)
	case overdue(w.view, true):
		return "the kernel blocks lists that the state does not have; they stay until the pending block on a list has started"
	}
	return ""
}

// step makes the lists in the kernel equal to those in the state, and records the receipts.
func (e *Lists) step(ctx context.Context, w *listWork) error {
	e.mu.Lock()
	local := e.local
	e.mu.Unlock()
	if w.view == nil || local == nil {
		return nil
	}
	if !w.floored {
		index, err := e.kernel.Index(ctx)
		if err != nil {
			return err
		}
		w.floor, w.floored = index, true
	}
	kept := w.keeps()
	remove := w.caughtUp && kept == ""
	w.dirty = w.dirty || remove && !w.cleared // the old lists may be removed now
	if w.dirty && !remove {
		guards := local.Guards // a list may name addresses that this node needs to catch up
		if w.caughtUp {
			guards = enforce.Protected(w.view, *local)
		}
		if err := e.kernel.Release(ctx, guards); err != nil {
			return err
		}
	}
	if !w.caughtUp && w.view.Index() < w.floor {
		return nil // the lists in the kernel are newer than the state
	}
	if w.dirty {
		begin := time.Now()
		lists := enforce.CompileLists(w.view, *local)
		e.count(ctx, w) // the last reading for blocks that end with this change
		index := max(w.view.Index(), w.floor)
		if _, kept := restrict.Unsettled(w.view, w.floor); kept && !remove {
			index = w.floor // so that the next start knows how old these lists are
		}
		if err := e.kernel.Bring(ctx, nft.ListChange{Lists: lists, Index: index, Remove: remove}); err != nil {
			return err
		}
		w.brought = lists
		if w.caughtUp && !w.cleared {
			w.cleared = remove || !e.kernel.Leftover()
			if w.cleared && !remove {
				return e.step(ctx, w) // the kernel had no old lists to keep, so this step may remove lists
			}
		}
		w.dirty = false
		loop.Wake(e.brought)
		e.drift.Undone()
		took := time.Since(begin)
		e.metrics.latency.Observe(took.Seconds())
		if took > time.Second {
			e.log.Info("the kernel holds the lists", "index", index, "took", took.Round(time.Millisecond))
		}
	}
	if w.caughtUp {
		e.record(w, kept)
	}
	return nil
}

// look finds out whether another program changed the tables, or interfaces came or went.
func (e *Lists) look(ctx context.Context, w *listWork) (watched bool) {
	watched = w.brought != nil && !w.brought.Empty()
	if w.dirty {
		return watched
	}
	if e.kernel.Due() {
		w.dirty = true
		return watched
	}
	if err := e.kernel.Check(ctx); err != nil && ctx.Err() == nil {
		e.drift.Found("tables of lists: " + err.Error())
		e.log.Error("another program changed the lists in the kernel; restoring them", "err", err)
		w.dirty = true
	}
	return watched
}
