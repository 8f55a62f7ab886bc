package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// blackHole is an environment in which raft's heartbeats reach the victim, but its other messages do not.
type blackHole struct {
	environment
	victim *atomic.Value // node id
}

func (b blackHole) transport(c *Cluster) (raft.Transport, error) {
	inner, err := b.environment.transport(c)
	return blackHoleTransport{inner.(*raft.InmemTransport), b.victim}, err
}

type blackHoleTransport struct {
	*raft.InmemTransport
	victim *atomic.Value
}

func (t blackHoleTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if t.victim.Load() == string(id) && req.PrevLogEntry != 0 {
		time.Sleep(3 * time.Second) // virtual
		return errors.New("timeout")
	}
	return t.InmemTransport.AppendEntries(id, target, req, resp)
}

func (blackHoleTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func TestAVoterThatGetsOnlyHeartbeatsIsBehindAndIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 5)
		f.voters = 3
		var victim atomic.Value
		for _, n := range f.nodes {
			opts := n.opts
			n.opts = func(n *node) (Options, environment) {
				o, env := opts(n)
				o.seams.fanOut = 3 // the leader serves one non-voter, so a follower serves the other
				return o, blackHole{env, &victim}
			}
		}
		defer f.stopVirtual()
		leader := f.start().ready().leader()
		var stuck *node
		// At first, one non-voter may get the log from the other. It tries to switch to a follower about every 30 s, and is refused
		// whenever that follower's commit index is behind its own. Twenty minutes of virtual time cover all of these attempts.
		wait.Poll{Limit: 20 * time.Minute}.Succeeds(t, "a follower that serves a non-voter", func() error {
			i := slices.IndexFunc(f.nodes, func(n *node) bool { return n != leader && n.votes() && f.served(n) > 0 })
			if i < 0 {
				return errors.New("both non-voters are below the leader")
			}
			stuck = f.nodes[i]
			return nil
		})
		victim.Store(stuck.id)
		index := leader.propose(declare("vm", "alice")).Index

		time.Sleep(20 * time.Second)
		if s := stuck.status(); s.CaughtUp || !s.Quorum {
			t.Errorf("the voter lacks index %d and hears heartbeats, but says %+v", index, s)
		}
		for _, n := range f.nodes {
			if n != stuck && owner(n.store, "vm") != "alice" {
				t.Errorf("%s has not left its stuck upstream: %v", n.id, n.path())
			}
		}
		if !leader.c.voters()[stuck.id] {
			t.Error("the voter was replaced too early")
		}
		time.Sleep(new(fsm.Settings).VoterPatience())
		if voters := leader.c.voters(); voters[stuck.id] || len(voters) != 3 {
			t.Errorf("%s is stuck, and the voters are %v", stuck.id, voters)
		}
	})
}

// Raft must count only the entries that a slow follower has stored, see transport.Transport.AppendEntries.
func TestRaftContinuesAfterAShortenedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		net.latency = 100 * time.Millisecond
		defer f.stopVirtual()
		leader := f.start().ready().leader()
		r := leader.c.running.Load().raft
		first, counts := r.LastIndex(), map[uint64]bool{}
		const entries = 30
		for range entries {
			r.Apply(padded(t, leader, 200<<10), 0)
		}
		f.await("all entries are committed", func() bool {
			commit := r.CommitIndex()
			counts[commit] = true
			if !slices.ContainsFunc(f.nodes, func(n *node) bool { return n != leader && n.c.running.Load().raft.LastIndex() >= commit }) {
				t.Fatalf("index %d is committed, but no follower has it", commit)
			}
			return commit >= first+entries
		})
		if len(counts) < 5 {
			t.Errorf("the commit index did not advance in small steps: %v", counts)
		}
	})
}

// padded returns a log entry of about this size.
func padded(t testing.TB, n *node, size int) []byte {
	t.Helper()
	cmd := declare("vm", strings.Repeat("x", size)) // the state refuses it, which does not matter to the log
	cmd.Time, cmd.Format = time.Now(), n.store.View().Writes()
	data, err := fsm.MarshalCommand(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
