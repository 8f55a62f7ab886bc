package response

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// SynProxy says whether a node can answer TCP connection requests (SYN) for one of its VMs.
type SynProxy struct {
	Why string // why it can't; "" if it can
}

// askSynProxy asks a node whether it can answer connection requests for a VM, by the id of the VM.
const askSynProxy fsm.Question[string, SynProxy] = "syn_proxy"

// proxy makes the kernel of this node answer connection requests for the VMs here, as the policies' responses (Response.SynProxy) in the
// replicated state say.
type proxy struct {
	node  feature.Node
	table *synTable

	// Only Reconcile, Check and Count use these fields, and the agent never calls them at the same time.
	nics     enforce.Map[[]fsm.NIC]
	dirty    bool // the kernel may differ from services, or services from the state
	services []service
	// arrived and left have the routed VMs that came to this node or left it lately, with the time when the node noticed. See handOver.
	arrived, left map[string]time.Time

	mu     sync.Mutex // guards below
	unable []string   // VMs here for which the node should answer and can't, with the reason
}

func newProxy(n feature.Node) *proxy {
	k := &synTable{table: n.Tables.Open("synproxy"), proxied: feature.Find[feature.Responding](n.Extras).Proxied}
	return &proxy{node: n, table: k, dirty: true, arrived: map[string]time.Time{}, left: map[string]time.Time{}}
}

// Can answers askSynProxy.
func (p *proxy) Can(ctx context.Context, vm string) *SynProxy {
	for id, nics := range p.node.Guests() {
		if id == vm {
			return &SynProxy{Why: p.whyNot(ctx, nics)}
		}
	}
	return &SynProxy{Why: "the VM does not run here"}
}

// whyNot returns why this node can't answer for a VM with these interfaces, or "".
func (p *proxy) whyNot(ctx context.Context, nics []fsm.NIC) string {
	if !routed(nics) {
		return "this node does not route the VM's packets, they only pass a bridge or switch"
	}
	if err := p.table.Supported(ctx); err != nil {
		return err.Error()
	}
	return ""
}

func routed(nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Network == fsm.NetworkRouted })
}

// Reconcile implements feature.Reconciler. The kernel keeps its rules until this node knows its VMs and the current state.
func (p *proxy) Reconcile(ctx context.Context, s feature.State) error {
	for range enforce.Changed(p.nics, s.Local.NICs, fsm.SameNICs) {
		p.dirty = true
		break
	}
	p.noteMoves(s.Local.NICs)
	p.nics = s.Local.NICs
	p.dirty = p.dirty || s.Reset || slices.ContainsFunc(s.Events, func(e *fsm.Event) bool {
		return e.Object != nil && e.Object.Kind == kindResponse.Name() || e.VM != nil && len(p.services) > 0
	})
	if !p.dirty || !s.Local.Reported || !s.CaughtUp {
		return nil
	}
	services, unable := p.wanted(ctx, s.View)
	if err := p.table.Apply(ctx, services); err != nil {
		return err
	}
	p.services, p.dirty = services, false
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unable = unable
	return nil
}

// wanted returns the services for which this node should answer now.
func (p *proxy) wanted(ctx context.Context, view *fsm.View) (services []service, unable []string) {
	for _, a := range responses(view) {
		nics, here := p.nics.Lookup(a.VM)
		vm, known := view.VM(a.VM)
		if len(a.SynProxy) == 0 || !here || !known {
			continue
		}
		if why := p.whyNot(ctx, nics); why != "" {
			unable = append(unable, fmt.Sprintf("VM %s: %s", a.VM, why))
			continue
		}
		for _, to := range slices.DeleteFunc(vm.OwnAddresses(), view.Private) {
			for _, port := range a.SynProxy {
				services = append(services, service{Prefix: to, First: uint16(port.From), Last: uint16(max(port.From, port.To))})
			}
		}
	}
	slices.SortFunc(services, service.compare)
	slices.Sort(unable)
	return slices.Compact(services), unable
}

func (p *proxy) Check(ctx context.Context) error {
	err := p.table.Check(ctx)
	p.dirty = p.dirty || err != nil
	return err
}

func (p *proxy) Count(ctx context.Context) {
	p.handOver(ctx)
	if err := p.table.Release(ctx); err != nil && ctx.Err() == nil {
		p.node.Log.Warn("the SYN proxy is kept longer than needed", "err", err)
	}
}

// problem names the VMs for which this node should answer connection requests but can't, with the reason. It returns "" if there are none.
func (p *proxy) problem(time.Time) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.unable, "; ")
}

// VMAnswers has the measures of policies for a VM that are not blocks.
type VMAnswers struct {
	SynProxy *wire.SynProxy `json:"syn_proxy" nullable:"false" doc:"Where its node answers connection requests for it"`
}

// detail says whether the node of a VM answers connection requests for it. It returns nil if no policy wants that.
func detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *VMAnswers {
	var ports []wire.Port
	for _, a := range responses(f.View()) {
		if a.VM == vm.ID {
			ports = append(ports, a.SynProxy...)
		}
	}
	if len(ports) == 0 {
		return nil
	}
	out := &wire.SynProxy{Node: vm.Node, Ports: ports}
	switch answer, err := api.AskOne(ctx, f, askSynProxy, vm.ID, vm.Node); {
	case err != nil:
		out.Why = "its node " + err.Error()
	case answer == nil:
		out.Why = "the version of its node does not have it"
	default:
		out.Why = answer.Why
	}
	return &VMAnswers{out}
}

// canProxy is called on the leader. It asks the node of a VM, and returns why it can't answer connection requests for the VM, or "".
func canProxy(ctx context.Context, n feature.Node, vm string) string {
	known, ok := n.View().VM(vm)
	if !ok || known.Node == "" {
		return "the VM runs nowhere"
	}
	report, err := n.Ask(ctx, known.Node, askSynProxy.Ask(vm))
	if err != nil {
		return err.Error()
	}
	answer := askSynProxy.Answer(&report)
	if answer == nil {
		return "the version of " + known.Node + " does not have it"
	}
	return answer.Why
}
