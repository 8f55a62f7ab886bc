package quota

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/internal/guestset"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
)

const (
	readEvery = 5 * time.Second
	// saveEvery limits what a power cut can lose. If only the agent ends, the kernel's counters still have the rest.
	saveEvery = 30 * time.Second
)

// meter keeps the tables that count and slow public traffic, and books their counters in the ledger.
type meter struct {
	node  feature.Node
	table feature.Table

	mu          sync.Mutex // guards all that follows
	ledger      *ledger    // nil until it is read
	local       enforce.Local
	plan        plan
	adopted     bool // the kernel has counters for all readings
	dirty       bool // the tables may differ from the state
	read, saved time.Time
	open        map[string]string // by block: why it is not in force for some VM here
}

func newMeter(n feature.Node) *meter {
	return &meter{node: n, table: n.Tables.Open("traffic"), dirty: true}
}

// load reads the ledger, unless that is done. The caller holds mu.
func (m *meter) load() (err error) {
	if m.ledger == nil {
		m.ledger, err = openLedger(filepath.Join(m.node.DataDir, "public-traffic"))
	}
	return err
}

// Reconcile implements feature.Reconciler. Until the VMs here and the present state are known, the kernel keeps its rules and counts on.
func (m *meter) Reconcile(ctx context.Context, s feature.State) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for range enforce.Changed(m.local.NICs, s.Local.NICs, fsm.SameNICs) {
		m.dirty = true
	}
	m.dirty = m.dirty || s.Reset || !maps.Equal(m.local.Started, s.Local.Started)
	m.local = s.Local
	if m.dirty = m.dirty || slices.ContainsFunc(s.Events, func(e *fsm.Event) bool { return m.concerns(s.View, e) }); !m.dirty {
		return nil
	}
	if !s.Local.Reported || !s.CaughtUp {
		return nil
	}
	if err := m.follow(ctx, s.View); err != nil {
		m.adopted = false
		return fmt.Errorf("counters of public traffic: %w", err)
	}
	m.dirty = false
	return nil
}

// concerns reports whether an event can change the tables, or the rows that traffic is booked in.
func (m *meter) concerns(view *fsm.View, e *fsm.Event) bool {
	switch {
	case e.Block != nil:
		return e.Block.PublicOnly
	case e.VM != nil:
		_, here := m.local.NICs.Lookup(e.VM.ID)
		return here
	case e.Object != nil && e.Object.Kind == fsm.ObjectQuota:
		if m.ledger == nil || m.ledger.open.Counting != usage.Wanted(view) {
			return true
		}
		for id := range m.local.NICs.All() {
			if vm, known := view.VM(id); known && (e.Object.ID == feature.OfVM+id || e.Object.ID == accountID(vm.Owner)) {
				return true
			}
		}
	case e.Object != nil:
		return e.Object.Kind == usage.ObjectCeilings || e.Object.Kind == fsm.ObjectNetwork
	}
	return e.Guard != nil
}

// follow books what was counted so far, and then changes the tables.
func (m *meter) follow(ctx context.Context, view *fsm.View) error {
	if err := m.load(); err != nil {
		return err
	}
	next, vms := m.makePlan(view)
	if !m.adopted {
		if err := m.adopt(ctx, next, vms); err != nil {
			return err
		}
	}
	if err := m.collect(ctx, view); err != nil {
		return err
	}
	now, page := m.node.Now(), &m.ledger.open
	gone := len(page.Readings)
	maps.DeleteFunc(page.Readings, func(element string, _ *reading) bool { return vms[element] == "" })
	changed := gone != len(page.Readings) || page.Counting != usage.Wanted(view)
	if changed { // save first, because Apply removes the counters of the deleted readings
		m.save(now)
	}
	if err := m.table.Apply(ctx, next.tables()...); err != nil {
		return err
	}
	m.plan = next
	for _, member := range next.counted {
		key := rowOf(view, vms[member.Element], now)
		if page.Readings[member.Element] == nil {
			page.Readings[member.Element] = &reading{Member: member, At: now, Bytes: map[class]uint64{}}
		}
		changed = changed || page.Readings[member.Element].Row != key
		if page.Readings[member.Element].Row = key; !page.Counting {
			m.ledger.row(key).Gap = "counting began at " + now.UTC().Format(time.RFC3339)
		}
	}
	if page.Counting = usage.Wanted(view); changed {
		m.save(now)
	}
	return nil
}

