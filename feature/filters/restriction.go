package filters

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

// terms are those of a filter. They don't change once they are in a measure.
type terms struct {
	Prefixes []netip.Prefix  `json:"prefixes,omitempty"`
	List     string          `json:"list,omitempty"`
	Except   bool            `json:"except,omitempty"`  // the senders pass, and all others are dropped
	AddsUp   bool            `json:"adds_up,omitempty"` // with Except: see fsm.FormatAllowedSendersAddUp
	Ports    []fsm.PortRange `json:"ports,omitempty"`
	NewOnly  bool            `json:"new_only,omitempty"`
	Spared   []netip.Prefix  `json:"spared,omitempty"` // the senders that are let past a filter for all VMs
	// OfOneVM is set for the target to_vm, so that the block's counters are those of the measure's VM.
	OfOneVM bool `json:"of_one_vm,omitempty"`
	// PassTags lets frames with stacked VLAN tags pass, whose senders rules can't read.
	PassTags bool `json:"pass_tags,omitempty"`
}

type (
	measure = restrict.Measure[*terms]
	plan    = restrict.Plan[*terms]
)

type enforcer struct {
	*restrict.Enforcer[*terms]
	packed packedLists
	// known has the measures of the last round, by their blocks. The rules of a filter are made again only if its terms are other ones.
	known  map[*fsm.Block]*measure
	addsUp bool // when they were made
}

func newEnforcer() *enforcer {
	e := &enforcer{}
	e.Enforcer = restrict.New(restrict.Definition[*terms]{
		Names:  restrict.Names{Table: "peers", Label: "peers", Title: "filters"},
		Decide: e.decide, Share: e.packed.share, Render: (&renderer{}).render, ByReference: true, BeforeNAT: true,
		Enforces: func(b *fsm.Block) bool { return b.Enforcer() == fsm.EnforcerFilters },
	})
	return e
}

// decide returns a measure for each filter that is in force.
func (e *enforcer) decide(s *restrict.State) []measure {
	known := e.known
	if addsUp := s.View.AllowedSendersAddUp(); addsUp != e.addsUp {
		known, e.addsUp = nil, addsUp
	}
	e.known = make(map[*fsm.Block]*measure, len(known))
	measures := make([]measure, 0, len(known)+1)
	for b := range s.View.Filters() {
		if !s.IsInForce(b) {
			continue
		}
		m := known[b]
		if m == nil || b.Target.AllVMs {
			m = e.measureOf(s, b)
		}
		e.known[b], measures = m, append(measures, *m)
	}
	return measures
}

func (e *enforcer) measureOf(s *restrict.State, b *fsm.Block) *measure {
	_, what := api.EffectOf(b)
	m := &measure{VM: b.Target.ToVM, Account: b.Target.ToAccount, Block: b.ID, What: what, Effect: fmt.Sprint(b.Senders().Prefixes)}
	m.Terms = &terms{
		Prefixes: b.Senders().Prefixes, List: b.SenderList(), Except: b.ExceptFrom != nil, AddsUp: b.ExceptFrom != nil && e.addsUp,
		Ports: b.Ports, NewOnly: b.NewOnly, OfOneVM: b.Target.ToVM != "",
		// Only a neighbour can stack tags. A response to an attack from outside must not cut off a customer who uses them.
		PassTags: b.Incident != "",
	}
	if b.Target.AllVMs {
		m.Exempt, m.Terms.Spared = exemptFrom(s, b), s.View.SparedSenders(b)
	}
	return m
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
	for _, id := range slices.Sorted(maps.Keys(p.Guests)) {
		devices := p.Guests[id].Devices
		for i := 0; i < len(p.Measures) && len(devices) > 0; i++ {
			m := &p.Measures[i]
			if m.VM != id && !slices.Contains(p.AccountsOf(id), m.Account) {
				continue
			}
			b := &fsm.Block{Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.In, Ports: m.Terms.Ports}}
			if len(b.Ports) > 0 {
				b.Kind = fsm.Ports
			}
			if why := vmdevice.Bypass(devices, b); why != "" {
				return cmp.Or(e.Problem(now), fmt.Sprintf("VM %s: %s", id, why))
			}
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
