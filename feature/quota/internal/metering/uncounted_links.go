package metering

import (
	"cmp"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/quota/internal/bill"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/internal/node/links"
)

// startupBytes may pass an interface before it is counted, without a gap. A guest that starts or arrives sends ARP, DHCP and neighbour
// discovery, which are free, and an interface's statistics can't tell them from public traffic.
const startupBytes = 10_000

// uncountedLinks tells how much has passed an interface before it got its counters, and since when. A VM does not wait for the agent, which
// may be slow or stopped.
type uncountedLinks struct {
	monitor *links.Monitor // may be nil
	bytesOf func(index int) uint64
	byName  map[string]linkBaseline
	// ticks are two times at which the agent ran, the older first. A new interface has appeared after the older one, even if the agent has
	// just woken from a long pause.
	ticks [2]time.Time
}

// linkBaseline has the statistics of an interface when it appeared, or when it was last counted.
type linkBaseline struct {
	index int
	at    time.Time
	bytes uint64
}

// linkBytes returns how many bytes an interface has received and sent, 0 if it is gone.
func linkBytes(index int) uint64 {
	link, err := netlink.LinkByIndex(index)
	if err != nil || link.Attrs().Statistics == nil {
		return 0
	}
	return link.Attrs().Statistics.RxBytes + link.Attrs().Statistics.TxBytes
}

// resume takes from the ledger's last page until when the previous agent ran.
func (u *uncountedLinks) resume(p *ledger.Page, now time.Time) {
	last := p.Opened
	for _, r := range p.Readings {
		last = bill.Later(last, r.At)
	}
	u.ticks = [2]time.Time{cmp.Or(last, now), now}
}

// tick notes that the agent runs. Before the first call of follow, it does not know the interfaces yet.
func (u *uncountedLinks) tick(now time.Time) {
	if u.byName != nil && now.Sub(u.ticks[1]).Abs() >= ReadEvery {
		u.ticks = [2]time.Time{u.ticks[1], now}
	}
}

// follow takes the node's interfaces.
func (u *uncountedLinks) follow(all []restrict.Link) {
	byName := make(map[string]linkBaseline, len(all))
	for _, l := range all {
		baseline := u.byName[l.Name]
		if baseline.index != l.Index {
			baseline = linkBaseline{index: l.Index, at: u.ticks[0]}
			if u.monitor != nil {
				baseline.bytes = u.monitor.InitialBytes(l.Index)
			}
		}
		byName[l.Name] = baseline
	}
	u.byName = byName
}

// restart notes that a NIC's traffic so far is booked or inside a gap.
func (u *uncountedLinks) restart(c restrict.NICMatch, now time.Time) {
	if old, found := u.byName[c.Element]; found {
		u.byName[c.Element] = linkBaseline{index: old.index, at: now, bytes: u.bytesOf(old.index)}
	}
}

// bytes returns how much has passed a NIC's own interface since its baseline.
func (u *uncountedLinks) bytes(c restrict.NICMatch) uint64 {
	baseline, found := u.byName[c.Element]
	if !found {
		return 0
	}
	return max(u.bytesOf(baseline.index), baseline.bytes) - baseline.bytes
}

// since returns the earliest time at which a NIC can have had traffic that was not counted.
func (u *uncountedLinks) since(c restrict.NICMatch) time.Time {
	return cmp.Or(u.byName[c.Element].at, u.ticks[0])
}
