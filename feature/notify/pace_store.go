package notify

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
)

// storedPace tells the next leader a channel's measured pace. Without it, that leader would use the rate limit up again, and alerts would
// wait for the limit's period.
type storedPace struct {
	Revision uint64        `json:"revision"` // of the channel; the pace ends when the channel changes
	Measured time.Time     `json:"measured"`
	Period   time.Duration `json:"period"`
	Interval time.Duration `json:"interval"`
}

func (t *throttle) adopt(p storedPace) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pace.measured, t.pace.period, t.pace.initial = p.Measured, p.Period, p.Interval
}

func (c *channelState) storedPace() storedPace {
	c.throttle.mu.Lock()
	defer c.throttle.mu.Unlock()
	p := &c.throttle.pace
	return storedPace{Revision: c.revision, Measured: p.measured.UTC(), Period: p.period, Interval: p.initial}
}

// loadPaces takes over the paces of the previous leader.
func (s *sender) loadPaces() {
	view := s.node.View()
	for o := range kindChannel.Objects(view) {
		if p, _ := kindPace.Get(view, o.ID); p.Revision == o.Revision {
			s.channels.get(view, o).throttle.adopt(p)
		}
	}
}

// storePaces writes new measurements, and deletes those of channels that have changed or are gone.
func (s *sender) storePaces(ctx context.Context) error {
	view := s.node.View()
	var ops []fsm.Op
	for o, p := range kindPace.All(view) {
		if channel, exists := kindChannel.Object(view, o.ID); !exists || channel.Revision != p.Revision {
			ops = append(ops, kindPace.Delete(o.ID, 0))
		}
	}
	for o := range kindChannel.Objects(view) {
		present, _ := kindPace.Get(view, o.ID)
		if p := s.channels.get(view, o).storedPace(); p.Measured.After(present.Measured) {
			ops = append(ops, kindPace.Put(o.ID, p, nil))
		}
	}
	if err := reconcile.WriteEach(ctx, &s.node, ops); err != nil {
		return fmt.Errorf("store the paces of channels: %w", err)
	}
	return nil
}
