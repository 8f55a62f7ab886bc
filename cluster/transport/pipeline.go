package transport

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

var errPipelineFailed = errors.New("the follower has not accepted an earlier message")

// pipeline sends entries in batches of limited size. Raft gets a response for each batch.
type pipeline struct {
	inner     raft.AppendPipeline
	transport *Transport
	id        raft.ServerID
	target    raft.ServerAddress

	responses chan raft.AppendFuture
	failed    atomic.Bool
	closed    chan struct{}
	once      sync.Once
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.Transport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{inner: inner, transport: t, id: id, target: target, responses: make(chan raft.AppendFuture), closed: make(chan struct{})}
	t.wg.Go(p.relay)
	return p, nil
}

func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	for sent := 0; !p.failed.Load(); {
		part := p.transport.batch(req, sent)
		if !p.transport.inTerm(part.Term) {
			return nil, errDeposed
		}
		p.transport.note(p.id, p.target, part)
		sent += len(part.Entries)
		if sent == len(req.Entries) {
			return p.inner.AppendEntries(part, resp)
		}
		if _, err := p.inner.AppendEntries(part, new(raft.AppendEntriesResponse)); err != nil {
			return nil, err
		}
	}
	return nil, errPipelineFailed
}

// relay passes the responses to raft, up to the first failure. Raft reads no further, and an unread response would block the sender for
// ever, so relay discards the rest.
func (p *pipeline) relay() {
	for {
		select {
		case <-p.closed:
			return
		case f := <-p.inner.Consumer():
			if p.failed.Load() {
				continue
			}
			if f.Response().Success {
				p.transport.acknowledged(p.id, f.Request())
			} else {
				p.failed.Store(true)
			}
			select {
			case p.responses <- f:
			case <-p.closed:
			}
		}
	}
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.inner.Close()
}
