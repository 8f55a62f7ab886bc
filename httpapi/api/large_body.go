package api

import (
	"context"
	"io"
	"sync"

	"github.com/palisade/palisade/fsm"
)

// largeBodiesAtOnce is how many requests with more than MaxBodyBytes a node keeps in memory for one caller other than an admin.
const largeBodiesAtOnce = 2

// largeBodies has a semaphore for each actor that has sent a large body.
type largeBodies struct{ byActor sync.Map }

// LargeBody returns a reader for a body that is kept in memory. After MaxBodyBytes, it waits until the caller has fewer than
// largeBodiesAtOnce such requests under way. Call done when the request is answered.
func (s *Shared) LargeBody(ctx context.Context, body io.Reader) (r io.ReadCloser, done func()) {
	c := CallerOf(ctx)
	if Allows(c.Scope, fsm.ScopeAdmin) {
		return io.NopCloser(body), func() {}
	}
	b := &largeBody{ctx: ctx, body: body, all: &s.largeBodies, actor: c.Actor}
	return io.NopCloser(b), b.release
}

type largeBody struct {
	ctx   context.Context
	body  io.Reader
	all   *largeBodies
	actor string
	read  int
	taken chan struct{} // the semaphore, once this request has a place in it
}

func (b *largeBody) Read(p []byte) (int, error) {
	if b.taken == nil && b.read > MaxBodyBytes {
		stored, _ := b.all.byActor.LoadOrStore(b.actor, make(chan struct{}, largeBodiesAtOnce))
		places, _ := stored.(chan struct{})
		select {
		case places <- struct{}{}:
			b.taken = places
		case <-b.ctx.Done():
			return 0, b.ctx.Err()
		}
	}
	n, err := b.body.Read(p)
	b.read += n
	return n, err
}

func (b *largeBody) release() {
	if b.taken != nil {
		<-b.taken
	}
}
