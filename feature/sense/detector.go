package sense

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/loop"
)

// adoptEvery is the number of steps between two searches for open incidents of this node's VMs that it does not track yet.
const adoptEvery = 10

// detector judges the traffic of this node's VMs and tracks their incidents. Its methods are safe for concurrent use.
type detector struct {
	node  feature.Node
	rules []detect.Rule
	wake  chan struct{} // something is to be written
	looks chan<- look   // requests to look at packets
	moved chan struct{} // something is in left
	logs  *logReader    // nil: incidents get no lines of logs
	gates follow.Blocks // only for the loop readDiscarded

	mu         sync.Mutex
	last       time.Time // when look was called last
	steps      int
	passed     float64                  // steps since the first call of look
	thresholds map[string][]float64     // by VM, in the order of the rules, for VMs with thresholds of their own; under "" those of the fleet
	feed       follow.Feed              // tells when thresholds and profiles must be read again
	least      uint64                   // packets a second; with fewer, only thresholds for a whole minute can be reached
	habits     map[string]*detect.Habit // by VM
	left       map[string]*detect.Habit // of VMs that have moved to other nodes, until takeLeft
	open       map[[2]string]*open      // by VM and kind
	budget     budget
	// measurements are by VM and kind.
	measurements map[[2]string]*measurement
	// discarded has, for each VM that is attacked or has a gate, the packets to it that were discarded by blocks in the last second.
	discarded map[string]discarded
	// small has the floods of the last second that are below their thresholds.
	small []smallFlood
	peaks recentPeaks
	// bombed has the VMs whose small floods are part of an attack on their network.
	bombed map[string]bool
	// samples are by the id of an attack on a network.
	samples map[string]*sample
	// latest has the traffic of the last step, by VM.
	latest map[string]detect.Moment

	profiles  map[string]profile        // by VM; see readProfiles
	visitors  []string                  // the VMs that have a profile only because they had traffic here
	remotes   map[string][]netip.Prefix // see splitRemotes
	durations []time.Duration           // that policies require
}

// open is an incident that this node tracks.
type open struct {
	id      string
	record  Record
	written *Record   // as it is in the replicated state; nil if it is not there yet
	last    time.Time // when a rule applied last
	looked  bool      // its packets were looked at, or will be

	// tried is its value in the last step. passed is the part of an attack that got past the blocks then.
	tried, passed float64
	hindered      bool // in the last step, the VM had a block that can drop the incident's packets

	adopted time.Time     // when this node took it over from the state
	savedAt time.Time     // when this node wrote it last
	reached time.Duration // the longest of detector.durations that it has lasted
}

func newDetector(n feature.Node, looks chan<- look) *detector {
	return &detector{node: n, rules: detect.Rules(), wake: make(chan struct{}, 1), moved: make(chan struct{}, 1), looks: looks,
		habits: map[string]*detect.Habit{}, left: map[string]*detect.Habit{}, open: map[[2]string]*open{}, discarded: map[string]discarded{},
		budget: budget{left: maxWrites}, peaks: recentPeaks{}, measurements: map[[2]string]*measurement{}, samples: map[string]*sample{}}
}

