package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/internal/util/wan"
)

// greet contacts the other nodes before this one does anything else, so that a copy of a node is refused before it does harm. It waits
// until a few have answered, for helloTime at most. The other calls go on: they tell each node that this one is alive, before gossip does.
// This node accepts no write as the leader before all of them have ended, because any one may show that the fleet continues without it.
func (c *Cluster) greet(ctx context.Context) {
	if c.contacts == nil {
		close(c.greeted)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	defer context.AfterFunc(c.finished, cancel)() //nolint:contextcheck // only its end matters
	var answers atomic.Int32
	c.beside(func(ctx context.Context) { //nolint:contextcheck,nolintlint // the calls outlive the wait
		defer cancel()
		defer close(c.greeted)
		ctx, end := context.WithTimeout(ctx, wan.CallTimeout) // no distance is known yet
		defer end()
		var calls sync.WaitGroup
		for _, id := range c.peerIDs() {
			calls.Go(func() {
				if _, err := c.helloWithin(ctx, id, wan.CallTimeout); err != nil {
					c.stopIfLeftBehind(ctx, id)
				} else if answers.Add(1) >= peer.Witnesses {
					cancel()
				}
			})
		}
		calls.Wait()
	})
	<-ctx.Done()
}

// awaitGreeted waits until all calls of greet have ended, and reports whether this node still takes part in the fleet.
func (c *Cluster) awaitGreeted() bool {
	select {
	case <-c.greeted:
		return c.finished.Err() == nil
	case <-c.stopping.Done():
		return false
	}
}

// beginIncarnation counts this start of the node, which begins a new incarnation. From then on, the node sends the count with each contact.
func (c *Cluster) beginIncarnation() error {
	if c.contacts == nil {
		return nil
	}
	l, err := c.identity.Start()
	if err != nil {
		return err
	}
	c.contacts.Introduce(c.identity.Epoch(), l)
	return nil
}

// endIncarnation takes back the count of this start if the fleet refused this node, unless other nodes had accepted this start before. In
// all other cases the count stays, because another start with the same count would be taken for a copy.
func (c *Cluster) endIncarnation() error {
	if c.contacts == nil {
		return nil
	}
	if refused, ok := errors.AsType[*peer.RefusedError](context.Cause(c.finished)); !ok || refused.Known {
		return nil
	}
	return c.identity.UndoStart()
}

// generation returns how often a node has started: the higher of the numbers in the state and in the directory. The directory may be ahead,
// because it is read at the start, before this node has read its log.
func (c *Cluster) generation(id string) (starts uint64) {
	if n, ok := c.store.View().Node(id); ok {
		starts = n.Generation
	}
	return max(starts, c.dir.Now().All[id].Generation)
}

// incarnationOf asks which incarnation of a node answers at its address. The error wraps peer.ErrNoAnswer if the address accepts
// connections but does not answer: that may be the node, too busy to answer.
func (c *Cluster) incarnationOf(ctx context.Context, id string) (identity.Incarnation, error) {
	call, cancel := context.WithTimeout(ctx, helloTime) // must leave time for the call that waits for this one
	defer cancel()
	resp, err := peer.Who.Call(call, c.rpc, id, &peerpb.WhoRequest{})
	if err != nil {
		return identity.Incarnation{}, c.classifySilence(ctx, id, err)
	}
	return identity.Incarnation{Generation: resp.GetGeneration(), Instance: resp.GetInstance()}, nil
}

// classifySilence distinguishes a node that does not answer from an address where nothing takes connections.
func (c *Cluster) classifySilence(ctx context.Context, id string, err error) error {
	var timeout net.Error
	unsaid := errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	at, ok := c.dir.Peer(id)
	if !unsaid || !ok {
		return err
	}
	conn, failed := (&net.Dialer{Timeout: c.Distance().Dial(dialTime)}).DialContext(ctx, "tcp", at.Address)
	if failed != nil {
		return err
	}
	_ = conn.Close()
	return fmt.Errorf("%w: %w", peer.ErrNoAnswer, err)
}

// dialTime limits the attempt to connect to a node that did not answer.
const dialTime = time.Second

// onWho answers with this node's incarnation. It also answers nodes that ask in order to decide whether to accept this one.
func (c *Cluster) onWho(context.Context, string, *peerpb.WhoRequest) (*peerpb.WhoResponse, error) {
	me := c.contacts.Self()
	return &peerpb.WhoResponse{Generation: me.Generation, Instance: me.Instance}, nil
}

// explainRefusal calls the other node after one of the two has refused a raft connection. The refusal is a single byte, so the reason and
// the proofs are in the headers of the call and of its answer.
func (c *Cluster) explainRefusal(id string) {
	c.beside(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, c.callTimeout())
		defer cancel()
		_, _ = peer.Hello.Call(ctx, c.rpc, id, &peerpb.HelloRequest{Node: c.id}) // the client itself evaluates the headers of the answer
	})
}
