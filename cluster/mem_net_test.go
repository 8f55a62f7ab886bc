package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
)

// memNet replaces the network by raft's in-memory transports and direct calls. Connections can be cut.
type memNet struct {
	mu     sync.Mutex
	worlds map[string]*memEnvironment // environments of the running nodes
	cuts   map[[2]string]bool         // cut directions: from, to
	silent string                     // a node that has lost its power: calls to it are neither refused nor answered
	filter callFilter

	noGossip atomic.Bool
	measures
}

// memStore is a disk that still exists after its node has stopped.
type memStore struct {
	logs  *raft.InmemStore
	snaps raft.SnapshotStore
}

func newMemStore() *memStore {
	return &memStore{logs: raft.NewInmemStore(), snaps: raft.NewInmemSnapshotStore()}
}

// memEnvironment is the environment of one start of a node on a memNet.
type memEnvironment struct {
	net   *memNet
	id    string
	store *memStore
	logs  raft.LogStore         // replaces the store's own one if it is not nil
	wrap  func(*logstore.Store) // changes the store before it is used
	late  bool                  // keeps raft's messages to a node that is away until the node is back, see lateTransport
	c     *Cluster
	trans *raft.InmemTransport
	memIncarnation
}

var (
	_ environment = (*memEnvironment)(nil)
	_ peer.Caller = (*memEnvironment)(nil)
	_ gossiper    = (*memEnvironment)(nil)
)

func (w *memEnvironment) connect(c *Cluster) error {
	w.c = c
	w.begin()
	c.rpc, c.prober.caller, c.gossip = w, w, w
	return nil
}

func (w *memEnvironment) open(c *Cluster) (*logstore.Store, error) {
	logs := w.logs
	if logs == nil {
		logs = w.store.logs
	}
	s := w.store.open(logs, c.timing.StuckIO, c.fatal, c.metrics.appended)
	if w.wrap != nil {
		w.wrap(s)
	}
	return s, nil
}

func (w *memEnvironment) serve(*Cluster, func(func(context.Context) error)) error {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.net.worlds[w.id] = w
	return nil
}

func (w *memEnvironment) transport(*Cluster) (raft.Transport, error) {
	_, trans := raft.NewInmemTransport(raft.ServerAddress(w.id))
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.trans = trans
	for _, other := range w.net.worlds {
		if other != w && other.trans != nil {
			w.net.wire(w, other)
			w.net.wire(other, w)
		}
	}
	if w.net.latency > 0 {
		return &lagTransport{InmemTransport: trans, net: w.net, id: w.id}, nil
	}
	if w.late {
		return &lateTransport{InmemTransport: trans, net: w.net, id: w.id}, nil
	}
	return trans, nil
}

func (w *memEnvironment) stop(bool) {
	defer w.end()
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	if w.net.worlds[w.id] != w {
		return
	}
	delete(w.net.worlds, w.id)
	for _, other := range w.net.worlds {
		other.c.live.noteGone(w.id)
	}
	w.unwire()
}

func (w *memEnvironment) cutRaft() {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	w.unwire()
	w.trans = nil
}

// unwire disconnects raft's transport from those of the others. The caller holds mu.
func (w *memEnvironment) unwire() {
	if w.trans == nil {
		return
	}
	w.trans.DisconnectAll()
	for _, other := range w.net.worlds {
		if other.trans != nil {
			other.trans.Disconnect(w.trans.LocalAddr())
		}
	}
}

// wire lets one node send raft's messages to another, unless that direction is cut. The caller holds mu.
func (n *memNet) wire(from, to *memEnvironment) {
	if n.cuts[[2]string{from.id, to.id}] {
		from.trans.Disconnect(to.trans.LocalAddr())
	} else {
		from.trans.Connect(to.trans.LocalAddr(), to.trans)
	}
}

// cut separates one node from the others in both directions, or connects it again.
func (n *memNet) cut(id string, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range 99 {
		other := fmt.Sprintf("n%d", i+1)
		if other == id {
			continue
		}
		n.cuts[[2]string{id, other}], n.cuts[[2]string{other, id}] = on, on
		a, b := n.worlds[id], n.worlds[other]
		if a != nil && b != nil && a.trans != nil && b.trans != nil {
			n.wire(a, b)
			n.wire(b, a)
		}
	}
}

// powerOff ends a node without closing its connections.
func (n *memNet) powerOff(node *node) {
	n.mu.Lock()
	n.silent = node.id
	n.mu.Unlock()
	node.crash()
}

func (n *memNet) isSilent(id string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.silent == id
}

func (n *memNet) reach(from, to string) *memEnvironment {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[[2]string{from, to}] {
		return nil
	}
	return n.worlds[to]
}