// look judges the traffic of VMs on this node. stepped says that a step has ended since the last call. Then traffic has all VMs. Otherwise
// it needs only those with at least as many packets a second as the last call returned.
func (d *detector) look(now time.Time, stepped bool, traffic map[string]detect.Moment) (least uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	view := d.node.View()
	if d.thresholds == nil || stepped {
		view = d.readChanges(traffic)
	}
	if stepped {
		d.review(view, now)
	}
	d.discountClosedPorts(traffic)
	if stepped {
		d.measureExpected(view, now, traffic)
	}
	passed := 1.0
	if !d.last.IsZero() {
		passed = min(1, max(0, now.Sub(d.last).Seconds()/step.Seconds()))
	}
	d.last = now
	d.passed += passed
	adopt := sync.OnceFunc(func() { // once at most, because it reads all incidents
		d.adopt(view, now, func(i *incident.Incident) bool { _, here := traffic[i.VM]; return here })
	})
	var m detect.Moment // one variable for all VMs, because it is allocated on the heap
	for vm := range traffic {
		m = traffic[vm]
		h := d.habits[vm]
		if h == nil {
			h = &detect.Habit{}
			d.habits[vm] = h
		}
		h.Rest(min(1, d.passed-passed-h.At))
		h.At, h.Clock = d.passed, float64(now.UnixMilli())/1000-passed
		for _, f := range detect.Judge(d.rulesOf(vm), d.thresholdsOf(vm), h, &m, passed) {
			if !d.causedByBlocks(view, vm, f, &m) {
				d.track(now, view, vm, f, &m, adopt)
			}
		}
	}
	if !stepped {
		return d.least
	}
	d.latest = traffic
	d.trackGated(now, view, traffic, adopt)
	d.noteSmall(view, traffic)
	d.bombed = bombedBy(view, d.small)
	d.learnLoads(traffic)
	for vm := range d.habits {
		if _, counted := traffic[vm]; counted {
			continue
		}
		known, ok := view.VM(vm)
		if ok && known.Node == d.node.ID {
			continue // the VM was stopped, and its habit still counts when it runs again
		}
		if ok {
			d.left[vm] = d.habits[vm]
			loop.Wake(d.moved)
		}
		delete(d.habits, vm)
	}
	for key, o := range d.open {
		m, here := traffic[key[0]]
		if !here { // its new node tracks the incident
			delete(d.open, key)
			continue
		}
		d.follow(view, now, o, &m)
		d.sustain(now, o, &m)
	}
	if d.steps++; d.steps%adoptEvery == 0 {
		adopt()
		freezeHabits(view, d.habits)
	}
	d.wakeIfDue()
	return d.least
}

func (d *detector) thresholdsOf(vm string) []float64 {
	if own, found := d.thresholds[vm]; found {
		return own
	}
	return d.thresholds[""]
}

// readThresholds sets the profiles and thresholds of the fleet and of some VMs. The caller holds mu.
func (d *detector) readThresholds(view *fsm.View, vms map[string]*fsm.VM) {
	sets := thresholdSetsOf(view)
	d.readProfiles(view, sets, vms)
	d.durations = minDurations(view)
	d.thresholds[""] = sets.fleet.byRule(d.rules)
	if len(sets.accounts)+len(sets.prefixes)+len(sets.vms) > 0 {
		for _, vm := range vms {
			if all, own := sets.of(vm); own {
				d.thresholds[vm.ID] = all.byRule(d.rules)
			}
		}
	}
	least := math.Inf(1)
	for _, thresholds := range d.thresholds {
		for i, r := range d.rules {
			if thresholds[i] == 0 || r.Minute {
				continue
			}
			if r.Mbit { // as a number of packets of the greatest usual length
				least = min(least, thresholds[i]*1e6/8/1514)
				continue
			}
			least = min(least, thresholds[i])
			if r.Sudden > 0 {
				least = min(least, r.Sudden)
			}
		}
	}
	d.least = uint64(min(least, math.MaxUint32))
}

