package sense

import (
	"context"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
)

// publishLoadsEvery is the number of steps between two publications of the usual loads, while no VM is attacked or has a gate.
const publishLoadsEvery = 5

// askLoads gives the usual loads of VMs in another subnet to their home node, which has their gates but does not count their traffic.
const askLoads fsm.Question[map[string]usage.Load, bool] = "usual_loads"

// learnLoads learns the usual load of each VM from a step, and publishes it for feature/gate. The caller holds mu.
func (d *detector) learnLoads(traffic map[string]detect.Moment) {
	inIncident := map[string]bool{}
	for _, o := range d.open {
		if o.record.Ended == nil {
			inIncident[o.record.VM] = true
		}
	}
	due := d.steps%publishLoadsEvery == 0 || len(d.discarded)+len(d.bombed) > 0
	var vms []string
	for vm, m := range traffic {
		switch {
		case inIncident[vm], d.habits[vm].Frozen:
			d.habits[vm].Load.Skip()
		case d.bombed[vm]: // or its gate would be as wide as the flood
			d.habits[vm].Load.Rewind()
		default:
			d.habits[vm].Load.Learn(&m, d.discarded[vm].gated.packets >= fewPackets)
		}
		if due {
			vms = append(vms, vm)
		}
	}
	if loads := d.loadsOf(vms); len(loads) > 0 {
		d.node.Publish(usage.LoadSamples(loads))
	}
}

// usualLoad returns the usual load of a VM. The caller holds mu.
func (d *detector) usualLoad(vm string) detect.Load {
	if h := d.habits[vm]; h != nil {
		return h.Load.Peak
	}
	return detect.Load{}
}

// loadsOf returns the usual loads of those VMs that are busy enough to need a wider gate. The caller holds mu.
func (d *detector) loadsOf(vms []string) map[string]usage.Load {
	loads := map[string]usage.Load{}
	for _, vm := range vms {
		if l := d.usualLoad(vm); l.Packets >= fewPackets || d.bombed[vm] { // a higher one may have been published
			loads[vm] = usage.Load{Connections: uint64(l.Connections), Datagrams: uint64(l.Datagrams), Packets: uint64(l.Packets)}
		}
	}
	return loads
}

// sendLoads sends the usual loads of VMs to their home node.
func (d *detector) sendLoads(ctx context.Context, node string, vms []string) {
	d.mu.Lock()
	loads := d.loadsOf(vms)
	d.mu.Unlock()
	if len(loads) > 0 {
		_, _ = d.node.Ask(ctx, node, askLoads.Ask(loads)) // the next round sends them again
	}
}

// TakeLoads answers askLoads.
func (d *detector) TakeLoads(_ context.Context, loads map[string]usage.Load) *bool {
	d.node.Publish(usage.LoadSamples(loads))
	return new(true)
}
