package transport

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func succeeded(answer <-chan raft.RPCResponse) bool {
	resp, ok := (<-answer).Response.(*raft.AppendEntriesResponse)
	return ok && resp.Success
}

// TestALeaderWritesNothingInItsSuccessorsTerm: the heartbeat of term 3 arrives when n1 has won term 2, but has not written its first
// entry yet. An entry of n1 with term 3 would pass for that of n2 (raft issue 695).
func TestALeaderWritesNothingInItsSuccessorsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leads := make(chan bool) // raft waits until its notification is taken
		n, peers := startScripted(t, func(c *raft.Config) { c.NotifyCh = leads })
		peers.elect(n)
		answer := peers.heartbeat("n2", 3)
		<-leads
		<-leads
		synctest.Wait()
		if !succeeded(answer) || n.State() != raft.Follower || n.CurrentTerm() != 3 {
			t.Errorf("after the heartbeat, n1 is a %v in term %d", n.State(), n.CurrentTerm())
		}
		var entry raft.Log
		if err := n.store.GetLog(2, &entry); err != nil || entry.Term != 2 {
			t.Errorf("the leader of term 2 has written an entry of term %d, %v", entry.Term, err)
		}
		for _, req := range peers.appends() {
			if req.Term != 2 {
				t.Errorf("the leader of term 2 has sent a message of term %d", req.Term)
			}
		}
	})
}

// TestAHeartbeatNeverLowersTheTerm: a heartbeat makes a candidate write its term again, even an unchanged one. If the node voted in a
// later term during that write, it would return to the earlier term, and acknowledge entries that the new leader lacks.
func TestAHeartbeatNeverLowersTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers := startScripted(t)
		n.await(raft.Candidate)
		n.writingTerm.hold(1)
		peers.heartbeat("n2", 1)
		var vote raft.RequestVoteResponse
		voted := make(chan error, 1)
		go func() {
			req := raft.RequestVoteRequest{RPCHeader: header("n3"), Term: 2, LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
			voted <- peers.peers["n3"].RequestVote("n1", "n1", &req, &vote)
		}()
		synctest.Wait()
		n.writingTerm.release(t)
		if err := <-voted; err != nil || !vote.Granted {
			t.Fatalf("n1 has not voted: %v", err)
		}
		if succeeded(peers.heartbeat("n2", 1)) {
			t.Error("after its vote in term 2, n1 confirms the leader of term 1")
		}
		if peers.send(t, "n2", raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{command(2, 1, "late")}}) {
			t.Error("after its vote in term 2, n1 acknowledges an entry of term 1")
		}
	})
}

func TestHeartbeatsAloneKeepAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers := startScripted(t)
		peers.voting.Store(true)
		for range 100 {
			if !succeeded(peers.heartbeat("n2", 1)) || !n.transport.LastContact().Equal(time.Now()) {
				t.Fatalf("the heartbeat did not count: n1 is a %v in term %d", n.State(), n.CurrentTerm())
			}
			time.Sleep(100 * time.Millisecond)
		}
		n.transport.Refuse("n2")
		if succeeded(peers.heartbeat("n2", 1)) {
			t.Error("n1 confirms a leader that it refuses")
		}
		n.transport.Refuse("")
		must(t, n.Shutdown().Error())
		answer := peers.heartbeat("n2", 1)
		n.transport.Stop()
		if succeeded(answer) {
			t.Error("n1 confirms a leader after its shutdown")
		}
	})
}

// pipeStream lets raft's network transport run in virtual time.
type pipeStream struct {
	id       string
	all      map[string]*pipeStream
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func (p *pipeStream) Addr() net.Addr { return &net.UnixAddr{Name: p.id} }

func (p *pipeStream) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipeStream) Accept() (net.Conn, error) {
	select {
	case conn := <-p.accepted:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipeStream) Dial(addr raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	to := p.all[string(addr)]
	near, far := net.Pipe()
	select {
	case to.accepted <- far:
		go func() { <-to.closed; _ = far.Close() }()
		return near, nil
	case <-to.closed:
		return nil, net.ErrClosed
	}
}

// TestFollowersWithSlowDisksCauseNoElection: both followers need several election timeouts for one write.
func TestFollowersWithSlowDisksCauseNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := map[string]*pipeStream{}
		for _, id := range []string{"n1", "n2", "n3"} {
			streams[id] = &pipeStream{id: id, all: streams, accepted: make(chan net.Conn), closed: make(chan struct{})}
		}
		var nodes []*testNode
		for id, stream := range streams {
			inner := raft.NewNetworkTransportWithLogger(stream, 6, 3*time.Second, hclog.NewNullLogger())
			nodes = append(nodes, startNode(t, raft.ServerID(id), inner))
		}
		time.Sleep(time.Minute)
		var leader *testNode
		var followers []*testNode
		for _, n := range nodes {
			if n.State() == raft.Leader {
				leader = n
			} else {
				followers = append(followers, n)
			}
		}
		if leader == nil {
			t.Fatal("no leader")
		}
		term, changes := leader.CurrentTerm(), make(chan raft.Observation, 1)
		for _, n := range nodes {
			n.RegisterObserver(raft.NewObserver(changes, false, func(o *raft.Observation) bool {
				_, ok := o.Data.(raft.RaftState)
				return ok
			}))
		}
		for _, n := range followers {
			n.writingLog.hold(1)
		}
		written := leader.Apply([]byte("slow"), 0)
		time.Sleep(4500 * time.Millisecond)
		if err := leader.VerifyLeader().Error(); err != nil {
			t.Errorf("while the followers write, they don't confirm the leader: %v", err)
		}
		for _, n := range followers {
			n.writingLog.release(t)
		}
		must(t, written.Error())
		time.Sleep(10 * time.Second)
		if len(changes) > 0 || leader.CurrentTerm() != term {
			t.Errorf("a node has changed its state; the term was %d and is %d", term, leader.CurrentTerm())
		}
	})
}
