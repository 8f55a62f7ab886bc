package quota

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/filestore"
	"github.com/palisade/palisade/internal/loop"
	"github.com/palisade/palisade/internal/reconcile"
	"github.com/palisade/palisade/internal/restrict"
)

const (
	readEvery = 5 * time.Second
	// saveEvery limits what is lost with the node. If only the agent ends, the kernel's counters still have the rest.
	saveEvery = 30 * time.Second
)

// meter books the counters of public traffic in the ledger.
type meter struct {
	node        feature.Node
	tables      *restrict.Restriction[ruleTerms]
	store       *filestore.Store
	cachedSums  *pageCache[sums]
	cachedRates *pageCache[pageRates]
	past        tenancy.Reader
	booked      chan struct{} // wakes reportGrowth

	mu          sync.Mutex      // guards all that follows
	ledger      *ledger         // nil until it is read
	following   bool            // the readings are those of the cards that the kernel counts now
	unbooked    map[string]bool // the cards that the kernel has counted since following became false
	read, saved time.Time
}

func newMeter(n feature.Node) *meter {
	m := &meter{node: n, unbooked: map[string]bool{}, booked: make(chan struct{}, 1)}
	m.cachedSums, m.cachedRates = newPageCache[sums](keepSums), newPageCache[pageRates](keepRates)
	m.store = n.Store(filestore.Spec{Name: "public-traffic", Flush: m.flush})
	m.tables = m.newRestriction()
	return m
}

// load reads the ledger, unless that is done. The caller holds mu.
func (m *meter) load() error {
	if m.ledger != nil {
		return nil
	}
	own, err := m.store.Own()
	if err == nil {
		m.ledger, err = openLedger(own)
	}
	return err
}

// countedCard is a card whose traffic is counted.
type countedCard struct {
	restrict.Card
	vm string
}

// around books what was counted so far, changes the tables, and begins readings for new cards. Without a current state it books nothing,
// and the kernel counts on. Limits are written whatever happens to the ledger.
func (m *meter) around(ctx context.Context, p *plan, write func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	vms, counting := counted(p)
	cards := map[string]countedCard{} // by element
	for _, vm := range vms {
		for _, c := range p.CardsOf(vm) {
			if _, taken := cards[c.Element]; !taken {
				cards[c.Element] = countedCard{c, vm}
			}
		}
	}
	err := errors.Join(m.endReadings(ctx, p.View, cards), write())
	if err == nil && p.View != nil {
		err = m.beginReadings(ctx, p.View, cards, counting)
	}
	m.following = err == nil && p.View != nil
	if m.following {
		clear(m.unbooked)
		return nil
	}
	for element := range cards {
		m.unbooked[element] = true
	}
	return err
}

// endReadings books the traffic so far if there is a view, and deletes the readings of cards that are no longer counted for their VMs.
func (m *meter) endReadings(ctx context.Context, view *fsm.View, cards map[string]countedCard) error {
	if err := m.load(); err != nil {
		return err
	}
	counters, err := m.countersOf(ctx, m.ledger.open.Readings)
	if err != nil {
		return err
	}
	if !m.ledger.changed && len(counters) == 0 && m.ledger.open.UniqueNames {
		// The page may be from a backup. Without the kernel's counters it can't catch up with its copies, so it must not replace them.
		m.ledger.openNext(m.node.Now())
	}
	m.ledger.changed = true
	readings := m.ledger.open.Readings
	before := len(readings)
	for element, r := range readings {
		switch card, stays := cards[element]; {
		case len(counters[element]) != len(classes()), !stays && view == nil:
			m.ledger.row(r.Row).Gap = "the counters were lost after " + r.At.UTC().Format(time.RFC3339) + ", as in a restart of the node"
			delete(readings, element)
		case stays && card.vm != r.Row.VM && !m.following: // the traffic can't be split between the two VMs
			m.ledger.row(r.Row).Gap = "another VM got its interface while the agent did not run"
			delete(readings, element)
		}
	}
	if view != nil {
		m.read = m.node.Now()
		m.take(counters, view)
		maps.DeleteFunc(readings, func(element string, r *reading) bool {
			return cards[element].vm == "" || r.Network != "" && r.Network != cards[element].Network // other tables will count it
		})
	}
	if len(readings) != before { // their counters are about to go
		m.save(m.node.Now())
	}
	return nil
}

// beginReadings gives each card a reading, with the row in which its traffic is booked from now on.
func (m *meter) beginReadings(ctx context.Context, view *fsm.View, cards map[string]countedCard, counting bool) error {
	now, page := m.node.Now(), &m.ledger.open
	added := map[string]*reading{}
	for element, c := range cards {
		if page.Readings[element] == nil {
			added[element] = &reading{Card: c.Card, At: now}
		}
	}
	counters, err := m.countersOf(ctx, added) // what they show already may be another VM's traffic
	if err != nil {
		return err
	}
	for element, r := range added {
		r.Bytes, page.Readings[element] = counters[element], r
		if m.unbooked[element] {
			m.ledger.row(rowOf(view, cards[element].vm, now)).Gap = "it ran while the node did not have the fleet's state"
		}
	}
	changed := page.Counting != counting
	for element, r := range page.Readings {
		key := rowOf(view, cards[element].vm, now)
		changed = changed || r.Row != key
		r.Row, r.Card = key, cards[element].Card
		if !page.Counting {
			m.ledger.row(key).Gap = "counting began at " + now.UTC().Format(time.RFC3339)
		}
	}
	page.Counting = counting
	if changed {
		m.save(now)
	}
	return nil
}

