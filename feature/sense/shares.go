package sense

import (
	"context"
	"maps"
	"math"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/state/incident"
)

// smallFlood is traffic to a VM that would be an incident if there were more of it.
type smallFlood struct {
	vm, kind string
	percent  float64 // of the VM's threshold
	dropped  float64 // the part of percent that a gate has dropped
}

// noteSmall remembers the small floods of a step. The kind flood_in is left out, because it counts ordinary packets. The caller holds mu.
func (d *detector) noteSmall(view *fsm.View, traffic map[string]detect.Moment) {
	d.small = d.small[:0]
	var m detect.Moment // one variable for all VMs, because it is allocated on the heap
	for vm := range traffic {
		if m = traffic[vm]; !m.Whole || m.Second.In.Packets == 0 {
			continue
		}
		rules, drops, rate := d.rulesOf(vm), d.discarded[vm], uint64(0)
		if drops.gated.packets > 0 {
			if known, ok := view.VM(vm); ok {
				rate = gateRate(view, known)
			}
		}
		for i, threshold := range d.thresholdsOf(vm) {
			r := &rules[i]
			if r.FromVM || !r.Whole || threshold == 0 {
				continue
			}
			passed, dropped := r.Value(&m), 0.0
			if rate > 0 {
				dropped = drops.gatedSmall(r, &m, rate)
			}
			if percent := min(100, 100*(passed+dropped)/threshold); percent >= leastPercent && !r.Expects(passed+dropped) && !d.underAttack(vm) {
				d.small = append(d.small, smallFlood{vm, r.ID, percent, percent * dropped / (passed + dropped)})
			}
		}
	}
	if d.peaks.rise(d.small) {
		d.node.Reports.Changed(string(askShares))
	}
}

// share is the sum of the small floods of one kind at the VMs of one network.
type share struct {
	Network netip.Prefix
	Kind    string
	VMs     int
	Percent float64
	Ceiling float64 // the lowest threshold of incident.Spread among these VMs

	// Nodes of release 0.11 do not report these.
	Dropped float64            `json:",omitempty"` // the part of Percent that gates have dropped
	ByVM    map[string]float64 `json:",omitempty"` // the percentage of each VM
}

// addShare adds a share to the one with the same network and kind.
func addShare(all []share, s share) []share {
	i := slices.IndexFunc(all, func(other share) bool { return other.Network == s.Network && other.Kind == s.Kind })
	if i < 0 {
		i, all = len(all), append(all, share{Network: s.Network, Kind: s.Kind, Ceiling: s.Ceiling, ByVM: map[string]float64{}})
	}
	maps.Copy(all[i].ByVM, s.ByVM)
	all[i].Dropped += s.Dropped
	all[i].VMs, all[i].Percent, all[i].Ceiling = all[i].VMs+s.VMs, all[i].Percent+s.Percent, min(all[i].Ceiling, s.Ceiling)
	return all
}

// askShares asks a node for the shares of its VMs in the last second.
const askShares fsm.Question[struct{}, []share] = "traffic_shares"

// Shares answers askShares.
func (d *detector) Shares(context.Context, struct{}) *[]share {
	d.mu.Lock()
	floods := slices.Clone(d.small)
	d.mu.Unlock()
	var all []share
	if len(floods) == 0 {
		return &all
	}
	view := d.node.View()
	sets := thresholdSetsOf(view)
	for _, f := range floods {
		vm, known := view.VM(f.vm)
		if !known {
			continue
		}
		thresholds, _ := sets.of(vm)
		if network := networkOf(view, vm); network.IsValid() && thresholds[incident.Spread] > 0 {
			all = addShare(all, share{
				Network: network, Kind: f.kind, VMs: 1, Percent: f.percent, Ceiling: thresholds[incident.Spread],
				Dropped: f.dropped, ByVM: map[string]float64{f.vm: math.Round(f.percent)},
			})
		}
	}
	return &all
}

// networkOf returns the smallest network around a VM's first address that can be routed on the internet. Packets are not counted by
// address, so a VM belongs to one network only.
func networkOf(view *fsm.View, vm *fsm.VM) netip.Prefix {
	addresses := slices.DeleteFunc(vm.OwnAddresses(), func(p netip.Prefix) bool { return !p.Addr().IsGlobalUnicast() || view.Private(p) })
	if len(addresses) == 0 {
		return netip.Prefix{}
	}
	first := slices.MinFunc(addresses, netip.Prefix.Compare).Addr() // IPv4 comes first
	if first.Is4() {
		return netip.PrefixFrom(first, 24).Masked()
	}
	return netip.PrefixFrom(first, 48).Masked()
}

func sharesSection() nodereport.Section { return nodereport.Always(askShares.Ask(struct{}{})) }

// recentPeaks has each VM's recent peak for each kind of flood. Traffic that only varies around its peak causes no early report.
type recentPeaks map[floodOf]recentPeak

type floodOf struct{ vm, kind string }

type recentPeak struct {
	percent float64 // at the last rise; it fades while the flood is lower
	last    float64 // the percentage in the last step
}

// fading halves a peak in about a minute.
const fading = 0.99

// rise updates the peaks with the last second's floods. It returns true if a flood has exceeded twice its peak for two seconds.
func (all recentPeaks) rise(floods []smallFlood) (rises bool) {
	now := make(map[floodOf]float64, len(floods))
	for _, f := range floods {
		of := floodOf{f.vm, f.kind}
		now[of] = f.percent
		if _, known := all[of]; !known {
			all[of] = recentPeak{}
		}
	}
	for of, peak := range all {
		lasting := min(now[of], peak.last)
		switch {
		case lasting > 2*peak.percent:
			rises, peak.percent = true, lasting
		case lasting < peak.percent:
			peak.percent *= fading
		}
		all[of] = recentPeak{percent: peak.percent, last: now[of]}
		if now[of] == 0 && 2*peak.percent < leastPercent {
			delete(all, of)
		}
	}
	return rises
}
