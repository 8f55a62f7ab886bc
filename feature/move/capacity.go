package move

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/topology"
)

// capacity answers protocol.AskCapacity.
func (m *mover) capacity(ctx context.Context, _ struct{}) *protocol.Capacity {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil
	}
	c := &protocol.Capacity{}
	if _, line, found := bytes.Cut(text, []byte("MemAvailable:")); found {
		var kib uint64
		_, _ = fmt.Sscan(string(line), &kib)
		c.Memory = kib << 10
	}
	if pool, err := m.cfg.pool(); err == nil {
		c.Second = len(unused(m.node.View(), pool))
	}
	index, _, err := m.kernel.Uplink()
	if err == nil {
		c.Uplink, err = m.kernel.Load(ctx, topology.New(m.node.Links.All()).PhysicalNICs(index))
	}
	if err != nil {
		m.node.Log.Debug("the load of the uplink is unknown", "err", err)
	}
	return c
}
