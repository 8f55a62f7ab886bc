package move

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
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

// loadTime is how long a node measures the traffic of its uplink.
const loadTime = 500 * time.Millisecond

// Load returns the load of the busiest of these cards, in percent of its speed. It counts the direction with more traffic. Cards whose
// speed is unknown do not count.
func (k kernel) Load(ctx context.Context, cards []string) (percent int, err error) {
	before, speeds := map[string]*netlink.LinkStatistics{}, map[string]float64{} // speeds in Mbit/s
	for _, name := range cards {
		text, _ := os.ReadFile(filepath.Join("/sys/class/net", name, "speed")) // virtual cards have none
		if speeds[name], err = strconv.ParseFloat(string(bytes.TrimSpace(text)), 64); err != nil || speeds[name] <= 0 {
			continue
		}
		if before[name], err = k.statistics(name); err != nil {
			return 0, err
		}
	}
	began := time.Now()
	if len(before) == 0 || !loop.Sleep(ctx, loadTime) {
		return 0, ctx.Err()
	}
	for name, old := range before {
		now, err := k.statistics(name)
		if err != nil {
			return 0, err
		}
		bits := 8 * float64(max(now.RxBytes-old.RxBytes, now.TxBytes-old.TxBytes)) / time.Since(began).Seconds()
		percent = max(percent, int(100*bits/(speeds[name]*1e6)))
	}
	return percent, nil
}

func (k kernel) statistics(name string) (*netlink.LinkStatistics, error) {
	link, err := k.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	if link.Attrs().Statistics == nil {
		return nil, fmt.Errorf("interface %s has no counters", name)
	}
	return link.Attrs().Statistics, nil
}
