package notify

import (
	"context"
	"errors"
	"hash/fnv"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	decideEvery = 500 * time.Millisecond
	// The decider waits until quiet has passed since the last event, or patience since the first one. So a burst of events becomes one
	// message.
	quiet    = 900 * time.Millisecond
	patience = 2500 * time.Millisecond
	// saveEvery is how often the progress is written while no rule matches the new events. Otherwise the next leader would read all of them
	// again.
	saveEvery    = 10 * time.Minute
	progressID   = "fleet"
	maxAnnounced = 1200
)

// progress says how far the decider has come. It is written together with the messages, and only if no other node has written it meanwhile.
// So each event is decided once.
type progress struct {
	Index     uint64    `json:"index"`          // log index up to which events were decided
	Reported  time.Time `json:"reported"`       // when the last message about the state of the fleet was due
	Announced []uint32  `json:"told,omitempty"` // hashes of the open incidents and the decisions that were in a message, the oldest first

	Reminded time.Time `json:"reminded,omitzero"` // up to when reminders of exemptions were decided
}

// decider decides who is told of which events. It runs on the leader.
type decider struct {
	finder

	node  feature.Node
	nodes *watch
	wake  chan<- struct{} // wakes the sender

	ledSince     time.Time // when this node became the leader
	feed         *fsm.Watcher
	revision     uint64 // revision of the progress object from whose index feed begins
	index        uint64 // log index up to which events were read
	rules        []Rule
	rulesVersion version
	round        int             // watch.round when the last decision was made: which answers of the nodes it used
	lookedAt     time.Time       // minute of the last look for due reports
	undecided    []*Occurrence   // events that a rule matches, in order
	known        map[string]bool // keys of undecided
	firstAt      time.Time       // when the first undecided event came
	lastAt       time.Time       // when the last undecided event came
	savedAt      time.Time       // when the progress was written
	behind       bool            // events came after savedAt

	exemptions exemptionFeed

	older atomic.Value // the result of olderRules

	mu      sync.Mutex
	problem string
}

// Problem says why no messages can be written, or "".
func (d *decider) Problem() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.problem
}

// Run decides until ctx ends.
func (d *decider) Run(ctx context.Context) error {
	defer d.older.Store("")
	d.revision, d.round, d.ledSince = 0, 0, d.node.Now()
	defer d.setProblem("")
	defer func() { d.exemptions = exemptionFeed{} }() // frees its view
	inUse := reconcile.HasObjects(kindRule.Name(), kindProgress.Name())
	return reconcile.Loop{Node: &d.node, Every: decideEvery, While: inUse, OwnProblem: true, Reconcile: d.reconcile}.Run(ctx)
}

func (d *decider) reconcile(ctx context.Context) (time.Duration, error) {
	err := d.step(ctx, d.node.Now())
	text := ""
	if err != nil && ctx.Err() == nil {
		d.revision = 0 // read the progress again: the write may have been committed
		text = "notifications can't be written into the replicated state: " + err.Error()
	}
	d.setProblem(text)
	return reconcile.Idle, err
}

func (d *decider) setProblem(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.problem = text
}

// step reads the new events, and writes the messages that are due.
func (d *decider) step(ctx context.Context, now time.Time) error {
	view := d.node.View()
	o, begun := kindProgress.Object(view, progressID)
	if !begun || versionOf(view, kindRule.Name()).count == 0 {
		return d.syncProgress(ctx, view, o, now)
	}
	previous, _ := kindProgress.Decode(o)
	var silences []*Occurrence
	if d.revision != o.Revision { // this node has become the leader, or the outcome of its last write is not known
		d.revision, d.index, d.feed = o.Revision, previous.Index, d.node.Watch(previous.Index)
		d.rulesVersion, d.lookedAt, d.undecided, d.known, d.behind, d.savedAt = version{}, time.Time{}, nil, map[string]bool{}, false, now
		d.exemptions = exemptionFeed{reminded: previous.Reminded}
		silences = d.silences(o.Revision, now)
	}
	view, found := d.collect(ctx, view, now)
	found = slices.Concat(silences, found, d.exemptionOccurrences(view, d.exemptions.reminders(view, now), nil, now))
	rules := versionOf(view, kindRule.Name()) // read after collect, so that it includes rules that changed with these events
	save := d.rulesVersion != rules || d.exemptions.changed || d.behind && now.Sub(d.savedAt) > saveEvery
	if d.rulesVersion != rules {
		d.rules = nil
		for _, r := range storedRules(view) {
			d.rules = append(d.rules, r)
		}
		d.older.Store(olderRules(view))
	}
	d.keep(view, found, &previous, now)

	due := len(d.undecided) > 0 && (now.Sub(d.lastAt) >= quiet || now.Sub(d.firstAt) >= patience)
	nodes, round := d.nodes.Latest()
	var problems []*Occurrence
	if round != d.round {
		problems = nodes.problems(view, now, d.ledSince)
	}
	var reports []*notice
	if m := now.Truncate(time.Minute); !m.Equal(d.lookedAt) && nodes != nil {
		reports, d.lookedAt = nodes.reports(view, previous.Reported, now), m
	}
	if !due && !save && len(problems)+len(reports) == 0 {
		d.round = round
		return nil
	}
	for _, e := range d.undecided {
		e.setAnswer(view)
	}
	notices, announced := d.address(view, d.rules, append(slices.Clone(d.undecided), problems...), now)
	notices = append(notices, reports...)
	ops := nodes.remember(view, problems, announced)
	if !due && !save && len(notices)+len(ops) == 0 { // no rule selects these problems now
		d.round = round
		return nil
	}
	next := progress{Index: d.index, Reported: previous.Reported, Announced: remember(view, previous.Announced, d.undecided, announced)}
	next.Reminded = d.exemptions.reminded
	if len(reports) > 0 {
		next.Reported = now.UTC()
	}
	bundles := newBundler(view, now)
	for _, n := range notices {
		ops = append(ops, bundles.messages(n)...)
	}
	ops = append([]fsm.Op{kindProgress.Put(progressID, next, o)}, ops...)
	res, err := d.node.Commit(ctx, "node:"+d.node.ID, ops...)
	if err != nil {
		return err
	}
	d.revision, d.rulesVersion, d.round, d.savedAt = res.Items[0].Object.Revision, rules, round, now
	d.undecided, d.behind, d.exemptions.changed = nil, false, false
	clear(d.known)
	if len(notices) > 0 {
		loop.Wake(d.wake)
	}
	return nil
}

