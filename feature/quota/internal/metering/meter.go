// Package metering counts and limits public traffic in the kernel, and books the counters in the node's ledger.
package metering

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/quota/internal/ledger"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// ReadEvery is the time between two readings of the kernel's counters.
const ReadEvery = 5 * time.Second

// Meter books the counters of public traffic in the ledger.
type Meter struct {
	node    feature.Node
	Tables  *restrict.Enforcer[ruleTerms]
	Reader  *ledger.Reader
	booked  chan struct{} // wakes ReportGrowth
	Attacks ledger.AttackLog
	shapers func() (map[string]ledger.Shaper, error)

	mu          sync.Mutex      // guards all that follows
	ledger      *ledger.Ledger  // nil until it is read
	following   bool            // the readings are those of the NICs that the kernel counts now
	unbooked    map[string]bool // the NICs that the kernel has counted since following became false
	uncounted   uncountedLinks
	read, saved time.Time
	damageSeen  time.Time // see ledger.Resume
	backlog     *backlog  // nil unless a round has run before the clock was confirmed
}

// New returns a node's meter. It opens the ledger when that is first needed.
func New(n feature.Node) *Meter {
	m := &Meter{node: withConfirmedClock(n), unbooked: map[string]bool{}, booked: make(chan struct{}, 1), shapers: readShapers}
	m.Reader = ledger.NewReader(m.node, n.Store(filestore.Spec{Name: "public-traffic", Flush: m.flush}), m.WithLedger)
	m.uncounted = uncountedLinks{monitor: n.Links, bytesOf: linkBytes}
	m.Tables = m.newRestriction()
	return m
}

// load reads the ledger, unless that is done. The caller holds mu.
func (m *Meter) load() error {
	if m.ledger != nil {
		return nil
	}
	own, err := m.Reader.Store.Own()
	damageSeen := &m.damageSeen
	if !m.clockConfirmed() {
		damageSeen = new(time.Time) // the wait for a replica does not run out, because the next page would need a date
	}
	if err == nil {
		m.ledger, err = ledger.Resume(own, m.node.Now(), damageSeen)
	}
	if err == nil {
		m.ledger.Attacks = &m.Attacks
	}
	return err
}

// WithLedger calls a function that has exclusive access to this node's ledger.
func (m *Meter) WithLedger(use func(*ledger.Ledger)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.load(); err != nil {
		return err
	}
	use(m.ledger)
	return nil
}

// countedNIC is a NIC whose traffic is counted.
type countedNIC struct {
	restrict.NICMatch
	vm string
}

// around books what was counted so far, changes the tables, and begins readings for new NICs. Without a current state or a confirmed
// clock it books nothing, and the kernel counts on. Limits are written whatever happens to the ledger.
func (m *Meter) around(ctx context.Context, p *plan, write func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	vms, _ := counted(p)
	nics := map[string]countedNIC{} // by element
	for _, vm := range vms {
		for _, c := range p.MatchesOf(vm) {
			if _, taken := nics[c.Element]; !taken {
				nics[c.Element] = countedNIC{c, vm}
			}
		}
	}
	var err error
	if m.clockConfirmed() {
		err = m.bookAround(ctx, p, nics, write)
	} else {
		err = errors.Join(m.noteBacklog(ctx, p, nics), write())
	}
	if m.following {
		clear(m.unbooked)
		return nil
	}
	for element := range nics {
		m.unbooked[element] = true
	}
	return err
}

// bookAround is the part of around that needs a confirmed clock.
func (m *Meter) bookAround(ctx context.Context, p *plan, nics map[string]countedNIC, write func() error) error {
	before, err := m.endReadings(ctx, p, nics)
	err = errors.Join(err, write())
	if err == nil && p.View != nil {
		err = m.beginReadings(ctx, p, nics, before)
	}
	m.following = err == nil && p.View != nil
	if before != nil { // endReadings has used the backlog
		m.backlog = nil
	}
	return err
}

// allCounters loads the ledger, and returns the counters of its readings and of the NICs that have none.
func (m *Meter) allCounters(ctx context.Context, nics map[string]countedNIC) (map[string]map[ledger.Class]uint64, error) {
	if err := m.load(); err != nil {
		return nil, err
	}
	all := m.newReadings(nics)
	maps.Copy(all, m.ledger.Open.Readings)
	return m.countersOf(ctx, all)
}

