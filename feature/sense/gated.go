package sense

import (
	"slices"
	"time"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
)

// gateRate returns how many packets of new connections the gate of a VM lets through in a second, 0 if the VM has no gate.
func gateRate(view *fsm.View, vm *fsm.VM) (lowest uint64) {
	for _, b := range view.ApplyingTo(vm) {
		if rate := b.GateRate(); b.IsGate() && (lowest == 0 || rate < lowest) {
			lowest = rate
		}
	}
	return lowest
}

func isActiveGate(b *fsm.Block) bool { return b.IsGate() && b.State == fsm.BlockActive }

// gatedOn returns the VMs on a node that are behind one of the gates, possibly more than once.
func gatedOn(view *fsm.View, gates []*fsm.Block, node string) (ids []string) {
	for _, b := range gates {
		for target := range view.Targeted(b.Target) {
			for _, vm := range append(slices.Collect(view.CutWith(target)), target) {
				if (vm.Node == node || vm.Destination == node) && gateRate(view, vm) > 0 {
					ids = append(ids, vm.ID)
				}
			}
		}
	}
	return ids
}

// behindGate returns the rule that applies to a VM if the packets that its gate discards are counted, too. The gate lets the flood through
// up to its rate, so those packets show its kind. If they show none, it is a flood of any packets.
func behindGate(all []detect.Rule, thresholds []float64, m *detect.Moment, s *discarded, rate uint64) (f detect.Finding, applies bool) {
	f.Rule = slices.IndexFunc(all, func(r detect.Rule) bool { return !r.FromVM && !r.Whole })
	most := min(fewPackets, float64(rate)/2)
	for i := range all {
		if r := &all[i]; !r.FromVM && r.Whole && !r.Mbit && m.Whole && r.Measure(m) > most {
			f.Rule, most = i, r.Measure(m)
		}
	}
	if s.synFlood.packets > s.gated.packets/2 { // the connections of a busy server hide the few forged ones that pass
		f.Rule = slices.IndexFunc(all, func(r detect.Rule) bool { return r.ID == kindSYNFlood })
	}
	f.Value, f.Limit = s.passed(&all[f.Rule], m)+s.gatedAttack(&all[f.Rule]).packets, thresholds[f.Rule]
	return f, f.Limit > 0 && f.Value >= f.Limit
}

// trackGated begins incidents for floods that gates keep from their VMs. The caller holds mu.
func (d *detector) trackGated(now time.Time, view *fsm.View, traffic map[string]detect.Moment, adopt func()) {
	for id, s := range d.discarded {
		m, here := traffic[id]
		vm, known := view.VM(id)
		if !here || !known || s.gated.packets == 0 || d.underAttack(id) {
			continue
		}
		if f, applies := behindGate(d.rules, d.thresholdsOf(id), &m, &s, gateRate(view, vm)); applies {
			if adopt(); !d.underAttack(id) { // it may have begun on another node, as another kind
				d.track(now, view, id, f, &m, adopt)
			}
		}
	}
}

// underAttack reports whether a VM has an incident of packets to it that has not ended. The caller holds mu.
func (d *detector) underAttack(vm string) bool { return d.underAttackBesides(vm, nil) }

func (d *detector) underAttackBesides(vm string, except *open) bool {
	return slices.ContainsFunc(d.rules, func(r detect.Rule) bool {
		o := d.open[[2]string{vm, r.ID}]
		return !r.FromVM && o != nil && o != except && o.record.Ended == nil
	})
}