// syncProgress creates the progress object when the first rule exists, so that events count from then on. It deletes the object when there
// are no more rules.
func (d *decider) syncProgress(ctx context.Context, view *fsm.View, progressed *fsm.Object, now time.Time) (err error) {
	oldest := uint64(0)
	for o := range kindRule.Objects(view) {
		if oldest == 0 || o.Revision < oldest {
			oldest = o.Revision
		}
	}
	switch {
	case oldest > 0:
		_, err = d.node.Commit(ctx, "node:"+d.node.ID,
			kindProgress.Put(progressID, progress{Index: oldest, Reported: now.UTC()}, nil))
	case progressed != nil:
		_, err = d.node.Commit(ctx, "node:"+d.node.ID, kindProgress.Delete(progressID, progressed.Revision))
	}
	return err
}

// collect returns the events since the last call, and the state after them.
func (d *decider) collect(ctx context.Context, view *fsm.View, now time.Time) (*fsm.View, []*Occurrence) {
	var found []*Occurrence
	done, cancel := context.WithCancel(ctx)
	cancel() // Next returns what there is and does not wait
	for {
		next, feed, err := d.feed.Next(done)
		if next == nil {
			return view, found
		}
		view = next
		var events []*Occurrence
		if errors.Is(err, fsm.ErrCompacted) {
			events, feed = d.changedSince(view, d.index), d.exemptions.missedEvents(view)
		} else {
			events = d.changes(view, feed)
		}
		found = slices.Concat(found, events, d.exemptionOccurrences(view, d.exemptions.changes(view, feed), events, now))
		d.index = view.Index()
	}
}

// keep adds events to undecided if a rule matches them and nobody was told of them yet.
func (d *decider) keep(view *fsm.View, found []*Occurrence, previous *progress, now time.Time) {
	if len(found) == 0 {
		return
	}
	d.behind = true
	rules := confineRules(view, d.rules)
	for _, e := range found {
		if d.known[e.key] || e.Type == incidentBegun && slices.Contains(previous.Announced, e.announcement()) {
			continue // an incident is written again while it grows, but nobody is told twice
		}
		if e.isResponse() && slices.Contains(previous.Announced, hash(e.key)) {
			continue
		}
		if !slices.ContainsFunc(rules, func(r Rule) bool { return r.matches(e) }) {
			continue
		}
		if len(d.undecided) == 0 {
			d.firstAt = now
		}
		d.undecided, d.lastAt, d.known[e.key] = append(d.undecided, e), now, true
	}
}

// hash shortens the id of an incident or the key of a decision, because the stored progress has a size limit and can contain many of them.
func hash(id string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(id)) // never fails
	return h.Sum32()
}

// remember returns the hashes of the open incidents and the decisions that somebody was told of. An incident is written again while it
// grows, and nobody must be told twice.
func remember(view *fsm.View, before []uint32, events []*Occurrence, announced map[*Occurrence]bool) []uint32 {
	hashes := slices.Clone(before)
	for _, e := range events {
		switch {
		case e.Type == incidentBegun && announced[e]:
			hashes = append(hashes, e.announcement())
		case e.isResponse() && announced[e]:
			hashes = append(hashes, hash(e.key))
		case e.Type == incidentOver:
			hashes = slices.DeleteFunc(hashes, func(h uint32) bool { return h == hash(e.Incident) || h == hash(e.Incident+unfounded) })
		}
	}
	if len(hashes) > maxAnnounced { // the hash of an incident stays if no rule matches its end
		open := openHashes(view)
		hashes = slices.DeleteFunc(hashes, func(h uint32) bool { return !open[h] })
	}
	if len(hashes) > maxAnnounced { // notes about quotas are forgotten first
		rank := map[uint32]int{}
		for o := range shared.Incidents.Objects(view) {
			if incident.IsNote(o) {
				rank[hash(o.ID)] = -1
			}
		}
		slices.SortStableFunc(hashes, func(a, b uint32) int { return rank[a] - rank[b] })
	}
	return hashes[max(0, len(hashes)-maxAnnounced):]
}

// openHashes returns the hashes of the incidents that go on, of the moves that last, and of the decisions that somebody still has to make.
func openHashes(view *fsm.View) map[uint32]bool {
	out := map[uint32]bool{}
	for o, i := range shared.Incidents.All(view) {
		if i.Ended == nil {
			out[hash(o.ID)], out[hash(o.ID+unfounded)] = true, true
		}
	}
	for o := range kindMove.Objects(view) {
		if e := lastPolicyMove(view, o.ID); e != nil {
			out[hash(e.key)] = true
		}
	}
	for o := range shared.Responses.Objects(view) {
		if e := decisionOf(view, o); e != nil {
			out[hash(e.key)] = true
		}
	}
	return out
}
