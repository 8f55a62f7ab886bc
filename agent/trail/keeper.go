// Package trail keeps the fleet's audit trail on this node. The replicated state produces the records and forgets them once they are on
// this node's disk. The Keeper writes them there, fetches from other nodes what this node has missed, and serves the trail to the API and
// to other nodes. If the Keeper fails, nothing else on the node is affected: it logs, counts and reports the failure, and tries again.
package trail

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/util/loop"
)

// Options are what a Keeper needs of the node.
type Options struct {
	Files    audit.Options
	Node     string
	Store    *fsm.Store
	CaughtUp <-chan struct{} // closed once the state was as new as the leader's
	Members  func() []fsm.Member
	Ask      func(ctx context.Context, node string, q fsm.Query) (fsm.Report, error)
	Propose  func(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Registry prometheus.Registerer
	Logger   *slog.Logger
}

// Keeper keeps the trail. It is safe for concurrent use.
type Keeper struct {
	Options
	timing  timing
	metrics struct {
		written, failing prometheus.Gauge
		failures         prometheus.Counter
	}

	mu   sync.Mutex
	disk *audit.Log // nil until it could be opened

	problem atomic.Pointer[error] // why the trail is not written; not guarded by mu, which copying old files can hold for minutes

	// missingSince is when Run found that this node lacks records that another node may have; zero if it lacks none.
	missingSince time.Time
	// unreviewed is set while a directory has unreviewedMark, and reviewFailed after an error of its review. Only Run uses them.
	unreviewed, reviewFailed bool
}

// timing has the pauses of a Keeper.
type timing struct {
	settle time.Duration // after a change, so that several go to the disk together
	retry  time.Duration // after a failure
	expire time.Duration // between removals of old files
	ask    time.Duration // limit for the answer of one node
	// patience is how long to wait for nodes that do not answer but may have the missing records.
	patience time.Duration
}

// New opens the files and makes the state retain all records that are not in them. Call it before the first log entry is applied. If the
// files can't be opened, Run tries again.
func New(o Options) *Keeper {
	k := &Keeper{Options: o, timing: timing{
		settle: 200 * time.Millisecond, retry: 5 * time.Second, expire: time.Hour,
		ask: 10 * time.Second, patience: 10 * time.Minute,
	}}
	to := promauto.With(o.Registry)
	k.metrics.written = to.NewGauge(prometheus.GaugeOpts{Name: "palisade_audit_written",
		Help: "Number of the newest audit record on this node's disk."})
	k.metrics.failing = to.NewGauge(prometheus.GaugeOpts{Name: "palisade_audit_failing", Help: "1 while this node can't write its audit."})
	k.metrics.failures = to.NewCounter(prometheus.CounterOpts{Name: "palisade_audit_failures_total",
		Help: "Attempts to write the audit log that failed."})
	k.unreviewed = len(k.unreviewedDirs()) > 0
	o.Store.KeepAudit(0)
	if _, err := k.open(); err != nil {
		k.report(err)
	}
	return k
}

// open returns the audit files. If somebody has moved or deleted them, for example to free a full disk, it begins new ones.
func (k *Keeper) open() (*audit.Log, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.disk != nil && k.disk.Gone() {
		k.Logger.Warn("the audit's newest file was moved or deleted; the records that the fleet still has are written again", "dir", k.Files.Dir)
		_ = k.disk.Close() // nobody can read what it wrote last
		k.disk = nil
	}
	if k.disk == nil {
		disk, err := audit.Open(k.Files)
		if err != nil {
			return nil, err
		}
		k.disk = disk
		k.written(disk)
	}
	return k.disk, nil
}

// written lets the state forget the records that are on the disk, and updates the metric.
func (k *Keeper) written(disk *audit.Log) {
	head := disk.Head().Seq
	k.Store.KeepAudit(head)
	k.metrics.written.Set(float64(head))
}

// Run writes new records until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	watcher := k.Store.Watch(k.Store.View().Index())
	var expired time.Time
	for {
		err := k.write(ctx)
		if err == nil && time.Since(expired) > k.timing.expire {
			expired = time.Now()
			err = k.expire()
		}
		if ctx.Err() != nil {
			break
		}
		k.report(err)
		wait := k.timing.settle
		if err != nil || !k.reviewAside(ctx) {
			wait = k.timing.retry
		} else if view, _, _ := watcher.Next(ctx); view == nil { // an error together with a view only means that the feed lacks events
			break
		}
		if !loop.Sleep(ctx, wait) {
			break
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.disk == nil {
		return nil
	}
	return k.disk.Close()
}

// report logs a failure when it begins, changes or ends.
func (k *Keeper) report(err error) {
	previous := k.problem.Swap(&err)
	if err == nil {
		k.metrics.failing.Set(0)
		if previous != nil && *previous != nil {
			k.Logger.Info("the audit log is written again")
		}
		return
	}
	k.metrics.failing.Set(1)
	k.metrics.failures.Inc()
	if previous == nil || *previous == nil || (*previous).Error() != err.Error() {
		k.Logger.Error("can't write the audit log; blocks stay in force; trying again", "err", err)
	}
}

// Warning returns why the trail is not written, "" if it is.
func (k *Keeper) Warning() string {
	if err := k.problem.Load(); err != nil && *err != nil {
		return "the audit log is not written: " + (*err).Error()
	}
	return ""
}

// write appends everything that the state has and the disk lacks.
func (k *Keeper) write(ctx context.Context) error {
	disk, err := k.open()
	if err != nil {
		return err
	}
	// After a start the state may be older than the disk. Then there is nothing to append yet.
	view := k.Store.View()
	if err := k.compare(disk.Head(), view.AuditHead()); err != nil {
		return k.fork(ctx, disk, err)
	}
	lines, complete := view.AuditSince(disk.Head().Seq)
	defer func() {
		if disk, err := k.open(); err == nil { // fork may have replaced it
			k.written(disk)
		}
	}()
	if !complete {
		if err := k.fill(ctx, disk, lines); errors.Is(err, fsm.ErrAuditChain) {
			return k.fork(ctx, disk, err) // the other nodes' records do not continue those on the disk
		} else if err != nil {
			return err
		}
		lines, complete = view.AuditSince(disk.Head().Seq)
		if !complete {
			return inParts(lines, disk.AppendAfterGap)
		}
	}
	k.missingSince = time.Time{}
	err = inParts(lines, disk.Append)
	if errors.Is(err, fsm.ErrAuditChain) {
		return k.fork(ctx, disk, err) // the state is newer than the disk, and its records do not continue those on the disk
	}
	return err
}

// partBytes is roughly how many bytes of records are written at a time. After the disk was full for a long time, a hundred times as many
// can be waiting.
const partBytes = 2 << 20

// inParts passes lines on to write, about partBytes at a time.
func inParts(lines iter.Seq[[]byte], write func([][]byte) error) error {
	var part [][]byte
	size := 0
	for line := range lines {
		part, size = append(part, line), size+len(line)
		if size < partBytes {
			continue
		}
		if err := write(part); err != nil {
			return err
		}
		part, size = nil, 0
	}
	return write(part)
}

// compare returns an error if the disk and the state have different records: the disk is from another fleet, or the fleet's state was set
// back.
func (k *Keeper) compare(disk, state fsm.AuditChain) error {
	if disk.Seq == state.Seq && disk != state {
		return fmt.Errorf("%w: record %d on this disk has the SHA-256 %x, in the state it has %x; if the disk belongs to another fleet, move %s aside",
			fsm.ErrAuditChain, disk.Seq, disk.Head, state.Head, k.Files.Dir)
	}
	select {
	case <-k.CaughtUp:
	default:
		return nil
	}
	if now := k.Store.View().AuditHead(); disk.Seq > now.Seq {
		return fmt.Errorf("%w: this disk has records up to %d, the state of the fleet only up to %d; if the disk belongs to another fleet, move %s aside",
			fsm.ErrAuditChain, disk.Seq, now.Seq, k.Files.Dir)
	}
	return nil
}
