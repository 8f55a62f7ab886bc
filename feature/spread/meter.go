package spread

import (
	"os"

	"github.com/palisade/palisade/internal/linux/cores"
)

// meter measures the packets and the load of each core, from one reading to the next.
type meter struct {
	proc     string             // where procfs is mounted
	times    map[int]cores.Time // of the last reading, by core
	backlogs map[int]cores.Backlog
	chains   map[int]*chain
}

func newMeter(proc string) *meter { return &meter{proc: proc, chains: map[int]*chain{}} }

// Read returns how many packets a second each core has processed since the last reading, which was a step ago. The first call returns none.
// With load, it also adds the load of each core to its chain. The error is about the load alone.
func (m *meter) Read(load bool) ([]CorePackets, error) {
	packets := []CorePackets{}
	if b, err := os.ReadFile(m.proc + "/net/softnet_stat"); err == nil {
		if all, err := cores.ParseSoftnet(b); err == nil {
			packets = m.count(all)
		}
	}
	if !load {
		return packets, nil
	}
	b, err := os.ReadFile(m.proc + "/stat")
	if err != nil {
		return packets, err
	}
	all, err := cores.ParseStat(b)
	m.observe(all)
	return packets, err
}

func (m *meter) count(all []cores.Backlog) []CorePackets {
	now, out := map[int]cores.Backlog{}, []CorePackets{}
	for _, b := range all {
		now[b.Core] = b
		if before, known := m.backlogs[b.Core]; known {
			out = append(out, CorePackets{b.Core, float64(b.Processed-before.Processed) / step.Seconds()})
		}
	}
	m.backlogs = now
	return out
}

func (m *meter) observe(all []cores.Time) {
	now := map[int]cores.Time{}
	for _, t := range all {
		now[t.Core] = t
		load, known := loadBetween(m.times[t.Core], t)
		if !known {
			continue
		}
		if m.chains[t.Core] == nil {
			m.chains[t.Core] = &chain{}
		}
		m.chains[t.Core].Add(load)
	}
	m.times = now
}

// Expect returns the load that each core will probably have over the next steps.
func (m *meter) Expect(steps int) map[int]float64 {
	out := map[int]float64{}
	for core, c := range m.chains {
		out[core] = c.Expect(steps)
	}
	return out
}

// loadBetween returns the load of a core by other work than packets, as a share of the time that packets did not take. The load includes
// the time that the hypervisor below this node took. Packets are not part of the load: a core would seem busy because it gets them, and
// idle as soon as it gets none.
func loadBetween(from, to cores.Time) (load float64, known bool) {
	if from.Passed == 0 || to.Passed <= from.Passed || to.SoftIRQ < from.SoftIRQ || to.Busy+to.Steal < from.Busy+from.Steal {
		return 0, false // the first reading, or the core was offline
	}
	packets := to.SoftIRQ - from.SoftIRQ
	left, used := to.Passed-from.Passed-packets, to.Busy+to.Steal-from.Busy-from.Steal
	if left == 0 || used < packets {
		return 0, false
	}
	return min(1, float64(used-packets)/float64(left)), true
}