// endReadings books the traffic so far if there is a view, and deletes the readings of NICs that are no longer counted for their VMs.
// It returns the counters, also those of NICs without a reading.
func (m *Meter) endReadings(ctx context.Context, p *plan, nics map[string]countedNIC) (map[string]map[ledger.Class]uint64, error) {
	present, err := m.allCounters(ctx, nics)
	if err != nil {
		return nil, err
	}
	if m.uncounted.byName == nil {
		m.uncounted.resume(&m.ledger.Open, m.node.Now())
	}
	m.uncounted.follow(p.Links)
	view, before := p.View, maps.Clone(m.ledger.Open.Readings)
	counters := m.backlog.lastCounters(present)
	survived := slices.ContainsFunc(slices.Collect(maps.Keys(before)), func(element string) bool { return counters[element] != nil })
	if !m.ledger.Changed && !survived && m.ledger.Open.UniqueNames {
		// The page may be from a backup. Without the kernel's counters it can't catch up with its copies, so it must not replace them.
		m.ledger.OpenNext(m.node.Now())
	}
	m.ledger.Changed = true
	readings, now := m.ledger.Open.Readings, m.node.Now()
	for element, r := range readings {
		switch nic, stays := nics[element]; {
		case !complete(counters[element]), view == nil && (!stays || m.backlog.hasEnded(element)):
			m.ledger.MarkGap(r.Row, r.At, now, "the counters were lost after "+r.At.UTC().Format(time.RFC3339)+", as in a restart of the node")
			delete(readings, element)
		case stays && nic.vm != r.Row.VM && !m.following: // the traffic can't be split between the two VMs
			m.ledger.MarkGap(r.Row, r.At, now, "another VM got its interface while the agent did not run")
			delete(readings, element)
		}
	}
	if view != nil {
		m.take(counters, view)
		for element, r := range readings {
			if m.backlog.hasEnded(element) {
				delete(readings, element)
			} else if !keepsCounters(r, nics[element]) {
				delete(readings, element)
				delete(m.unbooked, element) // its traffic so far has just been booked
			}
		}
	}
	for element, r := range before {
		if next := nics[element].vm; readings[element] == nil && (next == "" || next == r.Row.VM) {
			m.uncounted.restart(r.NICMatch, now)
		}
	}
	if len(readings) != len(before) { // their counters are about to go
		m.save(m.node.Now())
	}
	return present, nil
}

// keepsCounters reports whether the counters of a reading go on for a NIC of the next plan, which is zero if the NIC has left. The name of
// the network can't decide that alone, because an agent's first report of its VMs may name no networks.
func keepsCounters(r *ledger.Reading, next countedNIC) bool {
	if next.vm == "" {
		return false
	}
	return r.Network == "" || r.Network == cmp.Or(next.Network, fsm.NetworkBridge)
}

// newReadings returns empty readings for the NICs that have none.
func (m *Meter) newReadings(nics map[string]countedNIC) map[string]*ledger.Reading {
	added := map[string]*ledger.Reading{}
	for element, c := range nics {
		if m.ledger.Open.Readings[element] == nil {
			added[element] = &ledger.Reading{NICMatch: c.NICMatch, At: m.node.Now(), Bytes: map[ledger.Class]uint64{}}
		}
	}
	return added
}

