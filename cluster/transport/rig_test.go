package transport

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// breakpoint holds the next goroutines that reach it.
type breakpoint struct {
	left, held atomic.Int32
	released   chan struct{}
}

func (b *breakpoint) hold(n int32) {
	b.released = make(chan struct{})
	b.left.Store(n)
}

func (b *breakpoint) reach() {
	if b.left.Add(-1) >= 0 {
		b.held.Add(1)
		<-b.released
	}
}

// release lets the goroutines go on, and waits until they have done all that they can.
func (b *breakpoint) release(t *testing.T) {
	t.Helper()
	if b.held.Load() == 0 {
		t.Error("nothing has reached the breakpoint")
	}
	close(b.released)
	synctest.Wait()
}

// testNode is a real raft behind a Transport, in virtual time. It begins as one of the voters n1 to n3, in term 1 and with one entry.
type testNode struct {
	*raft.Raft
	transport *Transport
	store     *raft.InmemStore
	applied   raft.MockFSM

	// Raft is about to write its term, to write entries, and to read entry 3.
	writingTerm, writingLog, reading breakpoint
}

type termStore struct {
	raft.StableStore
	node *testNode
}

func (s termStore) SetUint64(key []byte, value uint64) error {
	s.node.writingTerm.reach()
	return s.StableStore.SetUint64(key, value)
}

type nodeLogs struct {
	*AheadLogs
	node *testNode
}

func (l nodeLogs) StoreLogs(entries []*raft.Log) error {
	l.node.writingLog.reach()
	return l.AheadLogs.StoreLogs(entries)
}

func (l nodeLogs) GetLog(index uint64, entry *raft.Log) error {
	if index == 3 {
		l.node.reading.reach()
	}
	return l.AheadLogs.GetLog(index, entry)
}

func startNode(t *testing.T, id raft.ServerID, inner raft.Transport, tune ...func(*raft.Config)) *testNode {
	t.Helper()
	dir, err := members.New(string(id), "", members.Roster{})
	must(t, err)
	n := &testNode{transport: New(inner, members.NewHeard(dir), time.Second), store: raft.NewInmemStore()}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.CommitTimeout = id, hclog.NewNullLogger(), time.Second
	for _, change := range tune {
		change(conf)
	}
	snapshots := raft.NewInmemSnapshotStore()
	must(t, raft.BootstrapCluster(conf, n.store, n.store, snapshots, inner, raft.Configuration{
		Servers: []raft.Server{{ID: "n1", Address: "n1"}, {ID: "n2", Address: "n2"}, {ID: "n3", Address: "n3"}},
	}))
	logs := nodeLogs{&AheadLogs{Cache: logstore.NewCache(n.store), Transport: n.transport}, n}
	n.Raft, err = raft.NewRaft(conf, &n.applied, logs, termStore{n.store, n}, snapshots, n.transport)
	must(t, err)
	n.transport.Raft.Store(n.Raft)
	t.Cleanup(func() {
		_ = n.Shutdown().Error()
		n.transport.Stop()
		time.Sleep(time.Minute) // until calls to the node have timed out
	})
	return n
}

// scriptedNet connects n1 to two peers that a test plays. They accept all entries. Unlike raft's in-memory transport, it has the fast path.
type scriptedNet struct {
	*raft.InmemTransport
	fastPath func(raft.RPC)
	peers    map[string]*raft.InmemTransport

	voting, noPipeline atomic.Bool

	mu       sync.Mutex
	received []*raft.AppendEntriesRequest
}

func (s *scriptedNet) SetHeartbeatHandler(handle func(raft.RPC)) { s.fastPath = handle }

func (s *scriptedNet) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if s.noPipeline.Load() {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	return s.InmemTransport.AppendEntriesPipeline(id, target)
}

func startScripted(t *testing.T, tune ...func(*raft.Config)) (*testNode, *scriptedNet) {
	t.Helper()
	s := &scriptedNet{peers: map[string]*raft.InmemTransport{}}
	_, s.InmemTransport = raft.NewInmemTransport("n1")
	for _, id := range []string{"n2", "n3"} {
		addr, peer := raft.NewInmemTransport(raft.ServerAddress(id))
		s.Connect(addr, peer)
		peer.Connect("n1", s.InmemTransport)
		s.peers[id] = peer
		go func() {
			for {
				select {
				case rpc := <-peer.Consumer():
					s.answer(rpc)
				case <-t.Context().Done():
					return
				}
			}
		}()
	}
	return startNode(t, "n1", s, tune...), s
}

func (s *scriptedNet) answer(rpc raft.RPC) {
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		rpc.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: s.voting.Load()}, nil)
	case *raft.RequestVoteRequest:
		rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: s.voting.Load()}, nil)
	case *raft.AppendEntriesRequest:
		s.mu.Lock()
		s.received = append(s.received, new(*req))
		s.mu.Unlock()
		rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
	}
}

// appends returns the AppendEntries that the peers have received.
func (s *scriptedNet) appends() []*raft.AppendEntriesRequest {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.received)
}

func header(from string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: []byte(from)}
}

// heartbeat sends a heartbeat on the fast path, and waits until n1 has done all that it can.
func (s *scriptedNet) heartbeat(from string, term uint64) <-chan raft.RPCResponse {
	answer := make(chan raft.RPCResponse, 1)
	go s.fastPath(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header(from), Term: term}, RespChan: answer})
	synctest.Wait()
	return answer
}

// send sends an AppendEntries, and reports whether n1 has accepted it.
func (s *scriptedNet) send(t *testing.T, from string, req raft.AppendEntriesRequest) bool {
	t.Helper()
	req.RPCHeader = header(from)
	var resp raft.AppendEntriesResponse
	must(t, s.peers[from].AppendEntries("n1", "n1", &req, &resp))
	synctest.Wait()
	return resp.Success
}

// elect makes n1 the leader of term 2. Its first entry has the index 2.
func (s *scriptedNet) elect(n *testNode) {
	s.voting.Store(true)
	n.await(raft.Leader)
	s.voting.Store(false)
}

func (n *testNode) await(state raft.RaftState) {
	for n.State() != state {
		time.Sleep(10 * time.Millisecond)
	}
	synctest.Wait()
}

func command(index, term uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: term, Data: []byte(data)}
}
