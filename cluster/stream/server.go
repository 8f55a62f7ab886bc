package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
)

const (
	// FanOut is the largest number of non-voters that a node serves. A leader, which has more to do, serves at most a third of that. With
	// three voters, a thousand nodes need three levels.
	FanOut = 12
	// batchEntries and batchBytes limit one message with entries, except for a single large entry.
	batchEntries = 256
	batchBytes   = 128 << 10
	chunkBytes   = 64 << 10 // of a snapshot
	// maxSnapshotsOut is how many non-voters are sent a snapshot at once.
	maxSnapshotsOut = 2
	// maxTry limits how many other nodes a full node names.
	maxTry = 8
)

// Server sends the committed log to non-voters, from this node's own store. It lives as long as the Cluster, even if the node joins or
// leaves raft. Each subscriber has its own goroutine, which reads the store. So a slow subscriber delays no other, and costs only the
// memory of one message.
type Server struct {
	self      string
	maxServed func() int    // non-voters at once
	every     time.Duration // between heartbeats
	snaps     chan struct{}
	rooms     chan uint32 // results of room that are to be sent to this node's own upstream; buffered, 1

	mu          sync.Mutex
	subscribers map[string]*subscriber
	now         progress
	changed     chan struct{} // closed with the next change of now
	logs        raft.LogStore
	store       raft.SnapshotStore
	sentRoom    uint32 // the result of room that was sent last

	// batch is the last message with entries. All non-voters that need the same entries share it.
	batch struct {
		mu         sync.Mutex
		from, last uint64
		msg        *peerpb.FollowDown
	}
}

// progress is the state of the log and of the leader that is sent to non-voters.
type progress struct {
	Leader        // Path ends with this node
	index  uint64 // every entry up to here is committed and stored
	beat   uint64 // counts heartbeats; Serve sends one whenever this number has changed
}

type subscriber struct {
	id   string
	room uint32
	end  context.CancelCauseFunc
}

var (
	errReplaced = errors.New("the non-voter has connected again")
	errNoStore  = errors.New("this node's log is closed")
	errShed     = errors.New("the node serves fewer non-voters now")
	errCompact  = errors.New("the log does not reach back so far")
)

// NewServer returns the Server of node self. every is the time between heartbeats. maxServed returns how many non-voters it may serve at
// once.
func NewServer(self string, every time.Duration, maxServed func() int) *Server {
	return &Server{
		self: self, every: every, maxServed: maxServed, snaps: make(chan struct{}, maxSnapshotsOut), rooms: make(chan uint32, 1),
		subscribers: map[string]*subscriber{}, changed: make(chan struct{}), now: progress{Leader: Leader{Path: []string{self}}},
	}
}

// Use sets the store to send from, nil for none.
func (s *Server) Use(logs raft.LogStore, snaps raft.SnapshotStore) {
	s.mu.Lock()
	s.logs, s.store = logs, snaps
	s.mu.Unlock()
	s.batch.mu.Lock()
	s.batch.msg = nil
	s.batch.mu.Unlock()
}

func (s *Server) stores() (raft.LogStore, raft.SnapshotStore) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs, s.store
}

// Committed sets the log index up to which entries are committed and stored.
func (s *Server) Committed(index uint64) {
	s.publish(func(p *progress) { p.index = max(p.index, index) })
}

// Heartbeat sends non-voters what this voter knows about the leader. applied is the last index that the voter has applied.
func (s *Server) Heartbeat(now Leader, applied uint64) {
	s.publish(func(p *progress) {
		p.beat++
		p.index = max(p.index, applied)
		p.Leader = now
		p.Path, p.Attached = []string{s.self}, true
	})
}

// Detach records that this node has no upstream any more, or has left raft.
func (s *Server) Detach() {
	s.publish(func(p *progress) { p.Attached, p.beat = false, p.beat+1 })
}

// publish changes the progress, and wakes the goroutines that send it.
func (s *Server) publish(change func(p *progress)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.now)
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *Server) current() (progress, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now, s.changed
}