// beginReadings gives each NIC a reading, with the row in which its traffic is booked from now on. before has the counters from before the
// tables were changed: that may be another VM's traffic, while all that was counted since is the NIC's own.
func (m *Meter) beginReadings(ctx context.Context, p *plan, nics map[string]countedNIC, before map[string]map[ledger.Class]uint64) error {
	page, added := &m.ledger.Open, m.newReadings(nics)
	missed := map[string]uint64{} // read before the counters, so that later packets do not seem to be missed
	for element, c := range nics {
		if r := page.Readings[element]; page.Counting && (r == nil || r.Device != c.Device) { // a new device has only now got its chains
			missed[element] = m.uncounted.bytes(c.NICMatch)
		}
	}
	counters, err := m.countersOf(ctx, added)
	if err != nil {
		return err
	}
	var shapers map[string]ledger.Shaper
	if len(added) > 0 {
		shapers, _ = m.shapers() // the next reading logs the error
	}
	for element, r := range added {
		r.Shaper = shapers[element]
		if age, own := m.backlog.countedFor(p.View, nics[element]); own {
			r.At, r.Shaper = r.At.Add(-age), ledger.Shaper{} // the statistics of that time are not known
			delete(before, element)
			delete(m.unbooked, element)
		}
		for c, bytes := range counters[element] {
			r.Bytes[c] = min(bytes, before[element][c])
			missed[element] -= min(missed[element], bytes-r.Bytes[c])
		}
		page.Readings[element] = r
	}
	_, counting := counted(p)
	now, changed := m.node.Now(), page.Counting != counting
	for element, r := range page.Readings {
		key := r.Row // endReadings has just brought it up to date
		if added[element] != nil || key.VM != nics[element].vm {
			key = state.RowOf(p.View, nics[element].vm, now)
		}
		changed = changed || r.Row != key || r.Device != nics[element].Device
		r.Row, r.NICMatch = key, nics[element].NICMatch
		switch isNew := added[element] != nil; {
		case !page.Counting:
			m.ledger.MarkGap(key, key.Start(), now, "counting began at "+now.UTC().Format(time.RFC3339))
		case isNew && m.unbooked[element]:
			m.ledger.MarkGap(key, m.uncounted.since(r.NICMatch), now, "it ran while the node did not have the fleet's state")
		case isNew && r.Key != restrict.ByInterface: // the statistics of a shared interface say nothing about one VM
			m.ledger.MarkGap(key, m.uncounted.since(r.NICMatch), now, "it may have had traffic before its node began to count it")
		case missed[element] > startupBytes:
			why := "up to " + text.Size(missed[element], text.Decimal) + " passed before it was counted"
			m.ledger.MarkGap(key, m.uncounted.since(r.NICMatch), now, why)
		}
	}
	page.Counting = counting
	if changed {
		m.save(now)
	}
	return nil
}

// countersOf returns the bytes that the kernel has counted, by element. They include the Ethernet headers, as the counters of guests do.
func (m *Meter) countersOf(ctx context.Context, readings map[string]*ledger.Reading) (map[string]map[ledger.Class]uint64, error) {
	const ethernetHeader = 14
	all, keys := map[string]map[ledger.Class]uint64{}, map[restrict.Key]bool{}
	for _, r := range readings {
		keys[r.Key] = true
	}
	for _, c := range ledger.Classes() {
		for k := range keys {
			counters, err := m.Tables.Counters(ctx, restrict.Set{Name: string(c)}.NameFor(k))
			if err != nil {
				return nil, err
			}
			for element, n := range counters {
				r := readings[element]
				if r == nil {
					continue
				}
				if k == restrict.ByInterface && !r.CountsHeader(c.Direction()) {
					n.Bytes += n.Packets * ethernetHeader
				}
				if all[element] == nil {
					all[element] = map[ledger.Class]uint64{}
				}
				all[element][c] = n.Bytes
			}
		}
	}
	return all, nil
}

// collect books the traffic since the last readings.
func (m *Meter) collect(ctx context.Context, view *fsm.View) error {
	counters, err := m.countersOf(ctx, m.ledger.Open.Readings)
	if err != nil {
		return err
	}
	for element := range m.ledger.Open.Readings {
		if !complete(counters[element]) {
			m.read = m.node.Now()
			return errors.New("the counters of " + element + " are gone")
		}
	}
	m.take(counters, view)
	return nil
}

// take books counters. It saves the ledger when a new row begins, or a crash would move that row's traffic into the one before.
func (m *Meter) take(counters map[string]map[ledger.Class]uint64, view *fsm.View) {
	m.noteUnseen(view)
	m.skipDropped(counters)
	newRow := m.ledger.Take(counters, view, m.read)
	loop.Wake(m.booked)
	if newRow {
		m.save(m.read)
	}
}

const (
	uncountedDevices = "traffic through devices other than NICs, such as proxies, is not counted"
	uncountedFlows   = "a flowtable of another program on its node let established connections bypass the counters"
)

