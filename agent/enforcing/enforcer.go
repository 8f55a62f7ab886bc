package enforcing

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/agent/drops"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// Kernel is the part of nft.Kernel that the enforcer needs.
type Kernel interface {
	Apply(ctx context.Context, d enforce.Delta) error
	Check(ctx context.Context) (nft.Difference, error)
	Heal(ctx context.Context) error
	Counters(ctx context.Context, els []enforce.Element) (map[enforce.Element]enforce.Counter, error)
}

var _ Kernel = (*nft.Kernel)(nil)

// Enforcer follows the replicated state and keeps this node's kernel equal to it. While this node's state may be old, four rules keep
// blocks in force:
//   - The kernel stores the log index that it enforces. While the state is older, for example after a restart from an old snapshot, nothing
//     is changed. If the whole fleet has an older state because its stores were replaced, the kernel keeps its elements, gets new ones, and
//     the node reports a problem.
//   - Until the state has caught up with the leader once, elements are only added: a later log entry may block again what an old one
//     unblocks.
//   - Elements that cover this node's own protected prefixes are removed at once in both cases. They could block the leader, and the state
//     would never catch up.
//   - A change that failed is retried, and receipts wait for it.
type Enforcer struct {
	syncLoop
	lookCh   chan struct{} // signals that the kernel is to be checked at once
	log      *slog.Logger
	kernel   Kernel
	freed    func([]fsm.MAC)         // called with MAC addresses that are no longer blocked; must not block; may be nil
	lists    *Lists                  // receives changes of local; may be nil
	loose    func() map[string]error // returns the interfaces on which blocks can't be enforced
	passive  func() string           // see Options.Passive
	watchers []func(enforce.Local)   // receive changes of local
	page     *pageSwitch             // opens and closes the page of redirects
	answers  func(bool)              // see Options.Answering
	// reconcilers keep the tables of features equal to the state. All are added before the agent starts.
	reconcilers []*reconciler
	registry    prometheus.Registerer // for their metrics
	incidents   *watchdog.Incidents
	metrics     enforcerMetrics
	drift       *watchdog.Drift
	drops       *drops.Meter
	series      *drops.Series
	blocked     func(enforce.BlockedVMs)
	adopted     nft.Contents      // what the kernel contained before Run; Run moves the elements to pending.leftover
	clock       func() time.Time  // the fleet's clock, by which log entries are stamped
	canary      []enforce.Element // always in the kernel, for test packets
	empty       atomic.Bool       // see setEmpty

	nicIndex atomic.Pointer[nicIndex] // see indexOf

	sending    sync.RWMutex // read-locked by UnlessBlocked; taken before mu
	localOrder sync.Mutex   // held by SetLocal and OnLocal, so that all watchers receive changes of local in the same order
	standing                // its mu guards all fields below
	begun      bool         // see Begin
	compiler   *enforce.Compiler
	local      enforce.Local
	compiled   enforce.Local // the value of local that the compiler received last
	localCalls callCounts
	inForce
	added    receipt                    // until startAt is set: the kernel has all blocks up to this log index, and maybe more
	keptTaps map[string]bool            // interfaces that the kernel cuts off although no block says so
	unknown  unknownElements            // other elements without a block, see pending.unknown
	final    map[string]enforce.Counter // what ended blocks dropped in total
	first    map[string]counters        // counters when a block began, if it shares elements with older blocks, see startCounters
}

// receipt says since which log index and time a block has been in force in the kernel.
type receipt struct {
	Index uint64    `json:"index"`
	At    time.Time `json:"at"`
}

type enforcerMetrics struct {
	enforced prometheus.Gauge
	elements prometheus.Gauge
	failures prometheus.Counter
	missing  prometheus.Gauge
	latency  prometheus.Histogram
	commit   prometheus.Histogram
}

const (
	// maxKeptCounters is the largest number of blocks in one batch of changes whose counters are read. Reading more would delay the next
	// change of the kernel.
	maxKeptCounters = 256

	retryKernelMin = 50 * time.Millisecond
	retryKernelMax = 2 * time.Second
)

// Options configure an Enforcer.
type Options struct {
	Node     string // the id of this node
	Venet    bool   // see enforce.Local
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once the state was as new as the leader's
	Kernel   Kernel
	Lists    *Lists                   // enforces blocks on lists; nil only in tests that need no reports
	Missing  map[fsm.Kind]error       // kinds of blocks that this kernel does not support: such blocks drop everything
	Canary   []enforce.Element        // always in the kernel, for test packets
	Loose    func() map[string]error  // returns the interfaces on which blocks can't be enforced; may be nil
	Freed    func([]fsm.MAC)          // called with MAC addresses that are no longer blocked; must not block; may be nil
	Blocked  func(enforce.BlockedVMs) // called with changes of the blocked VMs, once the state has caught up; must not block; may be nil
	Now      func() time.Time         // the fleet's clock, by which log entries are stamped; time.Now if nil
	Adopted  nft.Contents             // what the kernel contains before Run
	// ProxmoxPrefix is enforce.Local.ProxmoxPrefix.
	ProxmoxPrefix string
	// Answering is told before each change of the kernel whether the node will answer for blocked targets. It must not block, and may be nil.
	Answering func(bool)
	// ShowPage is called with true once the kernel is to send visitors to this node's page, and with false once it sends none. It may be
	// slow: only the receipts of redirects wait for it. It may be nil.
	ShowPage func(ctx context.Context, wanted bool)
	// Passive returns why the tables are dormant, "" if they are not. It may be nil.
	Passive func() string
	// TimesDir is the directory in which the agent saves since when each block is in force, for the next agent process; empty to save
	// nothing.
	TimesDir string
	// Incidents receives changes that other programs make to the rules; may be nil.
	Incidents *watchdog.Incidents
	Registry  prometheus.Registerer
	Logger    *slog.Logger
}