// Serve sends a non-voter the entries that it lacks, and then new ones. It ends with ctx, with the connection, or when this node
// disconnects the non-voter. It returns nil if the non-voter was refused.
func (s *Server) Serve(ctx context.Context, first *peerpb.FollowUp, conn peer.Downstream) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	next := uint64(0) // no log has index 0, so a snapshot is sent first
	if s.agrees(first.GetIndex(), first.GetTerm()) {
		next = first.GetIndex() + 1
	}
	c, refused := s.admit(first, end)
	if refused != nil {
		return conn.Send(&peerpb.FollowDown{What: &peerpb.FollowDown_Refused{Refused: refused}})
	}
	defer s.leave(c)
	go func() { // ends with the connection
		for {
			up, err := conn.Receive()
			if err != nil {
				end(err)
				return
			}
			s.setRoom(c, up.GetRoom())
		}
	}()
	for sentBeat, greeted := uint64(0), false; ; {
		now, changed := s.current()
		if !greeted || now.beat != sentBeat {
			// The heartbeat is sent before the entries, so that a non-voter that has much to receive knows that its upstream works.
			if err := conn.Send(s.beat(now)); err != nil {
				return err
			}
			sentBeat, greeted = now.beat, true
		}
		if next <= now.index {
			last, err := s.send(ctx, conn, next, now.index)
			if err != nil {
				return err
			}
			next = last + 1
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// admit accepts a non-voter, or returns the reason for a refusal and the nodes that may have a free place.
func (s *Server) admit(first *peerpb.FollowUp, end context.CancelCauseFunc) (*subscriber, *peerpb.FollowRefused) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := first.GetNode()
	no := func(try []string, format string, args ...any) (*subscriber, *peerpb.FollowRefused) {
		return nil, &peerpb.FollowRefused{Why: fmt.Sprintf(format, args...), Try: try}
	}
	switch {
	case s.logs == nil || !s.now.Attached:
		return no(nil, "node %s hears no voter itself", s.self)
	case slices.Contains(s.now.Path, id):
		return no(nil, "node %s follows %s", s.self, id)
	case first.GetIndex() > s.now.index:
		return no(nil, "node %s is at index %d itself", s.self, s.now.index)
	case s.subscribers[id] == nil && len(s.subscribers) >= s.maxServed():
		return no(s.others(id), "node %s serves as many as it may", s.self)
	}
	if previous := s.subscribers[id]; previous != nil {
		previous.end(errReplaced)
	}
	c := &subscriber{id: id, room: first.GetRoom(), end: end}
	s.subscribers[id] = c
	s.announceRoom()
	return c, nil
}

// agrees reports whether the last entry of the non-voter is in this node's log, too.
func (s *Server) agrees(index, term uint64) bool {
	logs, store := s.stores()
	if index == 0 || logs == nil {
		return true // whether the log reaches back that far is checked later
	}
	var l raft.Log
	if err := logs.GetLog(index, &l); err == nil {
		return l.Term == term
	}
	list, err := store.List()
	return err == nil && len(list) > 0 && list[0].Index == index && list[0].Term == term
}

func (s *Server) leave(c *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.subscribers[c.id] == c {
		delete(s.subscribers, c.id)
		s.announceRoom()
	}
}

func (s *Server) setRoom(c *subscriber, room uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.room = room
	s.announceRoom()
}

// room returns the number of levels from this node down to the nearest free place. The caller holds mu.
func (s *Server) room() uint32 {
	if len(s.subscribers) < s.maxServed() {
		return 0
	}
	nearest := uint32(1 << 16)
	for _, c := range s.subscribers {
		nearest = min(nearest, c.room)
	}
	return nearest + 1
}

// announceRoom sends the present room to this node's own upstream if it has changed. The caller holds mu.
func (s *Server) announceRoom() {
	r := s.room()
	if r == s.sentRoom {
		return
	}
	s.sentRoom = r
	select {
	case <-s.rooms:
	default:
	}
	s.rooms <- r // does not block, because only this function sends, and the caller holds mu
}

// Room returns the number of levels from this node down to the nearest free place.
func (s *Server) Room() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.room()
}

// others returns subscribers below which there may be a free place, the nearest place first. The caller holds mu.
func (s *Server) others(not string) []string {
	var all []*subscriber
	for _, c := range s.subscribers {
		if c.id != not {
			all = append(all, c)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] }) // so that not all non-voters ask the same node
	slices.SortStableFunc(all, func(a, b *subscriber) int { return cmp.Compare(a.room, b.room) })
	var out []string
	for _, c := range all[:min(len(all), maxTry)] {
		out = append(out, c.id)
	}
	return out
}

// Shed disconnects one subscriber if there are too many, because a voter that was elected leader serves fewer.
func (s *Server) Shed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.subscribers) <= s.maxServed() {
		return
	}
	for _, c := range s.subscribers {
		c.end(errShed)
		return
	}
}
