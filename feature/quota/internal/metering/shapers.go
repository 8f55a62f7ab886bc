package metering

import (
	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/netdump"
)

// readShapers returns the statistics of the interfaces with a configured root qdisc, by name. Hypervisors limit a NIC's rate that way. The
// bytes come from the interface, because a qdisc's own counter starts again whenever the qdisc is replaced.
func readShapers() (map[string]ledger.Shaper, error) {
	qdiscs, err := netdump.Whole(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	shapers := map[string]ledger.Shaper{}
	for _, qdisc := range qdiscs {
		q := qdisc.Attrs()
		configuredRoot := q.Parent == netlink.HANDLE_ROOT && q.Handle != netlink.HANDLE_NONE // the kernel's default qdiscs have no handle
		if !configuredRoot || q.Statistics == nil || q.Statistics.Queue == nil {
			continue
		}
		link, gone := netlink.LinkByIndex(q.LinkIndex)
		if gone != nil || link.Attrs().Statistics == nil {
			continue
		}
		queue, transmitted := q.Statistics.Queue, link.Attrs().Statistics.TxBytes
		shapers[link.Attrs().Name] = ledger.Shaper{Link: q.LinkIndex, Passed: transmitted + uint64(queue.Backlog), Drops: queue.Drops}
	}
	return shapers, err
}

// skipDropped advances the readings past the bytes that a qdisc has dropped after nftables had counted them.
func (m *Meter) skipDropped(counters map[string]map[ledger.Class]uint64) {
	if len(m.ledger.Open.Readings) == 0 {
		return
	}
	shapers, err := m.shapers()
	if err != nil {
		m.node.Log.Warn("can't read the statistics of qdiscs; packets that they drop may be billed", "err", err)
	}
	for element, r := range m.ledger.Open.Readings {
		before, now := r.Shaper, shapers[element]
		r.Shaper = now
		dropped := now.Drops > 0 && now.Drops != before.Drops
		if dropped && now.Link == before.Link && now.Passed >= before.Passed {
			capGrowth(r, counters[element], now.Passed-before.Passed)
		}
	}
}

// capGrowth advances a reading so that at most limit bytes remain to be booked in the direction of the NIC's qdisc. All classes lose the
// same share.
func capGrowth(r *ledger.Reading, counters map[ledger.Class]uint64, limit uint64) {
	shaped := fsm.In
	if r.Network == fsm.NetworkMacvtap { // a macvtap transmits what the VM sends
		shaped = fsm.Out
	}
	growth, total := map[ledger.Class]uint64{}, uint64(0)
	for c, bytes := range counters {
		if c.Direction() == shaped && bytes > r.Bytes[c] {
			growth[c] = bytes - r.Bytes[c]
			total += growth[c]
		}
	}
	if total <= limit {
		return
	}
	for c, bytes := range growth {
		r.Bytes[c] = counters[c] - uint64(float64(bytes)*float64(limit)/float64(total))
	}
}
