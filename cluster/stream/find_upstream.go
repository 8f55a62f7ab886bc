package stream

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/internal/util/wan"
)

const (
	// openTime is how long a peer may take to admit or refuse a non-voter.
	openTime = time.Second
	// maxAsked limits how many peers are asked in one search.
	maxAsked = 32
	// framesAhead is the number of received messages that may wait to be processed.
	framesAhead = 4
)

// upstream is a stream from a node that has admitted this one.
type upstream struct {
	id     string
	conn   peer.Upstream
	cancel context.CancelFunc
	first  *peerpb.FollowBeat
	frames chan *peerpb.FollowDown // closed when the stream has ended, err is set then
	err    error
	done   <-chan struct{} // closed when this node ends the stream
	reader sync.WaitGroup
}

func (l *upstream) read() {
	defer close(l.frames)
	for {
		m, err := l.conn.Receive()
		if err != nil {
			l.err = err
			return
		}
		select {
		case l.frames <- m:
		case <-l.done:
			l.err = context.Canceled
			return
		}
	}
}

// partial returns how many bytes have arrived of an incomplete message.
func (l *upstream) partial() int64 {
	if l != nil {
		if conn, ok := l.conn.(interface{ Partial() int64 }); ok {
			return conn.Partial()
		}
	}
	return 0
}

// close ends the stream and waits for its reader.
func (l *upstream) close() {
	l.cancel()
	l.conn.Close()
	l.reader.Wait()
}

// upstreamFinder looks for an upstream.
type upstreamFinder struct {
	self       string
	rpc        peer.Caller
	maxSilence time.Duration // an upstream that has heard the leader within this time is preferred
	distance   wan.Distance
}

var errNoUpstream = errors.New("no peer can send the log")

// find asks peers in order until one admits this node and accept returns true for it. If a peer is full, the nodes that it names are asked
// next. An upstream that has not heard the leader lately is used only if there is no better one and this node has no upstream now. The
// parameter "not" is the id of the present upstream, or empty. That node is never asked, because it would end the present stream when it
// admits this node again.
func (f *upstreamFinder) find(ctx context.Context, at position, room uint32, ask []string, not string,
	accept func(*peerpb.FollowBeat) bool) (*upstream, error) {
	queue, seen, last := slices.Clone(ask), map[string]bool{f.self: true, not: true}, errNoUpstream
	var fallback *upstream
	defer func() {
		if fallback != nil {
			fallback.close()
		}
	}()
	for asked := 0; len(queue) > 0 && asked < maxAsked; {
		id := queue[0]
		queue = queue[1:]
		if seen[id] {
			continue
		}
		seen[id] = true
		asked++
		l, refused, err := f.open(ctx, id, &peerpb.FollowUp{Node: f.self, Index: at.index, Term: at.term, Room: room})
		switch {
		case ctx.Err() != nil:
			if l != nil {
				l.close()
			}
			return nil, ctx.Err()
		case err != nil:
			last = err
		case refused != nil:
			last = fmt.Errorf("%w: %s", errNoUpstream, refused.GetWhy())
			queue = append(slices.Clone(refused.GetTry()), queue...)
		case !l.first.GetAttached() || slices.Contains(l.first.GetPath(), f.self) || !accept(l.first):
			l.close()
		case freshBeat(l.first, f.maxSilence):
			return l, nil
		case not == "" && fallback == nil:
			fallback = l
		default:
			l.close()
		}
	}
	if fallback != nil {
		l := fallback
		fallback = nil
		return l, nil
	}
	return nil, last
}

func freshBeat(b *peerpb.FollowBeat, limit time.Duration) bool {
	return b.GetLeader() != "" && b.GetAge() >= 0 && time.Duration(b.GetAge()) < limit
}

// open asks one peer to admit this node.
func (f *upstreamFinder) open(ctx context.Context, id string, first *peerpb.FollowUp) (*upstream, *peerpb.FollowRefused, error) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(f.distance.Call(openTime), cancel)
	conn, err := f.rpc.Follow(ctx, id, first)
	if err != nil {
		timer.Stop()
		cancel()
		return nil, nil, err
	}
	m, err := conn.Receive()
	if !timer.Stop() && err == nil {
		err = context.DeadlineExceeded
	}
	l := &upstream{id: id, conn: conn, cancel: cancel, frames: make(chan *peerpb.FollowDown, framesAhead), done: ctx.Done()}
	if err == nil && m.GetRefused() == nil && m.GetBeat() == nil {
		err = fmt.Errorf("peer %s began with %T", id, m.GetWhat())
	}
	if err != nil || m.GetRefused() != nil {
		l.close()
		return nil, m.GetRefused(), err
	}
	l.first = m.GetBeat()
	l.reader.Go(l.read)
	return l, nil, nil
}

// Shuffled returns ids in a random order, so that nodes that search at the same time do not all ask the same peers.
func Shuffled(ids []string) []string {
	out := slices.Clone(ids)
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}
