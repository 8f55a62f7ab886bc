package filters

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// terms are those of a filter.
type terms struct {
	Prefixes []netip.Prefix  `json:"prefixes,omitempty"`
	List     string          `json:"list,omitempty"`
	Except   bool            `json:"except,omitempty"` // the senders pass, and all others are dropped
	Ports    []fsm.PortRange `json:"ports,omitempty"`
	NewOnly  bool            `json:"new_only,omitempty"`
	// OfOneVM is set for the target to_vm, so that the block's counters are those of the measure's VM.
	OfOneVM bool `json:"of_one_vm,omitempty"`
	// PassTags lets frames with stacked VLAN tags pass, whose senders rules can't read.
	PassTags bool `json:"pass_tags,omitempty"`
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

type enforcer struct {
	*restrict.Enforcer[terms]
	packed packedLists
}

func newEnforcer() *enforcer {
	e := &enforcer{}
	e.Enforcer = restrict.New(restrict.Definition[terms]{
		Names:  restrict.Names{Table: "peers", Label: "peers", Title: "filters"},
		Decide: decide, Share: e.packed.share, Render: (&renderer{}).render, Precedes: true,
		Enforces: func(b *fsm.Block) bool { return b.Enforcer() == fsm.EnforcerFilters },
	})
	return e
}

// decide returns a measure for each block on all VMs, and one for each VM of each other block, wherever that VM runs.
func decide(s *restrict.State) (measures []measure) {
	for _, b := range s.InForce(fsm.Target{AllVMs: true}) {
		if b.IsFilter() {
			m := measureOf(b, "")
			m.Exempt = exemptFrom(s, b)
			measures = append(measures, m)
		}
	}
	elsewhere := slices.DeleteFunc(slices.Clone(s.Elsewhere), func(vm *fsm.VM) bool { return vm.State == fsm.VMGone })
	for _, vm := range slices.Concat(s.VMs, elsewhere) {
		for _, b := range slices.Concat(s.InForce(fsm.Target{ToVM: vm.ID}), s.InForce(fsm.Target{ToAccount: vm.Owner})) {
			measures = append(measures, measureOf(b, vm.ID))
		}
	}
	return measures
}

func measureOf(b *fsm.Block, vm string) measure {
	_, what := api.EffectOf(b)
	return measure{VM: vm, Block: b.ID, What: what, Effect: fmt.Sprint(b.Senders().Prefixes), Terms: terms{
		Prefixes: b.Senders().Prefixes, List: b.SenderList(), Except: b.ExceptFrom != nil, Ports: b.Ports, NewOnly: b.NewOnly,
		OfOneVM: b.Target.ToVM != "",
		// Only a neighbour can stack tags. A response to an attack from outside must not cut off a customer who uses them.
		PassTags: b.Incident != "",
	}}
}

// exemptFrom returns the sorted ids of this node's VMs that a block on all VMs leaves out.
func exemptFrom(s *restrict.State, b *fsm.Block) (ids []string) {
	for _, vm := range s.VMs {
		if s.View.SparedFrom(b, vm) {
			ids = append(ids, vm.ID)
		}
	}
	return ids
}

// problem names the VMs of this node that have a filter, and whose packets the rules miss.
func (e *enforcer) problem(now time.Time) string {
	p := e.Plan()
	for _, m := range p.Measures {
		b := &fsm.Block{Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In, Ports: m.Terms.Ports}}
		if len(b.Ports) > 0 {
			b.Kind = fsm.Ports
		}
		if why := vmdevice.Bypass(p.Guests[m.VM].Devices, b); why != "" {
			return cmp.Or(e.Problem(now), fmt.Sprintf("VM %s: %s", m.VM, why))
		}
	}
	return e.Problem(now)
}

// dropped returns what the blocks on the traffic to one VM have dropped. found is false if it has none.
func (e *enforcer) dropped(ctx context.Context, vm string) (sum enforce.Counter, found bool, err error) {
	for _, m := range e.Plan().Measures {
		if m.VM != vm || !m.Terms.OfOneVM {
			continue
		}
		c, err := e.Dropped(ctx, m.Block)
		if err != nil {
			return sum, false, err
		}
		sum, found = sum.Plus(c), true
	}
	return sum, found, nil
}

type dropCounter interface {
	dropped(ctx context.Context, vm string) (sum enforce.Counter, found bool, err error)
}

// discarded implements feature.Parts, so that an incident lasts while a block keeps its attackers from the VM.
func discarded(all ...dropCounter) func(context.Context, string) ([]feature.Discarded, error) {
	return func(ctx context.Context, vm string) (list []feature.Discarded, err error) {
		for _, counter := range all {
			sum, found, err := counter.dropped(ctx, vm)
			if err != nil {
				return nil, err
			}
			if found {
				list = append(list, feature.Discarded{Kind: fsm.Drop, Direction: fsm.In, Packets: sum.Packets, Bytes: sum.Bytes})
			}
		}
		return list, nil
	}
}
