package restrict

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/fsm"
)

// Status says how far the kernel is.
type Status struct {
	Index   uint64 // the log index whose state was read back from the kernel; 0 while only saved measures are in force
	Delayed bool   // a block of that state comes into force in a moment
	Active  bool   // there are measures
	Kept    string // names the measures that stay although a restored state lacks them
	Warning string // the error of Definition.Around, if the tables are in force all the same
	Unsaved string // why the measures would not be in force after a boot
}

// outcome is a plan that was read back from the kernel. It does not change once it is published.
type outcome[T any] struct {
	Status
	plan   Plan[T]
	kept   []Measure[T]
	open   map[string]string // by block: why it is not in force for some VM here
	unseen []string          // the VMs for which a measure is not in force, with the reason
	broken string            // why the kernel may not contain the plan any more
}

// conclude notes for which VMs the measures are not in force. unhooked has the devices without their chains, and noDevices says why the
// kernel can't have any.
func (o *outcome[T]) conclude(rules Rules, unhooked map[string]error, noDevices error) {
	p := &o.plan
	o.Active, o.Delayed, o.open = len(p.Measures) > 0, rules.Delayed, map[string]string{}
	if p.View != nil {
		o.Index = p.View.Index()
	}
	unseen, lacksChains := map[string]string{}, false
	for id, g := range p.Guests {
		if g.Unseen != "" {
			unseen[id] = g.Unseen
		}
		for _, c := range g.Matches {
			if err := cmp.Or(noDevices, unhooked[c.Interface()]); err != nil && c.Family() == table.Netdev {
				unseen[id], lacksChains = fmt.Sprintf("interface %s: %v", c.Interface(), err), true
			}
		}
	}
	if lacksChains {
		p.Guests = maps.Clone(p.Guests) // the record shares them
		for id, why := range unseen {
			g := p.Guests[id]
			g.Unseen = why
			p.Guests[id] = g
		}
	}
	maps.Copy(o.open, rules.Open)
	for _, id := range slices.Sorted(maps.Keys(unseen)) {
		accounts := p.AccountsOf(id)
		for i := range p.Measures {
			m := &p.Measures[i]
			if m.What != "" && (m.VM == id || slices.Contains(accounts, m.Account) || m.ForAllVMs() && !slices.Contains(m.Exempt, id)) {
				o.open[m.Block] = fmt.Sprintf("VM %s: %s", id, unseen[id])
				o.unseen = append(o.unseen, o.open[m.Block])
			}
		}
	}
	slices.Sort(o.unseen)
	o.unseen = slices.Compact(o.unseen)
}

// Status returns how far the kernel is.
func (r *Enforcer[T]) Status() Status {
	s := r.outcome.Load().Status
	s.Unsaved, _ = r.saver.problem.Load().(string)
	return s
}

// Plan returns the plan that was last read back from the kernel. The caller must not change it.
func (r *Enforcer[T]) Plan() *Plan[T] { return &r.outcome.Load().plan }

// Broken returns why the kernel may not contain that plan any more, "" if it does.
func (r *Enforcer[T]) Broken() string { return r.outcome.Load().broken }

// Problem names the VMs for which a measure is not in force, with the reason. It suits feature.Problem.
func (r *Enforcer[T]) Problem(time.Time) string {
	return strings.Join(r.outcome.Load().unseen, "; ")
}

// Receipt completes the receipt of a block that the restriction enforces.
func (r *Enforcer[T]) Receipt(ctx context.Context, b *fsm.Block, report *fsm.BlockReport) {
	o := r.outcome.Load()
	why := cmp.Or(o.broken, o.open[b.ID])
	if (b.State.Over() || b.Paused()) && slices.ContainsFunc(o.kept, func(m Measure[T]) bool { return m.Block == b.ID }) {
		why = cmp.Or(o.Kept, "it stays in force until this node has caught up with the fleet")
	}
	report.Open = cmp.Or(why, report.Open)
	report.Enforced = report.Enforced && why == "" && o.Index >= b.Index
	if b.SenderList() != "" { // its rules also change with the list's content
		report.Index = o.Index
	}
	dropped, _ := r.Dropped(ctx, b.ID) // the rest of the receipt holds without counters
	report.Packets, report.Bytes = report.Packets+dropped.Packets, report.Bytes+dropped.Bytes
}

// Counters returns what the elements of a set have counted; nothing if the kernel has no such set.
func (r *Enforcer[T]) Counters(ctx context.Context, set string) (map[string]enforce.Counter, error) {
	return r.o.Kernel.Counters(ctx, set)
}

// Dropped returns what Drop or a DropChain has counted under a name.
func (r *Enforcer[T]) Dropped(ctx context.Context, name string) (sum enforce.Counter, err error) {
	counters, err := r.Counters(ctx, DropChain(name))
	for _, c := range counters {
		sum = sum.Plus(c)
	}
	return sum, err
}
