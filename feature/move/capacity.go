package move

import (
	"bytes"
	"context"
	"fmt"
	"os"

	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
)

// capacity says what a node can offer to another VM.
type capacity struct {
	Memory uint64 `json:"memory"` // free memory, in bytes
	Uplink int    `json:"uplink"` // load of the uplink, in percent; 0 if its speed is unknown
	Second int    `json:"second"` // number of unused addresses in the pool of second addresses
}

// askCapacity asks a node for its capacity.
const askCapacity fsm.Question[struct{}, capacity] = "move_capacity"

// capacity answers askCapacity.
func (m *mover) capacity(ctx context.Context, _ struct{}) *capacity {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil
	}
	c := &capacity{}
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
		c.Uplink, err = m.kernel.Load(ctx, topology.New(m.node.Links.All()).Cards(index))
	}
	if err != nil {
		m.node.Log.Debug("the load of the uplink is unknown", "err", err)
	}
	return c
}
