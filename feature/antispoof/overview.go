package antispoof

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

const (
	overviewPath    = "/v1/anti-spoofing"
	overviewSources = 3 // for each VM, so that the answer of a full node stays small
)

type spoofingOverview struct {
	Items   []spoofingVM      `json:"items" nullable:"false" doc:"VMs that have sent from sources which are still not allowed, by id"`
	Checked int               `json:"checked" doc:"How many VMs the nodes that answered check, in the mode on or report"`
	OnlyMAC int               `json:"only_mac" doc:"How many of these are checked only by MAC address, because no IP address of theirs counts"`
	Silent  []wire.SilentNode `json:"silent" nullable:"false" doc:"Nodes whose VMs are missing"`
}

type spoofingVM struct {
	VM       string          `json:"vm"`
	Name     string          `json:"name,omitempty"`
	Node     string          `json:"node"`
	Mode     string          `json:"mode" enum:"on,report"`
	Sources  []spoofedSource `json:"sources" nullable:"false" doc:"The three with the most packets"`
	More     int             `json:"more,omitempty" doc:"How many more the VM's details have"`
	LastSeen time.Time       `json:"last_seen"`
}

// askOverview asks a node for its part of the overview.
const askOverview fsm.Question[struct{}, spoofingOverview] = "spoofing_vms"

func (g *antiSpoofer) overview(context.Context, struct{}) *spoofingOverview {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := &spoofingOverview{}
	for id, b := range g.bound {
		if len(b.nics) > 0 {
			out.Checked++
			if !b.addresses {
				out.OnlyMAC++
			}
		}
		sources := slices.DeleteFunc(g.histories[id].list(&b, time.Now()), func(s spoofedSource) bool { return s.Allowed })
		if len(sources) == 0 {
			continue
		}
		shown := min(len(sources), overviewSources)
		latest := slices.MaxFunc(sources, func(a, b spoofedSource) int { return a.LastSeen.Compare(b.LastSeen) })
		item := spoofingVM{VM: id, Mode: string(fsm.SourceOn), Sources: sources[:shown], More: len(sources) - shown, LastSeen: latest.LastSeen}
		if b.reportOnly {
			item.Mode = string(fsm.SourceReport)
		}
		out.Items = append(out.Items, item)
	}
	return out
}

func overviewRoute() api.Route {
	return api.Get(overviewPath, "list-spoofing", "List the VMs whose packets anti-spoofing drops or reports", fsm.ScopeViewer,
		func(ctx context.Context, f api.Fleet, _ *struct{}) (*feature.Output[spoofingOverview], error) {
			answers, silent := fanout.Ask(ctx, f, askOverview, struct{}{})
			out := spoofingOverview{Items: []spoofingVM{}, Silent: silent}
			for _, a := range answers {
				if p, passive := f.View().Passive(a.Node); passive {
					out.Silent = append(out.Silent, wire.SilentNode{Node: a.Node, Why: p.Why()})
					continue
				}
				out.Checked += a.Answer.Checked
				out.OnlyMAC += a.Answer.OnlyMAC
				for _, item := range a.Answer.Items {
					item.Node = a.Node
					if vm, known := f.View().VM(item.VM); known {
						item.Name = vm.Name
					}
					out.Items = append(out.Items, item)
				}
			}
			slices.SortStableFunc(out.Items, func(a, b spoofingVM) int { return cmp.Compare(a.VM, b.VM) })
			return &feature.Output[spoofingOverview]{Body: out}, nil
		})
}
