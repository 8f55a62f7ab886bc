package guests

import (
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/loop"
)

// plugTimeout is how long the interface of a new guest may take to appear.
const plugTimeout = 3 * time.Second

// port is an interface of a guest here.
type port struct {
	vm, tap string
	mac     fsm.MAC
}

// label sets the kind of network of each interface of a guest here. If this node does not have the interface, the kind that the hypervisor
// reported stays. If it reported none and the guest runs, the device was passed through to the guest, or is of an unknown kind. For new
// interfaces this is only decided after plugTimeout, because hypervisors report guests before their taps exist. The caller holds reporting.
func (o *Observer) label(vms []inventory.VM, now time.Time) {
	networks := o.networks()
	if networks == nil {
		return
	}
	_, hasVenet := networks["venet0"]
	absent := make(map[port]time.Time)
	for i := range vms {
		if !vms[i].Here() {
			continue
		}
		vms[i].NICs = slices.Clone(vms[i].NICs)
		for j := range vms[i].NICs {
			n := &vms[i].NICs[j]
			if kind, known := networks[n.Tap]; known && n.Tap != "" {
				n.Network = kind
				continue
			}
			// OpenVZ 9 has no shared venet0. Its containers can send from any address through a veth that the inventory has failed to name.
			shared := n.Tap == "" && n.MAC == fsm.MAC{} && (hasVenet || vms[i].Kind != "openvz")
			if n.Network != "" || shared || vms[i].Phase != fsm.PhaseRunning {
				continue
			}
			p := port{vms[i].ID, n.Tap, n.MAC}
			since, seen := o.absent[p]
			if !seen && o.absent != nil { // nil: the agent has just started, and the guest may have run for long
				since = now
				loop.Wake(o.missed)
			}
			if absent[p] = since; now.Sub(since) >= plugTimeout {
				n.Network = fsm.NetworkUnknown
			}
		}
	}
	o.absent = absent
}

// seek calls Relabel after an interface was found missing, because the hypervisor may not send a new report. Before the call it waits for
// plugTimeout, or for up to twice as long if it was already waiting because of another interface. It returns when ctx ends.
func (o *Observer) seek(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.missed:
		}
		if loop.Sleep(ctx, plugTimeout) {
			o.Relabel() //nolint:contextcheck // the work that this starts ends with Run
		}
	}
}

// Relabel is called when interfaces have changed, but not the report of the hypervisor.
func (o *Observer) Relabel() {
	o.reporting.Lock()
	defer o.reporting.Unlock()
	o.mu.Lock()
	known, r := o.known, o.report
	o.mu.Unlock()
	if !known {
		return
	}
	r.VMs, r.Arrived, r.Found = slices.Clone(o.reported), nil, false
	o.label(r.VMs, time.Now())
	o.mu.Lock()
	same := inventory.Equal(r.VMs, o.report.VMs)
	o.mu.Unlock()
	if !same {
		o.take(r)
	}
}