// countersOf returns the bytes that the kernel has counted, by element. They include the Ethernet headers, as the counters of guests do.
func (m *meter) countersOf(ctx context.Context, readings map[string]*reading) (map[string]map[class]uint64, error) {
	const ethernetHeader = 14
	all, keys := map[string]map[class]uint64{}, map[restrict.Key]bool{}
	for _, r := range readings {
		keys[r.Key] = true
	}
	for _, c := range classes() {
		for k := range keys {
			counters, err := m.tables.Counters(ctx, restrict.Set{Name: string(c)}.NameFor(k))
			if err != nil {
				return nil, err
			}
			for element, n := range counters {
				r := readings[element]
				if r == nil {
					continue
				}
				if k == restrict.ByInterface && !r.CountsHeader(c.direction()) {
					n.Bytes += n.Packets * ethernetHeader
				}
				if all[element] == nil {
					all[element] = map[class]uint64{}
				}
				all[element][c] = n.Bytes
			}
		}
	}
	return all, nil
}

// collect books the traffic since the last readings.
func (m *meter) collect(ctx context.Context, view *fsm.View) error {
	counters, err := m.countersOf(ctx, m.ledger.open.Readings)
	if err != nil {
		return err
	}
	m.read = m.node.Now()
	for element := range m.ledger.open.Readings {
		if len(counters[element]) != len(classes()) {
			return errors.New("the counters of " + element + " are gone")
		}
	}
	m.take(counters, view)
	return nil
}

// take books counters. It saves the ledger when a new row begins, or a crash would move that row's traffic into the one before.
func (m *meter) take(counters map[string]map[class]uint64, view *fsm.View) {
	newRow := m.ledger.take(counters, view, m.read)
	m.noteUnseen(view)
	loop.Wake(m.booked)
	if newRow {
		m.save(m.read)
	}
}

const uncountedDevices = "traffic through devices other than NICs, such as proxies, is not counted"

// noteUnseen notes a gap for each VM whose device has no counters. The reason may pass, or be known only to this node.
func (m *meter) noteUnseen(view *fsm.View) {
	p := m.tables.Plan()
	vms, _ := counted(p)
	for _, id := range vms {
		if g := p.Guests[id]; g.Unseen != "" && slices.ContainsFunc(g.NICs, fsm.NIC.OnDevice) {
			m.ledger.row(rowOf(view, id, m.read)).Gap = "it was not counted: " + g.Unseen
		} else if slices.ContainsFunc(g.Devices, func(d fsm.Device) bool { return !d.Idle }) {
			row := m.ledger.row(rowOf(view, id, m.read))
			if !strings.Contains(row.Gap, uncountedDevices) {
				row.Gap = strings.TrimPrefix(row.Gap+"; "+uncountedDevices, "; ")
			}
		}
	}
}

// save writes the ledger. If that fails, the sums are still in memory, and limits must work all the same.
func (m *meter) save(now time.Time) {
	m.saved = now
	if err := m.ledger.save(now); err != nil {
		m.node.Log.Warn("sums of public traffic would be lost in a restart of the node", "err", err)
	}
}

// Count books the traffic so far, if that is due.
func (m *meter) Count(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.node.Now().Sub(m.read).Abs() >= readEvery {
		m.count(ctx, saveEvery)
	}
}

// count books the traffic so far, and saves the ledger unless that was done within a time. The caller holds mu.
func (m *meter) count(ctx context.Context, within time.Duration) {
	if !m.following || len(m.ledger.open.Readings)+len(m.ledger.open.Unbooked) == 0 {
		return
	}
	if err := m.collect(ctx, m.node.View()); err != nil && ctx.Err() == nil {
		m.node.Log.Warn("can't read the counters of public traffic", "err", err)
	}
	idle := len(m.ledger.open.Readings)+len(m.ledger.open.Unbooked) == 0 // count would not get this far again
	if now := m.node.Now(); idle || now.Sub(m.saved).Abs() >= within {
		m.save(now)
	}
}

// flush books and saves the traffic so far.
func (m *meter) flush(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(ctx, 0)
}

// Run deletes old pages of nodes that can't do so themselves. When ctx ends it saves the sums, because the node may be restarted next.
func (m *meter) Run(ctx context.Context) error {
	const day = 24 * time.Hour
	err := reconcile.Loop{Node: &m.node, Delay: day, Every: day, Reconcile: m.expireOrphans}.Run(ctx)
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	m.flush(ending)
	return err
}

func (m *meter) expireOrphans(context.Context) (time.Duration, error) {
	orphans, err := m.store.Orphans()
	for _, dir := range orphans {
		err = errors.Join(err, forget(dir, m.node.Now()))
	}
	return reconcile.Idle, err
}
