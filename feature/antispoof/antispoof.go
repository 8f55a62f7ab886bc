// Package antispoof lets VMs send only from their registered hardware addresses and IP addresses, see docs/guides/anti-spoofing.md. In
// flags and in the API, it is called the source guard. Which VMs are restricted is part of the replicated state: a setting of the fleet,
// and a field of each VM.
package antispoof

import (
	"context"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "antispoof", Subcommands: map[string]any{"vm": &commands{}}, Describe: describe, New: parts}
}

func parts(n feature.Node) feature.Parts {
	g := newAntiSpoofer(n)
	answers := map[string]fsm.Answerer{}
	add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
	add(askReport.By(g.Report))
	add(askOverview.By(g.overview))
	add(askPorts.By(g.portsOf))
	add(restrict.AskSource.By(g.explain))
	return feature.Parts{
		Restrictions: []restrict.Any{g.tables},
		Answers:      answers,
		Routes:       append(grantRoutes(), overviewRoute()),
		Problems: []feature.Problem{{
			Code: "allowed_mac_suspended", Severity: fsm.Warning, Look: g.suspendedGrants,
			Advice: "Have the customer choose another MAC address or virtual router id, and remove this one with palisade vm disallow-mac.",
		}},
		VMDetail: api.Detail(detail, func(out *wire.VM, d *antiSpoofing) {
			if d.Mode == string(fsm.SourceOn) {
				out.GuardedSource = &d.SourceGuard
			}
		}),
	}
}

// Report is the answer of a node about one of its VMs.
type Report struct {
	MACs, Addresses bool   // the kernel restricts the VM to its registered hardware addresses, and to its registered IP addresses
	Why             string // why it does not restrict both, "" if it does
	Packets, Bytes  uint64 // dropped since the agent was started
}

// nodeReport is a Report with the VM's history.
type nodeReport struct {
	Report
	Since    time.Time
	Reported wire.Counters
	Sources  []spoofedSource
}

// askReport asks a node how it restricts a VM. The question is the VM's id.
const askReport fsm.Question[string, nodeReport] = "source_guard"

// antiSpoofing is the feature's document about a VM.
type antiSpoofing struct {
	wire.SourceGuard
	Mode        string          `json:"mode" enum:"on,report,off" doc:"By the VM's own setting, or else by the fleet's"`
	Since       time.Time       `json:"since,omitzero" doc:"When its node began to count; absent if the node does not record sources"`
	Reported    wire.Counters   `json:"reported" doc:"Packets that have passed only because of the mode report"`
	Sources     []spoofedSource `json:"sources,omitempty" nullable:"false" doc:"What was dropped or reported in the last 8 days, with at most 16 MAC and 16 IP addresses"`
	AllowedMACs []allowedMAC    `json:"allowed_macs,omitempty" nullable:"false" doc:"MAC addresses that it may use besides those of its NICs"`
}

// detail asks the node of a VM how it restricts the VM. It returns nil if the VM is not checked and has no allowed MAC addresses.
func detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *antiSpoofing {
	view := f.View()
	mode := view.SourceMode(vm)
	d := &antiSpoofing{Mode: string(mode), AllowedMACs: showGrants(view, vm, grantsOf(view, vm.ID))}
	switch {
	case mode == fsm.SourceOff && len(d.AllowedMACs) == 0:
		return nil
	case mode == fsm.SourceOff:
		return d
	case vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating:
		d.Why = "it does not run"
		return d
	}
	d.Node = vm.Node
	if p, passive := view.Passive(vm.Node); passive {
		d.Why = "its node does not restrict it: " + p.Why()
		return d
	}
	switch r, err := api.AskOne(ctx, f, askReport, vm.ID, vm.Node); {
	case err != nil:
		d.Why = "its node " + err.Error()
	case r == nil:
		d.Why = "its node does not restrict it yet"
	default:
		d.MACs, d.Addresses, d.Why, d.Dropped = r.MACs, r.Addresses, r.Why, wire.Counters{Packets: r.Packets, Bytes: r.Bytes}
		d.Since, d.Reported, d.Sources = r.Since, r.Reported, r.Sources
		if mode == fsm.SourceReport && r.MACs { // the node is behind, or keeps the rules after a restore
			d.Why = strings.TrimSuffix("its node still drops packets; "+d.Why, "; ")
		}
	}
	return d
}
