package cluster

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
)

// memPipe carries encoded messages in one direction, in order, each with the latency of the link.
type memPipe struct {
	ctx     context.Context //nolint:containedctx // of a test
	link    *memLink
	ch      chan memFrame
	latency time.Duration
}

type memFrame struct {
	at   time.Time // time of arrival
	data []byte
}

// memLink has the state that both directions of a stream share.
type memLink struct {
	ctx  context.Context //nolint:containedctx // of a test
	end  context.CancelFunc
	open func() bool // reports whether the two nodes reach each other
	sent *traffic
}

// traffic counts the messages of a node: those of raft that it sends, and those in both directions on the streams that it serves.
type traffic struct {
	messages, bytes atomic.Int64
	calls           atomic.Int64 // that it makes or answers
}

var errCut = errors.New("connection lost")

func (p *memPipe) write(m proto.Message) error {
	data, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if p.link.sent != nil {
		p.link.sent.messages.Add(1)
		p.link.sent.bytes.Add(int64(len(data)) + 4)
	}
	select {
	case p.ch <- memFrame{time.Now().Add(p.latency), data}:
		return nil
	case <-p.ctx.Done():
		return errCut
	case <-time.After(10 * time.Second):
		return errors.New("not taken")
	}
}

// read waits for the next message to arrive. While the two nodes don't reach each other, nothing arrives. What was sent before arrives
// afterwards, as over TCP, which sends lost segments again.
func (p *memPipe) read(m proto.Message) error {
	var f memFrame
	select {
	case f = <-p.ch:
	case <-p.ctx.Done():
		return io.EOF
	}
	for wait := time.Until(f.at); wait > 0 || !p.link.open(); wait = 20 * time.Millisecond {
		select {
		case <-time.After(max(wait, 0)):
		case <-p.ctx.Done():
			return io.EOF
		}
		if p.link.open() {
			break
		}
	}
	return proto.Unmarshal(f.data, m)
}

type memUpstream struct{ up, down *memPipe }

func (s *memUpstream) Send(m *peerpb.FollowUp) error { return s.up.write(m) }

func (s *memUpstream) Receive() (*peerpb.FollowDown, error) {
	m := &peerpb.FollowDown{}
	return m, s.down.read(m)
}

func (s *memUpstream) Close() { s.up.link.end() }

type memDownstream struct{ up, down *memPipe }

func (s *memDownstream) Send(m *peerpb.FollowDown) error { return s.down.write(m) }

func (s *memDownstream) Receive() (*peerpb.FollowUp, error) {
	m := &peerpb.FollowUp{}
	return m, s.up.read(m)
}

// measures has the counters of a memNet, and its latency.
type measures struct {
	latency time.Duration                         // of a message in one direction, on streams
	counted sync.Map                              // node id to *traffic
	work    func(id string, f func() error) error // calls f and counts its CPU time for the node; nil: nothing is counted
}

func (m *measures) traffic(id string) *traffic {
	t, _ := m.counted.LoadOrStore(id, &traffic{})
	return t.(*traffic) //nolint:forcetypeassert // the map has no other values
}

// as calls f, which a node does at the request of another one, and counts the CPU time for the node with this id.
func (m *measures) as(id string, f func() error) error {
	if m.work == nil {
		return f()
	}
	return m.work(id, f)
}

// memIncarnation ends the streams that a node serves when the node stops.
type memIncarnation struct {
	gone    context.Context //nolint:containedctx // of a test
	die     context.CancelFunc
	serving sync.WaitGroup
}

func (l *memIncarnation) begin() { l.gone, l.die = context.WithCancel(context.Background()) }

func (l *memIncarnation) end() {
	l.die()
	l.serving.Wait()
}

// Follow opens a stream over the memNet.
func (w *memEnvironment) Follow(ctx context.Context, id string, first *peerpb.FollowUp) (peer.Upstream, error) {
	to := w.net.reach(w.id, id)
	if to == nil || to.c.opened.Load() == nil || to.gone.Err() != nil {
		return nil, peer.ErrNotSent
	}
	ctx, end := context.WithCancel(ctx)
	link := &memLink{ctx: ctx, end: end, sent: w.net.traffic(id), open: func() bool {
		return w.net.reach(w.id, id) == to && w.net.reach(id, w.id) == w
	}}
	up := &memPipe{ctx: ctx, link: link, ch: make(chan memFrame, 4), latency: w.net.latency}
	down := &memPipe{ctx: ctx, link: link, ch: make(chan memFrame, 16), latency: w.net.latency}
	stop := context.AfterFunc(to.gone, end) //nolint:contextcheck // a node that stops resets its connections
	to.serving.Go(func() {
		defer stop()
		defer end()
		if !sleep(ctx, 2*w.net.latency) { // one round trip to open the connection
			return
		}
		_ = w.net.as(id, func() error { return to.c.onFollow(ctx, first, &memDownstream{up: up, down: down}) })
		<-time.After(w.net.latency + time.Millisecond) // the last message still arrives
	})
	return &memUpstream{up: up, down: down}, nil
}

// lagTransport is raft's transport over links with a latency. It counts messages.
type lagTransport struct {
	*raft.InmemTransport
	net *memNet
	id  string
}

func (t *lagTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	const header = 100 // bytes, approximately
	size := int64(header)
	for _, l := range req.Entries {
		size += int64(len(l.Data)) + header/4
	}
	own, theirs := t.net.traffic(t.id), t.net.traffic(string(id))
	own.messages.Add(1)
	own.bytes.Add(size)
	time.Sleep(t.net.latency)
	err := t.InmemTransport.AppendEntries(id, target, req, resp)
	time.Sleep(t.net.latency)
	if err == nil {
		theirs.messages.Add(1)
		theirs.bytes.Add(header)
	}
	return err
}

// AppendEntriesPipeline returns an error, so that raft makes one call after the other.
func (*lagTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// lateTransport keeps a message to a node that is away until the node is back. TCP does the same with segments that it sends again.
type lateTransport struct {
	*raft.InmemTransport
	net *memNet
	id  string
}

func (t *lateTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	// real time: this limit is how long the simulated network keeps a message, and it fails no test.
	for deadline := time.Now().Add(3 * time.Second); !t.net.hears(t.id, string(id)) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	return t.InmemTransport.AppendEntries(id, target, req, resp)
}

// AppendEntriesPipeline returns an error, so that raft makes one call after the other.
func (*lateTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// hears reports whether raft's messages from one node reach another one now.
func (n *memNet) hears(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	w := n.worlds[to]
	return w != nil && w.trans != nil && !n.cuts[[2]string{from, to}]
}

// sleep waits for d, and returns false if ctx ended before. If d is 0, it returns at once.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