// track begins an incident or continues it. adopt takes over the incidents of VMs that have come from other nodes.
func (d *detector) track(now time.Time, view *fsm.View, vm string, f detect.Finding, m *detect.Moment, adopt func()) {
	r := &d.rulesOf(vm)[f.Rule]
	key := [2]string{vm, r.ID}
	if r.Expects(f.Value) {
		return
	}
	if d.open[key] == nil { // it may have begun on another node, or staff have just marked it as expected
		measuring := d.measurements[key]
		adopt()
		if d.measurements[key] != measuring {
			return // the next look judges by the new rules
		}
	}
	o := d.open[key]
	if o != nil && o.onlyRetries(view, f, m) {
		return
	}
	if o == nil {
		o = d.rename(now, vm, f)
	}
	if o == nil {
		o = &open{id: incident.ID(now, vm, r.ID)}
		o.record.Incident = incident.Incident{VM: vm, Kind: r.ID, Began: now.UTC(), Ceiling: f.Limit, Sustained: 1}
		if known, ok := view.VM(vm); ok {
			// Attempts that get nowhere are not abuse: a mail server whose ports are blocked tries again and again. But an incident that has already
			// begun goes on as long as the VM tries.
			certain := view.ApplyingTo(known.WithoutReported())
			if r.FromVM && (getsOut(onAllAddresses(view, known), r.ID, m, f.Value) < min(f.Value, f.Limit) || misleads(certain, r.ID)) {
				return
			}
			if d.profiles[vm].passesClosedPorts(r.ID, m, f.Value) < min(f.Value, f.Limit) {
				return
			}
			o.record.SetVM(known)
		}
		d.open[key] = o
		d.node.Log.Warn("a VM is part of an incident", "vm", vm, "kind", r.ID, "value", fmt.Sprintf("%.0f %s", f.Value, r.Unit), "ceiling",
			f.Limit)
	}
	o.last, o.record.Ended, o.record.Node, o.record.Peak = now, nil, d.node.ID, max(o.record.Peak, f.Value)
	o.record.BelowThreshold, o.record.EndReason = false, ""
	d.lookAt(o, r, m)
	if o.written == nil {
		d.wakeIfDue()
	}
}

// lookAt requests a capture of an incident's packets. Each node tries once, unless another has captured some already: an earlier node may
// have lost the VM to a migration before it saw any.
func (d *detector) lookAt(o *open, r *detect.Rule, m *detect.Moment) {
	if o.looked || o.record.Seen != nil && o.record.Seen.Summary != nil {
		return
	}
	o.looked = true
	rate := total(&m.Second.In).packets
	if r.FromVM {
		rate = total(&m.Second.Out).packets
	}
	select {
	case d.looks <- look{id: o.id, kind: r.ID, at: m.At, out: r.FromVM, rate: rate, threshold: o.record.Ceiling,
		expected: r.ExpectedRemotes(m)}:
	default:
		o.record.Seen = &Seen{At: d.last.UTC(), Node: d.node.ID, Problem: "the node looked at the packets of other incidents"}
	}
}

// shown adds the result of a look at the packets to their incident.
func (d *detector) shown(of look, seen *Seen) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, o := range d.open {
		if o.id == of.id && o.record.Kind == of.kind {
			o.record.Seen = seen
		}
	}
	if s := d.samples[of.id]; s != nil {
		s.seen = seen
	}
	d.wakeIfDue()
}

// follow adds the values of the last second to an incident, and ends the incident after a quiet time.
func (d *detector) follow(view *fsm.View, now time.Time, o *open, m *detect.Moment) {
	var blocks []*fsm.Block
	if vm, known := view.VM(o.record.VM); known {
		blocks = onAllAddresses(view, vm)
		holding := view.ApplyingTo(vm)
		o.record.note(holding)
		o.hindered = slices.ContainsFunc(holding, func(b *fsm.Block) bool { return hinders(b, o.record.Kind) })
	}
	r := d.ruleOf(&o.record)
	if r != nil && o.record.Ended == nil {
		tried, passed, hidden := d.measure(o, r, m, blocks)
		o.tried = tried
		own := min(tried, d.ownAtMost(o, r, m, passed))
		if hidden && tried >= o.goesOnAt() {
			o.last, o.record.Peak = now, max(o.record.Peak, own)
		}
		if o.record.Course == nil {
			o.record.Course = &Course{}
		}
		o.record.Course.add(now.Sub(o.record.Began), own, passed)
	}
	if now.Sub(o.last) >= quiet {
		o.record.End(o.last, d.whyQuiet(&o.record, r, m))
	}
}

