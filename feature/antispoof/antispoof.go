// Package antispoof lets VMs send only from their registered hardware addresses and IP addresses, see docs/anti-spoofing.md. In flags and
// in the API, it is called the source guard. Which VMs are restricted is part of the replicated state: a setting of the fleet, and a field
// of each VM.
package antispoof

import (
	"context"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/restrict"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "antispoof", New: func(n feature.Node) feature.Parts {
		g := newGuard(n)
		topic, answer := askReport.By(g.Report)
		return feature.Parts{
			Restrictions: []restrict.Any{g.tables},
			Answers:      map[string]fsm.Answerer{topic: answer},
			VMDetail:     httpapi.Detail(detail, func(out *wire.VM, d *wire.SourceGuard) { out.GuardedSource = d }),
		}
	}}
}

// Report is the answer of a node about one of its VMs.
type Report struct {
	MACs, Addresses bool   // the kernel restricts the VM to its registered hardware addresses, and to its registered IP addresses
	Why             string // why it does not restrict both, "" if it does
	Packets, Bytes  uint64 // dropped since the agent was started
}

// askReport asks a node how it restricts a VM. The question is the VM's id.
const askReport fsm.Question[string, Report] = "source_guard"

// detail asks the node of a VM how it restricts the VM. It returns nil if the VM should not be restricted.
func detail(ctx context.Context, f httpapi.Fleet, vm *fsm.VM) *wire.SourceGuard {
	if !f.View().SourceGuarded(vm) {
		return nil
	}
	if vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating {
		return &wire.SourceGuard{Why: "it does not run"}
	}
	if p, passive := f.View().Passive(vm.Node); passive {
		return &wire.SourceGuard{Node: vm.Node, Why: "its node does not restrict it: " + p.Why()}
	}
	switch r, err := httpapi.AskOne(ctx, f, askReport, vm.ID, vm.Node); {
	case err != nil:
		return &wire.SourceGuard{Node: vm.Node, Why: "its node " + err.Error()}
	case r == nil:
		return &wire.SourceGuard{Node: vm.Node, Why: "its node does not restrict it yet"}
	default:
		return &wire.SourceGuard{
			Node: vm.Node, MACs: r.MACs, Addresses: r.Addresses, Why: r.Why, Dropped: wire.Counters{Packets: r.Packets, Bytes: r.Bytes},
		}
	}
}
