package sense

import (
	"context"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

const (
	// spreadCeiling is the default ceiling of incident.Spread. The value adds up each VM's flood as a percentage of that VM's own ceiling.
	spreadCeiling = 200
	// A VM counts once it reaches leastPercent of its ceiling, and an attack on a network needs leastVMs such VMs.
	leastPercent, leastVMs = 1, 5
	spreadEvery            = 5 * time.Second
	// renewEvery is how often the incident is written while the attack lasts. The leader ends it when nobody has done so for a quiet time.
	renewEvery = quiet / 3
)

// smallFlood is traffic to a VM that would be an incident if there were more of it.
type smallFlood struct {
	vm, kind string
	percent  float64 // of the VM's ceiling
}

// noteSmall remembers the small floods of a step. The kind flood_in is left out, because it counts ordinary packets. The caller holds mu.
func (d *detector) noteSmall(traffic map[string]detect.Moment) {
	d.small = d.small[:0]
	var m detect.Moment // one variable for all VMs, because it is allocated on the heap
	for vm := range traffic {
		if m = traffic[vm]; !m.Whole || m.Second.In.Packets == 0 {
			continue
		}
		for i, ceiling := range d.ceilingsOf(vm) {
			r := &d.rules[i]
			if r.FromVM || !r.Whole || ceiling == 0 {
				continue
			}
			if percent := 100 * r.Measure(&m) / ceiling; percent >= leastPercent && !d.underAttack(vm) {
				d.small = append(d.small, smallFlood{vm, r.ID, min(percent, 100)})
			}
		}
	}
}

// share is the sum of the small floods of one kind at the VMs of one network.
type share struct {
	Network netip.Prefix
	Kind    string
	VMs     int
	Percent float64
	Ceiling float64 // the lowest ceiling of incident.Spread among these VMs
}

// addShare adds a share to the one with the same network and kind.
func addShare(all []share, s share) []share {
	i := slices.IndexFunc(all, func(other share) bool { return other.Network == s.Network && other.Kind == s.Kind })
	if i < 0 {
		return append(all, s)
	}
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
	sets := ceilingSetsOf(view)
	for _, f := range floods {
		vm, known := view.VM(f.vm)
		if !known {
			continue
		}
		ceilings, _ := sets.of(vm)
		if network := networkOf(view, vm); network.IsValid() && ceilings[incident.Spread] > 0 {
			all = addShare(all, share{network, f.kind, 1, f.percent, ceilings[incident.Spread]})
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

// spread finds attacks on whole networks. It runs on each node, and asks the others only if this node has at least its part of an attack.
type spread struct {
	*detector
	attacked map[netip.Prefix]share // in the round before: it takes two rounds to begin an incident
}

// Run looks for attacks until ctx ends.
func (s *spread) Run(ctx context.Context) error {
	for loop.Sleep(ctx, spreadEvery) {
		if err := s.round(ctx, s.node.Now()); err != nil && ctx.Err() == nil {
			s.node.Log.Warn("an attack on a network is not written; trying again", "err", err)
		}
	}
	return nil
}

func (s *spread) round(ctx context.Context, now time.Time) error {
	before := s.attacked
	s.attacked = map[netip.Prefix]share{}
	nodes := 0.0
	for range s.node.View().Members() {
		nodes++
	}
	if !slices.ContainsFunc(*s.Shares(ctx, struct{}{}), func(own share) bool { return own.Percent*nodes >= own.Ceiling }) {
		return nil
	}
	var sums []share
	for _, shares := range feature.AskAll(ctx, &s.node, spreadEvery, askShares, struct{}{}) {
		for _, one := range *shares {
			sums = addShare(sums, one)
		}
	}
	for _, sum := range sums {
		if sum.VMs >= leastVMs && sum.Percent >= max(sum.Ceiling, s.attacked[sum.Network].Percent) {
			s.attacked[sum.Network] = sum
		}
	}
	var ops []fsm.Op
	for network, sum := range s.attacked {
		if _, again := before[network]; again {
			ops = append(ops, spreadOps(s.node.View(), &sum, now)...)
		}
	}
	if len(ops) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err := s.node.Propose(ctx, fsm.Command{Actor: "node:" + s.node.ID, Op: fsm.Batch{Ops: ops[:min(len(ops), maxWrites)]}})
	return err // an op is refused if another node was faster
}

// spreadOps begins or continues the incident of a network. Nodes that begin it within the same minute give it the same id.
func spreadOps(view *fsm.View, sum *share, now time.Time) []fsm.Op {
	network := sum.Network.String()
	id, revision := incident.ID(now.Truncate(time.Minute), network, incident.Spread), uint64(0)
	record := Record{Incident: incident.Incident{Network: network, Kind: incident.Spread, Began: now.UTC(), Ceiling: sum.Ceiling}}
	for o, stored := range feature.Objects[Record](view, incident.Object) {
		if stored.Network != network || stored.Ended != nil {
			continue
		}
		if now.Sub(o.ChangedAt) < renewEvery {
			return nil
		}
		id, revision, record = o.ID, o.Revision, stored
	}
	if record.Course == nil {
		record.Course = &Course{Every: int((renewEvery + spreadEvery).Seconds())}
	}
	record.Peak = max(record.Peak, math.Round(sum.Percent))
	record.Course.add(now.Sub(record.Began), sum.Percent, sum.Percent)
	return []fsm.Op{feature.PutObject(incident.Object, id, record, revision)}
}
