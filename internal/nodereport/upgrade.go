package nodereport

import (
	"context"
	"time"

	"github.com/palisade/palisade/internal/loop"
)

// reportingFormat is the first format whose releases send reports.
const reportingFormat = 8

// StandIn is for work that leaders of earlier releases do not do. While such a node leads, the first living node of this release calls
// round at an interval. StandIn runs on every node, until ctx ends.
func (x *Exchange) StandIn(ctx context.Context, every time.Duration, round func(context.Context)) {
	for x.opts.View().Format() < reportingFormat && loop.Sleep(ctx, every) {
		if x.standsIn() {
			round(ctx)
		}
	}
	<-ctx.Done()
}

func (x *Exchange) standsIn() bool {
	view := x.opts.View()
	if leader, known := view.Node(x.opts.Leader()); !known || leader.Format >= reportingFormat {
		return false
	}
	for _, m := range x.opts.Members() {
		if n, known := view.Node(m.ID); known && m.Alive && n.Format >= reportingFormat {
			return m.ID == x.opts.Node
		}
	}
	return false
}