// measure returns the value of an incident in the last second, and the part of it that got past the blocks. hidden says that the value
// includes traffic which detect.Judge does not count.
func (d *detector) measure(o *open, r *detect.Rule, m *detect.Moment, blocks []*fsm.Block) (tried, passed float64, hidden bool) {
	counted := r.Value(m)
	if r.FromVM {
		tried = r.Value(o.traffic(m))
		return tried, getsOut(blocks, r.ID, m, tried), tried > counted
	}
	s, some := d.discarded[o.record.VM]
	if !some {
		o.passed = counted
		return counted, counted, false
	}
	passed = s.passed(r, m)
	dropped := s.of(o, r, m, d.usualLoad(o.record.VM))
	tried = passed + dropped
	if passed > 2*o.passed { // a block may just have ended; its drops are read later, so the sum would count the same flood twice
		tried = max(passed, dropped)
	}
	o.passed = passed
	return tried, passed, tried > passed
}

// whyQuiet says why an incident's rule no longer applies. r is nil for a kind that this build does not know.
func (d *detector) whyQuiet(record *Record, r *detect.Rule, m *detect.Moment) incident.EndReason {
	switch {
	case r == nil:
	case len(r.Expected) > 0 && r.Measure(m.WithAttempts()) >= record.Ceiling:
		return incident.EndExpected
	case r.ID == "mail" && slices.Contains(d.profiles[record.VM].closed, smtpPort) && float64(m.Tried.SMTP) >= record.Ceiling:
		return incident.EndPortClosed
	}
	return incident.EndQuiet
}

// rename changes the kind of an incident that began less than two seconds ago to the more specific kind in f, and returns the incident; nil
// if there is none to rename. While a flood grows, it can reach the threshold of a general kind, such as "scan", before the threshold of
// its own kind.
func (d *detector) rename(now time.Time, vm string, f detect.Finding) *open {
	specific := &d.rules[f.Rule]
	for i := f.Rule + 1; i < len(d.rules); i++ {
		general := &d.rules[i]
		key := [2]string{vm, general.ID}
		o := d.open[key]
		if o == nil || general.FromVM != specific.FromVM || general.Minute || now.Sub(o.record.Began) > 2*step {
			continue
		}
		delete(d.open, key)
		d.open[[2]string{vm, specific.ID}] = o
		o.record.Kind, o.record.Ceiling, o.record.Peak = specific.ID, f.Limit, f.Value
		o.looked, o.record.Seen = false, nil // the node has looked for packets of the general kind
		return o
	}
	return nil
}

// adopt starts to track open incidents of the replicated state whose VM has come from another node, or that began before this agent
// restarted. It also starts the measurements of expected traffic.
func (d *detector) adopt(view *fsm.View, now time.Time, mine func(*incident.Incident) bool) {
	for o := range incident.Detected(view) {
		i, ok := kindRecord.Decode(o)
		if !ok || !mine(&i.Incident) {
			continue
		}
		if i.Ended != nil {
			d.adoptMeasurement(view, o.ID, &i.Incident)
			continue
		}
		if key := [2]string{i.VM, i.Kind}; d.open[key] == nil {
			written := i
			i.Node = d.node.ID
			d.open[key] = &open{id: o.ID, record: i, written: &written, last: now, adopted: now}
		}
	}
}

// due reports whether the incident has to be written into the replicated state again. A new peak counts only if it is at least twice the
// written one: otherwise a growing attack would add a log entry in each step. Smaller rises wait for peakIsStale.
func (o *open) due() bool {
	now, before := &o.record, o.written
	return before == nil || now.Kind != before.Kind || (now.Ended == nil) != (before.Ended == nil) || now.Node != before.Node ||
		now.Peak >= 2*before.Peak || now.Seen != before.Seen || len(now.Blocks) != len(before.Blocks) ||
		now.Ceiling != before.Ceiling || o.reached > time.Duration(before.Sustained)*time.Second
}

// peakIsStale reports whether the replicated state, which all lists show, has had a lower peak than this node for too long.
func (o *open) peakIsStale(now time.Time) bool {
	return o.record.Peak > o.written.Peak && now.Sub(o.savedAt) >= peakInterval
}