// New creates an enforcer. It does not change the kernel until both Run and Begin were called.
func New(o Options) *Enforcer {
	e := &Enforcer{
		syncLoop: newSyncLoop(o.Store, o.CaughtUp), log: o.Logger, kernel: o.Kernel, lists: o.Lists,
		canary: o.Canary, freed: o.Freed, blocked: o.Blocked, adopted: o.Adopted, registry: o.Registry, incidents: o.Incidents,
		compiler: enforce.NewCompiler(),
		lookCh:   make(chan struct{}, 1),
		local:    enforce.Local{Node: o.Node, Venet: o.Venet, ProxmoxPrefix: o.ProxmoxPrefix},
		standing: newStanding(),
		inForce:  inForce{since: map[string]receipt{}},
		final:    map[string]enforce.Counter{},
		first:    map[string]counters{},
		metrics: enforcerMetrics{
			enforced: prometheus.NewGauge(prometheus.GaugeOpts{Name: "palisade_enforced_index",
				Help: "Log index whose blocks the kernel enforces, as read back from it."}),
			elements: prometheus.NewGauge(prometheus.GaugeOpts{Name: "palisade_kernel_elements",
				Help: "Addresses, prefixes, hardware addresses and interfaces that the kernel blocks."}),
			failures: prometheus.NewCounter(prometheus.CounterOpts{Name: "palisade_kernel_failures_total",
				Help: "Kernel changes that failed and were tried again."}),
			missing: prometheus.NewGauge(prometheus.GaugeOpts{Name: "palisade_kernel_missing_kinds",
				Help: "Number of kinds of blocks that this kernel does not support; such blocks drop everything."}),
			latency: prometheus.NewHistogram(prometheus.HistogramOpts{
				Name: "palisade_kernel_apply_seconds", Help: "Time from a new state to its read-back from the kernel.",
				Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16),
			}),
			commit: prometheus.NewHistogram(prometheus.HistogramOpts{
				Name:    "palisade_commit_to_kernel_seconds",
				Help:    "Time from the leader's stamp of a change to its read-back from this node's kernel, by the fleet's clock.",
				Buckets: []float64{.001, .002, .003, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 60, 600},
			}),
		},
		drift: watchdog.NewDrift(o.Registry, "blocks"), loose: o.Loose, clock: o.Now, page: newPageSwitch(o.ShowPage), answers: o.Answering,
	}
	e.urgent = true
	if e.passive = o.Passive; e.passive == nil {
		e.passive = func() string { return "" }
	}
	if e.loose == nil {
		e.loose = func() map[string]error { return nil }
	}
	if e.clock == nil {
		e.clock = time.Now
	}
	e.drift.ReportTo(o.Incidents)
	e.drops = drops.New(drops.Source{
		View: o.Store.View, Watch: o.Store.Watch,
		Elements: e.elementsOf, Counters: o.Kernel.Counters, List: e.listed, Before: e.countedBefore, Ready: e.ready,
	})
	e.series = drops.NewSeries(e.drops)
	o.Registry.MustRegister(e.drops, e.metrics.enforced, e.metrics.elements, e.metrics.failures, e.metrics.missing,
		e.metrics.latency, e.metrics.commit)
	e.lacks(o.Missing)
	e.openTimes(o.TimesDir, o.Adopted.Intact)
	return e
}

// batch has the changes of the state that the loop receives together.
type batch struct {
	view   *fsm.View
	events []*fsm.Event
	reset  bool // events are missing: compare everything
}

// callCounts counts calls of SetLocal: all of them, those that the compiler has received, and those that are in force in the kernel.
type callCounts struct{ made, compiled, enforced uint64 }

// SetLocal changes what the enforcer knows of this node, for example its VMs and protected prefixes. The maps and slices must not be
// changed afterwards.
func (e *Enforcer) SetLocal(update func(*enforce.Local)) {
	e.localOrder.Lock()
	defer e.localOrder.Unlock()
	e.mu.Lock()
	update(&e.local)
	e.localCalls.made++
	local := e.local
	e.mu.Unlock()
	if e.lists != nil {
		e.lists.SetLocal(local)
	}
	for _, tell := range e.watchers {
		tell(local)
	}
	loop.Wake(e.localCh)
}

// OnLocal calls f with what this node knows of itself now, and after each change. f must not block.
func (e *Enforcer) OnLocal(f func(enforce.Local)) {
	e.localOrder.Lock()
	defer e.localOrder.Unlock()
	e.watchers = append(e.watchers, f)
	f(e.Local())
}

// Local returns what this node knows of itself now. The caller must not change the result.
func (e *Enforcer) Local() enforce.Local {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.local
}

// lacks records which kinds of blocks this kernel does not support.
func (e *Enforcer) lacks(missing map[fsm.Kind]error) {
	for kind, err := range missing {
		e.log.Warn("this kernel does not support a kind of block: such blocks drop everything here", "kind", kind, "err", err)
	}
	e.metrics.missing.Set(float64(len(missing)))
	e.SetLocal(func(l *enforce.Local) { l.Missing = slices.Sorted(maps.Keys(missing)) })
}