// makePlan returns the plan for a state, and the VM of each element that it counts.
func (m *meter) makePlan(view *fsm.View) (next plan, vms map[string]string) {
	next.networks, vms, m.open = view.Networks(), map[string]string{}, map[string]string{}
	counting, shared, protected := usage.Wanted(view), feature.SharedTaps(m.local.NICs.All()), view.GuardedVMs()
	limits := map[string]*limit{}
	for id, nics := range m.local.NICs.All() {
		members := guestset.Of(nics, shared)
		for _, member := range members {
			if counting && vms[member.Element] == "" {
				vms[member.Element], next.counted = id, append(next.counted, member)
			}
		}
		vm, known := view.VM(id)
		if _, exempt := protected[id]; !known || exempt {
			continue
		}
		for _, b := range slices.Concat(
			guestset.InForce(view, &m.local, fsm.Target{VM: id}), guestset.InForce(view, &m.local, fsm.Target{Account: vm.Owner}),
		) {
			if !b.PublicOnly {
				continue
			}
			if limits[b.ID] == nil {
				limits[b.ID] = &limit{Block: b}
			}
			limits[b.ID].members = append(limits[b.ID].members, members...)
			if why := guestset.Unseen(nics); why != "" {
				m.open[b.ID] = fmt.Sprintf("VM %s: %s", id, why)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(limits)) {
		next.limits = append(next.limits, *limits[id])
	}
	return next, vms
}

// adopt makes the kernel's counters readable after a start, or after another program has changed the tables. It notes a gap for each
// reading whose counters are gone.
func (m *meter) adopt(ctx context.Context, next plan, vms map[string]string) error {
	sets, err := m.table.Elements(ctx)
	if err != nil {
		return err
	}
	readings := m.ledger.open.Readings
	for element, r := range readings {
		if _, kept := sets[next.set(sent).NameFor(r.Key)].Lookup(element); !kept {
			m.ledger.row(r.Row).Gap = "the counters were lost after " + r.At.UTC().Format(time.RFC3339) + ", as in a restart of the node"
			delete(readings, element)
		}
	}
	next.counted = slices.Concat(next.counted, m.ledger.members())
	if err := m.table.Apply(ctx, next.tables()...); err != nil {
		return err
	}
	m.plan, m.adopted = next, true
	counters, err := m.counters(ctx)
	for element, r := range readings {
		if err == nil && vms[element] != "" && vms[element] != r.Row.VM { // the traffic can't be split between the two VMs
			m.ledger.row(r.Row).Gap = "another VM got its interface while the agent did not run"
			r.Bytes = counters[element]
		}
	}
	return err
}

// counters returns the bytes that the kernel has counted, by element. They include the Ethernet headers, as the counters of guests do.
func (m *meter) counters(ctx context.Context) (map[string]map[class]uint64, error) {
	const ethernetHeader = 14
	all := map[string]map[class]uint64{}
	for _, c := range classes() {
		set := m.plan.set(c)
		for _, k := range set.Keys() {
			counters, err := m.table.Counters(ctx, set.NameFor(k))
			if err != nil {
				return nil, err
			}
			for element, n := range counters {
				if all[element] == nil {
					all[element] = map[class]uint64{}
				}
				if all[element][c] = n.Bytes; k == guestset.ByInterface {
					all[element][c] += n.Packets * ethernetHeader
				}
			}
		}
	}
	return all, nil
}

// collect books the traffic since the last readings.
func (m *meter) collect(ctx context.Context, view *fsm.View) error {
	counters, err := m.counters(ctx)
	if err != nil {
		return err
	}
	now := m.node.Now()
	m.read = now
	for element := range m.ledger.open.Readings {
		if counters[element] == nil {
			return errors.New("the counters of " + element + " are gone")
		}
	}
	m.ledger.take(counters, view, now)
	return nil
}

// save writes the ledger. If that fails, the sums are still in memory, and limits must work all the same.
func (m *meter) save(now time.Time) {
	m.saved = now
	if err := m.ledger.save(now); err != nil {
		m.node.Log.Warn("sums of public traffic would be lost in a restart of the node", "err", err)
	}
}

// Count implements feature.Reconciler.
func (m *meter) Count(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.node.Now().Sub(m.read).Abs() >= readEvery {
		m.count(ctx, saveEvery)
	}
}

// count books the traffic so far, and saves the ledger unless that was done within a time. The caller holds mu.
func (m *meter) count(ctx context.Context, within time.Duration) {
	if !m.adopted || len(m.ledger.open.Readings)+len(m.ledger.open.Unbooked) == 0 {
		return
	}
	if err := m.collect(ctx, m.node.View()); err != nil && ctx.Err() == nil {
		m.node.Log.Warn("can't read the counters of public traffic", "err", err)
	}
	if now := m.node.Now(); now.Sub(m.saved).Abs() >= within {
		m.save(now)
	}
}

// saveAtEnd saves the sums when ctx ends, because the node may be restarted next.
func (m *meter) saveAtEnd(ctx context.Context) error {
	<-ctx.Done()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(last, 0)
	return nil
}

// Check implements feature.Reconciler.
func (m *meter) Check(ctx context.Context) error {
	err := m.table.Check(ctx)
	if err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.dirty, m.adopted = true, false
	}
	return err
}

// Empty implements feature.Reconciler.
func (m *meter) Empty() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.plan.counted)+len(m.plan.limits) == 0
}

// Receipt implements feature.Reconciler.
func (m *meter) Receipt(ctx context.Context, b *fsm.Block, r *fsm.BlockReport) {
	if !b.PublicOnly || b.State.Over() {
		return
	}
	guestset.AddDropped(ctx, m.table, b, r)
	m.mu.Lock()
	defer m.mu.Unlock()
	if why := m.open[b.ID]; why != "" {
		r.Enforced, r.Open = false, why
	}
}
