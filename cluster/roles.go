package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// shedBeats is the number of heartbeats between two disconnections when a node serves too many non-voters.
const shedBeats = 8

// runNonVoter receives the log as a stream until ctx ends, another part of the node fails, or this node is made a member of raft. In the
// last case it returns stream.ErrMadeMember.
func (c *Cluster) runNonVoter(ctx context.Context, d *logstore.Store, failed chan error) error {
	if err := d.SetNonVoter(true); err != nil {
		return err
	}
	f, err := stream.New(stream.Options{
		ID: c.id, Heartbeat: c.timing.Heartbeat, Caller: c.rpc, Server: c.streams, Logger: c.log,
		Store: d, Applier: c.applier, Members: c.members, Compaction: c.compaction(),
		Voters: c.voterIDs, Peers: c.peerIDs, Alive: c.live.alive, Distance: c.Distance(),
		Room: func(ctx context.Context, id string) (uint32, error) {
			resp, err := c.helloTo(ctx, id)
			return resp.GetRoom(), err
		},
	})
	if err != nil {
		return fmt.Errorf("follow with the store %s: %w", d.Where(), errors.Join(err, d.Failure()))
	}
	d.Arm()
	c.noteRecency(d.Logs, f.Index())
	c.nonVoter.Store(f)
	c.log.Info("this node is a non-voter: it receives the log and does not vote", "index", f.Index())
	ctx, cancel := context.WithCancelCause(ctx)
	var seeking sync.WaitGroup
	defer seeking.Wait()
	defer cancel(nil)
	seeking.Go(func() { c.askForLeader(ctx) })
	seeking.Go(func() { c.forgetSeal(ctx, f) })
	var end error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		end = f.Run(ctx)
	}()
	select {
	case <-ended:
		err = end
	case err = <-failed: // another part of the node has failed
	case <-c.finished.Done():
		err = context.Cause(c.finished) //nolint:contextcheck // only its cause matters
	}
	cancel(nil)
	<-ended
	if !errors.Is(err, stream.ErrMadeMember) {
		c.stop()
		c.env.stop(!errors.Is(context.Cause(ctx), errAbrupt))
	}
	c.recall(c.standing().LastContact)
	c.nonVoter.Store(nil)
	return err
}

// compaction returns the same settings as raft uses.
func (c *Cluster) compaction() stream.Compaction {
	conf := c.raftConfig(&leadership{})
	return stream.Compaction{Every: snapshotInterval, Threshold: conf.SnapshotThreshold, Trailing: conf.TrailingLogs}
}

// streamCommits regularly sends the commit index, and what this voter knows about the leader, to the non-voters that it serves.
func (c *Cluster) streamCommits(ctx context.Context, r *running) {
	c.streams.Use(r.logs, r.disk.Snapshots)
	defer c.streams.Detach()
	for beats := 1; ; beats++ {
		c.publishProgress(r)
		if beats%shedBeats == 0 {
			c.streams.Shed()
		}
		if !loop.SleepUntilTick(ctx, c.timing.Heartbeat/stream.HeartbeatsPerTimeout) {
			return
		}
	}
}

func (c *Cluster) publishProgress(r *running) {
	leader, term, contact := c.leader(), r.raft.CurrentTerm(), r.transport.LastReplicated()
	commit, proven := r.transport.Commits.Committed()
	if r.leadership.current() != nil {
		commit, proven, contact = r.raft.CommitIndex(), true, time.Now()
	}
	if !proven {
		commit = 0
	}
	applied := r.raft.AppliedIndex() // committed, and in the log
	c.streams.Heartbeat(stream.Leader{ID: leader, Term: term, Commit: commit, Contact: contact}, applied)
}

// onFollow sends the log to a non-voter until the connection ends or this node stops.
func (c *Cluster) onFollow(ctx context.Context, first *peerpb.FollowUp, conn peer.Downstream) error {
	if _, ok := c.dir.Now().All[first.GetNode()]; ok {
		c.heard.Note(first.GetNode())
	}
	err := c.streams.Serve(ctx, first, conn)
	c.log.Debug("a non-voter is no longer served", "peer", first.GetNode(), "why", err)
	return err
}

// mayServe returns the number of non-voters that this node may serve at once.
func (c *Cluster) mayServe() int {
	if c.diverged.Load() {
		return 0
	}
	limit := cmp.Or(c.opts.seams.fanOut, stream.FanOut)
	if r := c.running.Load(); r != nil && r.leadership.current() != nil {
		return max(limit/3, 1)
	}
	return limit
}

// voterIDs returns the other voters in the list that this node has applied.
func (c *Cluster) voterIDs() []string {
	return slices.DeleteFunc(c.members.Voters(), func(id string) bool { return id == c.id })
}

// peerIDs returns all other nodes.
func (c *Cluster) peerIDs() []string {
	return c.dir.Now().Others(c.id)
}

// nonVoterStatus returns the Status of a non-voter.
func (c *Cluster) nonVoterStatus(f *stream.NonVoter, s fsm.Status) fsm.Status {
	k, last := f.Leader(), f.Index()
	s.Term, s.LastContact = k.Term, k.Contact
	s.CommitIndex = max(k.Commit, k.Proof, last)
	if s.Quorum = k.Fresh(c.timing.Heartbeat); s.Quorum {
		s.Leader = k.ID
	}
	s.CaughtUp = k.Covers(last) && c.store.Halted() == nil
	return s
}
