package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/transport"
)

func (c *Cluster) raftConfig(t *leadership) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(c.id)
	conf.HeartbeatTimeout = c.timing.Heartbeat
	conf.ElectionTimeout = c.timing.Election
	conf.LeaderLeaseTimeout = c.timing.Lease
	conf.CommitTimeout = commitTimeout
	conf.MaxAppendEntries = maxAppendEntries
	conf.BatchApplyCh = true
	conf.SnapshotInterval = snapshotInterval
	conf.SnapshotThreshold = snapshotThreshold
	conf.TrailingLogs = trailingLogs
	conf.NotifyCh = t.notify
	conf.NoLegacyTelemetry = true
	conf.Logger = hclogslog.New(c.log.With("part", "raft"), raftLevel)
	if c.opts.seams.raft != nil {
		c.opts.seams.raft(conf)
	}
	return conf
}

func (c *Cluster) startRaft(d *logstore.Store, mode start) (*running, error) {
	inner, err := c.env.transport(c)
	if err != nil {
		return nil, err
	}
	r := &running{disk: d, leadership: newLeadership(c), began: time.Now(), changing: make(chan struct{}, 1), formats: newFormats()}
	r.transport = transport.New(inner, c.heard, c.timing.Heartbeat)
	r.transport.Gated.Store(mode.gated)
	r.notifier = transport.NewNotifier(r.transport, c.metrics.notices.Inc)
	committed := func(index, term uint64) {
		if !c.opts.seams.noNotices {
			r.notifier.Committed(index, term)
		}
		c.streams.Committed(index)
	}
	c.applier.OnCommit(committed)
	if err := c.newRaft(r, mode); err != nil {
		_ = r.transport.Close()
		r.transport.Stop()
		return nil, fmt.Errorf("start raft on %s: %w", d.Where(), errors.Join(err, d.Failure()))
	}
	r.transport.Raft.Store(r.raft)
	d.Arm()
	c.watchPeers(r)
	c.running.Store(r)
	return r, nil
}

func (c *Cluster) newRaft(r *running, mode start) (err error) {
	defer func() {
		if p := recover(); p != nil { // raft panics on a log that it can't read
			err = fmt.Errorf("raft gave up: %v", p)
		}
	}()
	d := r.disk
	r.logs = &transport.AheadLogs{Cache: logstore.NewCache(d.Logs), Transport: r.transport}
	conf := c.raftConfig(r.leadership)
	conf.NoSnapshotRestoreOnStart = true // the state already has more than the newest snapshot
	if mode.madeMember {
		if err := d.RaiseTerm(); err != nil {
			return err
		}
	}
	r.raft, err = raft.NewRaft(conf, c.applier, r.logs, d.Stable, d.Snapshots, r.transport)
	return err
}

// watchPeers releases the resources of a follower when raft stops replicating to it.
func (c *Cluster) watchPeers(r *running) {
	r.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if p, ok := o.Data.(raft.PeerObservation); ok { // raft waits for this function, so it must not block
			if p.Removed {
				r.transport.Remove(p.Peer.ID)
				r.notifier.Remove(p.Peer.ID)
			} else {
				r.transport.Restore(p.Peer.ID)
			}
		}
		return false
	}))
}

// stopRaft stops raft. A leader first transfers its leadership. Calls that are under way first get their outcome, because a stopped raft
// would never answer them.
func (c *Cluster) stopRaft(ctx context.Context, r *running) {
	abrupt := errors.Is(context.Cause(ctx), errAbrupt)
	if !abrupt {
		if err := c.handOver(r, c.timing.Election); err != nil {
			c.log.Info("leadership could not be handed over, the others will elect", "err", err)
		}
	}
	c.stop()
	if abrupt {
		c.env.stop(false)
	}
	c.endRaft(r, func() { c.env.stop(true) })
}

// endRaft shuts raft down after the calls to it have ended.
func (c *Cluster) endRaft(r *running, cut func()) {
	if !r.inflight.closeWithin(drainTime) {
		c.log.Warn("proposals are still under way at the end")
	}
	c.recall(c.standing().LastContact)
	c.running.Store(nil)
	// Closing the connections first makes raft's calls to peers end at once.
	cut()
	if err := r.raft.Shutdown().Error(); err != nil {
		c.log.Warn("raft did not shut down cleanly", "err", err)
	}
	r.transport.Stop()
}

// raftLevel lowers the level of messages that raft repeats while a peer is away, because the cluster logs that once.
func raftLevel(msg string, level slog.Level) slog.Level {
	for _, often := range []string{
		"failed to heartbeat to",
		"failed to appendEntries to",
		"failed to make requestVote RPC",
		"failed to contact", // a single follower, which the leader can do without
		"failed to get previous log",
		"failed to start pipeline replication to",
		"failed to pipeline appendEntries",
		"failed to decode incoming command",
		"failed to accept connection", // the code that accepts connections logs this itself
		"failed to flush response",
		"failed to take snapshot", // the store logs a failed write itself, and a halted state is a problem of its own
		"skipping application of old log",
		"rejecting vote request",
		"rejecting pre-vote request",
		"appendEntries rejected, sending older logs",
		"Election timeout reached, restarting election",
		"pre-vote campaign failed",
		"entering candidate state",
		"heartbeat timeout reached, starting election",
		"pipelining replication",
		"aborting pipeline replication",
	} {
		if strings.HasPrefix(msg, often) && msg != "failed to contact quorum of nodes, stepping down" {
			return slog.LevelDebug
		}
	}
	return level
}
