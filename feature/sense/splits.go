package sense

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/palisade/palisade/feature/sense/count"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/internal/util/series"
)

// A VM's traffic with an expected or ignored destination is counted at a spot of its own, a split. The VM's totals are still the sum of its
// spots, and detectors can leave a split out.

// split adds spots to a new layout. remotes has the remote prefixes of each VM.
func (l *layout) split(remotes map[string][]netip.Prefix) *layout {
	l.parts = map[string]map[netip.Prefix][]string{}
	for vm, prefixes := range remotes {
		own := slices.Clone(l.of[vm])
		l.parts[vm] = map[netip.Prefix][]string{{}: own}
		for _, remote := range prefixes {
			for _, parent := range own {
				s, key := l.spots[parent], parent+" with "+remote.String()
				s.Parent, s.Remote = parent, remote
				l.put(vm, key, s)
				l.parts[vm][remote] = append(l.parts[vm][remote], key)
			}
		}
	}
	return l
}

// split tells the counter the wanted splits. Their VMs must be attached or shared already.
func (m *meter) split(want map[string]detect.Spot, links map[string]netlink.Link) error {
	splits := map[string]count.Split{}
	for key, s := range want {
		link, exists := links[s.On]
		switch {
		case !exists || !s.Remote.IsValid():
		case s.Addresses != nil:
			splits[key] = count.Split{Of: m.sharers[s.Parent].number, Remote: s.Remote}
		default:
			splits[key] = count.Split{Of: link.Attrs().Index, Remote: s.Remote}
		}
	}
	numbers, err := m.counter.SetSplits(slices.Collect(maps.Values(splits)))
	m.splits = map[string]int{}
	for key, s := range splits {
		m.splits[key] = numbers[s]
	}
	return err
}

// splitReading returns the counters of a NIC's traffic with one remote prefix. If the node has no separate counters for it, that traffic
// stays in the NIC's totals, and can start an incident.
func (m *meter) splitReading(key string, remote netip.Prefix) reading {
	if c, counted := m.counts[m.splits[key]]; counted {
		return reading{index: m.splits[key], whole: true, Counts: *c}
	}
	return reading{blind: "the node can't count its traffic with " + remote.String() + " separately, so detectors do not leave that out"}
}

// addParts records a step for each part of a VM's traffic. If the parts have changed, all begin anew: nobody knows to which part the
// traffic up to this step belongs.
func (h *history) addParts(end time.Time, parts map[netip.Prefix][]string, now, before *readings) {
	if !maps.EqualFunc(h.parts, parts, func(*history, []string) bool { return true }) {
		h.parts = map[netip.Prefix]*history{}
		for remote := range parts {
			h.parts[remote] = &history{Ring: series.Ring[detect.Sample]{Step: step, Size: minuteSteps}}
		}
		return
	}
	for remote, spots := range parts {
		passed, _, _ := between(spots, now, before)
		h.parts[remote].record(end, &passed)
	}
}