// noteUnseen advances the time of the last reading, and marks the time since as a gap for each VM with uncounted traffic. The
// reason may pass, or be known only to this node. It reports whether there is such a VM.
func (m *Meter) noteUnseen(view *fsm.View) (found bool) {
	p, now := m.Tables.Plan(), m.node.Now()
	from := cmp.Or(m.read, now)
	m.read = now
	vms, _ := counted(p)
	passive, dormant := view.Passive(m.node.ID)
	flowtables := feature.Find[feature.Flowtables](m.node.Extras)
	bypassed := flowtables.Bypassing != nil && flowtables.Bypassing()
	for _, id := range vms {
		var why string
		switch g := p.Guests[id]; {
		case dormant && g.Here:
			why = "it was not counted: " + passive.Why()
		case g.Unseen != "" && slices.ContainsFunc(g.NICs, func(n fsm.NIC) bool { return n.OnDevice() || !n.Enforceable() }):
			why = "it was not counted: " + g.Unseen
		case m.node.Scope.Off() != "" && g.Here:
			why = "the feature quota was off on its node"
		case bypassed && g.Here:
			why = uncountedFlows
		case slices.ContainsFunc(g.Devices, func(d fsm.Device) bool { return !d.Idle }):
			why = uncountedDevices
		default:
			continue
		}
		m.ledger.MarkGap(state.RowOf(view, id, now), from, now, why)
		found = true
	}
	return found
}

// save writes the ledger. If that fails, the sums are still in memory, and limits must work all the same.
func (m *Meter) save(now time.Time) {
	m.saved = now
	if err := m.ledger.Save(now); err != nil {
		m.node.Log.Warn("public traffic totals would be lost in a restart of the node", "err", err)
	}
}

// Count books the traffic so far, if that is due.
func (m *Meter) Count(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.backlog != nil && m.clockConfirmed() {
		m.Tables.Refresh()
	}
	m.uncounted.tick(m.node.Now())
	if m.node.Now().Sub(m.read).Abs() >= ReadEvery {
		m.count(ctx, ledger.SaveEvery)
	}
}

// count books the traffic so far, and saves the ledger unless that was done within a time. The caller holds mu.
func (m *Meter) count(ctx context.Context, within time.Duration) {
	if !m.following {
		return
	}
	if page := &m.ledger.Open; len(page.Readings)+len(page.Unbooked) == 0 {
		due := m.noteUnseen(m.node.View()) && m.read.Sub(m.saved).Abs() >= within
		if due || page.Counting && ledger.DayOf(m.read) != ledger.DayOf(m.saved) { // the daily page shows until when the agent ran
			m.save(m.read)
		}
		return
	}
	if err := m.collect(ctx, m.node.View()); err != nil && ctx.Err() == nil {
		m.node.Log.Warn("can't read the counters of public traffic", "err", err)
	}
	idle := len(m.ledger.Open.Readings)+len(m.ledger.Open.Unbooked) == 0 // count would not get this far again
	if now := m.node.Now(); idle || now.Sub(m.saved).Abs() >= within {
		m.save(now)
	}
}

// flush books and saves the traffic so far.
func (m *Meter) flush(ctx context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count(ctx, 0)
}

// Run deletes old pages of nodes that can't do so themselves. When ctx ends it saves the sums, because the node may be restarted next.
func (m *Meter) Run(ctx context.Context) error {
	const day = 24 * time.Hour
	err := reconcile.Loop{Node: &m.node, Delay: day, Every: day, Reconcile: m.expireOrphans}.Run(ctx)
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	m.flush(ending)
	m.bookAttacks()
	return err
}

// bookAttacks books the waiting traffic early after an attack, because the next agent will not know of it.
func (m *Meter) bookAttacks() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.following && m.Attacks.Recent() {
		m.ledger.BookDue(func(*ledger.Unbooked) bool { return true })
		m.save(m.node.Now())
	}
}

func (m *Meter) expireOrphans(context.Context) (time.Duration, error) {
	if !m.clockConfirmed() {
		return reconcile.Idle, nil
	}
	orphans, err := m.Reader.Store.Orphans()
	for _, dir := range orphans {
		err = errors.Join(err, ledger.Forget(dir, m.node.Now()))
	}
	return reconcile.Idle, err
}
