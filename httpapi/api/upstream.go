package api

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Upstream makes routers outside of the fleet discard the packets that a block stops, if the caller asks for that. It is safe for
// concurrent use.
type Upstream interface {
	// Check returns an error if the routers can't do that for a block. It is called before the block is written.
	Check(ctx context.Context, f Fleet, op fsm.AddBlock) error
	// Announce tells the routers of a block that was written.
	Announce(ctx context.Context, f Fleet, b *fsm.Block) error
	// Routes returns what each router has done about a block, nil if nobody has asked for that. It waits up to the given time until each
	// router has answered.
	Routes(ctx context.Context, f Fleet, b *fsm.Block, wait time.Duration) []wire.UpstreamRoute
}

// noUpstream is the Upstream of a server without one.
type noUpstream struct{}

func (noUpstream) Check(context.Context, Fleet, fsm.AddBlock) error {
	return RefuseField("body.upstream", true, "is not possible with this build")
}
func (noUpstream) Announce(context.Context, Fleet, *fsm.Block) error { return nil }
func (noUpstream) Routes(context.Context, Fleet, *fsm.Block, time.Duration) []wire.UpstreamRoute {
	return nil
}
