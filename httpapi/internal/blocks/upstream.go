package blocks

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// announceWait is how long a write waits for the routers. They need some milliseconds.
const announceWait = time.Second

// announce makes routers discard the packets that a block stops. The block is written already, so an error is a warning in the answer.
func (s *Resource) announce(ctx context.Context, b *fsm.Block, out *wire.Block) {
	if err := s.Opts.Upstream.Announce(ctx, s.Fleet(), b); err != nil {
		warning := "no router outside of the fleet was told of the block: " + err.Error()
		if out.Warning != "" {
			warning += "; " + out.Warning
		}
		out.Warning = warning
		return
	}
	out.Upstream = s.Opts.Upstream.Routes(ctx, s.Fleet(), b, announceWait)
}