// Call calls a peer directly, but encodes the messages as for a real connection. An answer is lost if the connection was cut meanwhile.
func (w *memEnvironment) Call(ctx context.Context, id, verb string, req, resp proto.Message) error {
	if w.net.isSilent(id) {
		<-ctx.Done()
		return ctx.Err()
	}
	to := w.net.reach(w.id, id)
	if to == nil {
		return peer.ErrNotSent
	}
	body, err := proto.Marshal(req)
	if err != nil {
		return err
	}
	if err := w.net.pass(ctx, w.id, id, len(body)); err != nil {
		return err
	}
	w.net.traffic(w.id).calls.Add(1)
	w.net.traffic(id).calls.Add(1)
	type answer struct {
		body []byte
		err  error
	}
	ch := make(chan answer, 1)
	go func() {
		_ = w.net.as(id, func() error {
			sleep(ctx, w.net.latency)
			m, err := to.c.handlers()[verb](ctx, w.id, body)
			var out []byte
			if err == nil {
				out, err = proto.Marshal(m)
			}
			sleep(ctx, w.net.latency)
			ch <- answer{out, err}
			return err
		})
	}()
	select {
	case a := <-ch:
		if w.net.reach(id, w.id) == nil || w.net.reach(w.id, id) != to {
			return errors.New("connection lost")
		}
		if a.err != nil {
			return a.err
		}
		if err := w.net.pass(ctx, id, w.id, len(a.body)); err != nil {
			return err
		}
		return proto.Unmarshal(a.body, resp)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *memEnvironment) closeStale() {}

func (w *memEnvironment) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (w *memEnvironment) Alive(id string) bool {
	return id == w.id || !w.net.noGossip.Load() && w.net.reach(id, w.id) != nil && w.net.reach(w.id, id) != nil
}

func (w *memEnvironment) Health() int { return 0 }

func (w *memEnvironment) Announce(msg []byte) {
	for i := range 99 {
		if to := w.net.reach(w.id, fmt.Sprintf("n%d", i+1)); to != nil && to != w {
			to.c.sightings.Take(msg)
		}
	}
}

// memFleet returns n nodes on a memNet that do not run yet. All of them will vote unless tune changes that.
func memFleet(t testing.TB, n int, tune ...func(w *memEnvironment, o *Options)) (*fleet, *memNet) {
	var list []members.Peer
	for i := range n {
		list = append(list, memPeer(i+1))
	}
	return memFleetOf(t, bear(t, list), list, tune...)
}

// memFleetOf is memFleet for a fleet that is formed already. Only the nodes in list run.
func memFleetOf(t testing.TB, b *born, list []members.Peer, tune ...func(w *memEnvironment, o *Options)) (*fleet, *memNet) {
	net := &memNet{worlds: map[string]*memEnvironment{}, cuts: map[[2]string]bool{}}
	f := &fleet{t: t, voters: odd(len(list)), born: b}
	for i, p := range list {
		store := newMemStore()
		if i == 0 {
			s := store.open(store.logs, time.Minute, func(err error) { t.Error(err) }, nil)
			if err := s.Begin(p.ID, f.born.commands); err != nil {
				t.Fatal(err)
			}
		}
		f.addVirtual(net, p, store, func() members.Roster { return f.born.roster }, tune...)
	}
	return f, net
}

func memPeer(i int) members.Peer {
	ip := fmt.Sprintf("10.0.%d.%d", i/250, i%250+1)
	return members.Peer{ID: fmt.Sprintf("n%d", i), Address: ip + ":1", Gossip: ip + ":2"}
}

// addVirtual adds a node to a fleet in virtual time. known returns the roster with which the node starts.
func (f *fleet) addVirtual(net *memNet, p members.Peer, store *memStore, known func() members.Roster,
	tune ...func(w *memEnvironment, o *Options)) *node {
	n := newNode(f.t, p.ID, func(*node) (Options, environment) {
		o := Options{ID: p.ID, Logger: logger(f.t).With("node", p.ID)}
		o.seams.roster = known()
		o.seams.voters = f.voters
		w := &memEnvironment{net: net, id: p.ID, store: store}
		for _, change := range tune {
			change(w, &o)
		}
		return o, w
	})
	f.nodes = append(f.nodes, n)
	return n
}

func (s *memStore) open(logs raft.LogStore, stuck time.Duration, fatal func(error), appended func(time.Duration)) *logstore.Store {
	return logstore.New(logstore.Options{Dir: "in memory", Stuck: stuck, Fatal: fatal, Appended: appended},
		logstore.Backend{Logs: logs, Stable: s.logs, Snapshots: s.snaps, Close: func() error { return nil }})
}

// stopVirtual stops a fleet in virtual time. It then waits until raft's in-memory calls to stopped nodes have timed out, because the end of
// a synctest bubble does not wait for them.
func (f *fleet) stopVirtual() {
	f.stop()
	time.Sleep(time.Minute)
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}
