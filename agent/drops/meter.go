// Package drops counts what the kernel discards, for metrics (Meter) and for the plots of the web page (Series).
package drops

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
)

const (
	cacheTime   = 5 * time.Second // how long scrapes reuse a reading
	readBudget  = 20_000          // elements read in one scrape; reading them takes 0.1 s
	quietBlocks = 64              // least number of blocks that a scrape reads from each rotation of quiet ones
	quietRounds = 90              // scrapes in which all quiet blocks are read; Series makes that many in 15 minutes
	readChunk   = 500             // elements read at a time; changes to the kernel's rules wait for this, at most 2 ms
	readTimeout = 2 * time.Second // for all elements of a scrape
	// otherReason is the label of all reasons that hosters define themselves, so that there are few labels.
	otherReason = "other"
)

// Meter is a Prometheus collector of the number of blocks, by state and reason, and of what the kernel dropped for each reason since this
// process started. With many blocks, each scrape reads a part of the counters, and the next scrape continues. Counters of blocks whose
// target is a list are read in every scrape.
//
// The kernel can't say which counters have changed, and most bans drop nothing for hours. So a block that had no new drops at its last
// reading counts as quiet, and a scrape reads only a few of those. Their packets are counted later, unless the agent restarts or the
// element leaves the kernel first.
type Meter struct {
	Source
	blocks, packets, bytes *prometheus.Desc

	mu    sync.Mutex
	at    time.Time                  // time of the last reading
	begun bool                       // counters have been read
	start uint64                     // number of the newest block at the first reading; what older blocks dropped before is not counted
	last  map[string][]reading       // last reading of each element, by block
	total map[string]enforce.Counter // what was dropped in total, by reason
	since []dropped                  // what was dropped since the last call of take

	feed follow.Feed
	// Each active block that is not on a list is in one rotation. Blocks on prefixes have their own, so that bans delay no customer's plot.
	regular, quietPrefixes, quietVMs rotation

	queue sync.Mutex // guards ended; mu is locked first if both are needed
	ended []lastReading
}

// reading is the value that a drop counter had when it was last read. element is the zero value if the target of the block is a list: such
// a block has a single counter. Other blocks have a reading for each element, because elements come and go with VMs. Readings of zero are
// not stored, because most elements never drop anything.
type reading struct {
	element enforce.Element
	count   enforce.Counter
}

// lastReading holds the final drop counters of a block that has ended.
type lastReading struct {
	block    *fsm.Block
	counters Counters
}

// maxLastReadings limits Meter.ended, the final readings that wait for the next scrape, and Meter.since.
const maxLastReadings = 10_000

var _ prometheus.Collector = (*Meter)(nil)

// Source gives access to the blocks and their counters in the kernel.
type Source struct {
	View     func() *fsm.View
	Watch    func(from uint64) *fsm.Watcher       // if nil, all blocks are listed again after each change
	Elements func(block string) []enforce.Element // elements that the kernel contains for the block
	Counters func(ctx context.Context, els []enforce.Element) (Counters, error)
	// List returns what a block whose target is a list has dropped since this process started.
	List func(block string) enforce.Counter
	// Before returns the counters of a block's elements at the time when the block began.
	Before func(block string) Counters
	// Ready reports whether the state and the VMs of this node are known. The Meter starts to count only then. It leaves out what the
	// kernel counted before, because an earlier process has reported that.
	Ready func() bool
}

// Counters has what the kernel dropped for each element.
type Counters = map[enforce.Element]enforce.Counter

// New returns a Meter. It reads counters only when it is scraped.
func New(s Source) *Meter {
	return &Meter{
		Source: s,
		blocks: prometheus.NewDesc("palisade_blocks",
			"Blocks in the state, by state (pending or active) and reason; all reasons that Palisade does not define are counted as other.",
			[]string{"state", "reason"}, nil),
		packets: prometheus.NewDesc("palisade_dropped_packets_total",
			"Packets that this node's kernel discarded, by the reason of the block, since the agent started. If several blocks are on one target, its packets count for each of them.", []string{"reason"}, nil),
		bytes: prometheus.NewDesc("palisade_dropped_bytes_total",
			"Bytes of the packets that this node's kernel discarded, by the reason of the block, since the agent started.", []string{"reason"}, nil),
		last: map[string][]reading{}, total: map[string]enforce.Counter{},
	}
}

// reasons returns all values of the label "reason".
func reasons() []string {
	return []string{fsm.ReasonUnpaid, fsm.ReasonAbuse, fsm.ReasonAttack, fsm.ReasonMaintenance, fsm.ReasonLegal, fsm.ReasonManual, otherReason}
}

func reasonLabel(reason string) string {
	if slices.Contains(reasons(), reason) {
		return reason
	}
	return otherReason
}

// Describe implements prometheus.Collector.
func (d *Meter) Describe(ch chan<- *prometheus.Desc) { ch <- d.blocks; ch <- d.packets; ch <- d.bytes }

// Collect implements prometheus.Collector. Simultaneous scrapes wait for each other.
func (d *Meter) Collect(ch chan<- prometheus.Metric) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh(context.Background())
	all := census(d.View())
	for _, r := range reasons() {
		for _, state := range []fsm.BlockState{fsm.BlockPending, fsm.BlockActive} {
			ch <- prometheus.MustNewConstMetric(d.blocks, prometheus.GaugeValue, float64(all[[2]string{string(state), r}]), string(state), r)
		}
		ch <- prometheus.MustNewConstMetric(d.packets, prometheus.CounterValue, float64(d.total[r].Packets), r)
		ch <- prometheus.MustNewConstMetric(d.bytes, prometheus.CounterValue, float64(d.total[r].Bytes), r)
	}
}

// census counts the blocks by state and reason.
func census(v *fsm.View) map[[2]string]int {
	out := map[[2]string]int{}
	for b := range v.Blocks("") {
		if !b.State.Over() {
			out[[2]string{string(b.State), reasonLabel(b.Reason)}]++
		}
	}
	return out
}

// update reads counters. The caller holds mu.
func (d *Meter) update(ctx context.Context) {
	d.at = time.Now()
	first := !d.begun
	if first && !d.Ready() {
		return
	}
	d.begun = true
	v, events, reset := d.feed.Poll(d.View, d.Watch)
	if first {
		for b := range v.Blocks("") {
			d.start, _ = fsm.ParseBlockID(b.ID) // the last one is the newest block
		}
	}
	d.takeOver(first)
	if reset {
		for id := range d.last {
			d.track(v, id)
		}
		for b := range v.Blocks("") {
			d.track(v, b.ID)
		}
	}
	for _, e := range events {
		if e.Block != nil {
			d.track(v, e.Block.ID)
		}
	}
	for b := range v.OpenOnLists() {
		d.readList(b)
	}
	d.readNext(ctx, v, &d.regular, readBudget) // first, or a block that has woken up would be read again at once, and seem quiet
	for _, quiet := range []*rotation{&d.quietVMs, &d.quietPrefixes} {
		d.readNext(ctx, v, quiet, max(quietBlocks, quiet.size/quietRounds+1))
	}
}

// track begins or ends the readings of a block that may have changed.
func (d *Meter) track(v *fsm.View, id string) {
	d.quietVMs.remove(id)
	d.quietPrefixes.remove(id)
	b, exists := v.Block(id)
	if exists && b.State == fsm.BlockActive {
		if b.Target.List == "" {
			d.regular.add(id)
		}
		return
	}
	if _, known := d.last[id]; known && exists && b.Target.List != "" {
		d.readList(b)
	}
	d.regular.remove(id)
	delete(d.last, id) // also if its final counters are missing, because too many blocks ended together
}

// readNext reads the next blocks of a rotation: at most limit, and about readBudget blocks and elements together.
func (d *Meter) readNext(ctx context.Context, v *fsm.View, r *rotation, limit int) {
	var chunk []*fsm.Block
	elementsOf, size, budget := map[string][]enforce.Element{}, 0, readBudget
	for id := range r.resume {
		b, exists := v.Block(id)
		if !exists {
			r.remove(id)
			continue
		}
		chunk, elementsOf[id] = append(chunk, b), d.Elements(id)
		size += len(elementsOf[id]) + 1
		if limit--; limit == 0 {
			break
		}
		if size < readChunk {
			continue
		}
		budget -= size
		if !d.read(ctx, chunk, elementsOf) || budget <= 0 {
			return
		}
		chunk, size = chunk[:0], 0
		clear(elementsOf)
	}
	d.read(ctx, chunk, elementsOf)
}

// read reads the counters of some blocks, and reports whether that succeeded.
func (d *Meter) read(ctx context.Context, blocks []*fsm.Block, elementsOf map[string][]enforce.Element) bool {
	var all []enforce.Element
	for _, b := range blocks {
		all = append(all, elementsOf[b.ID]...)
	}
	if len(all) == 0 {
		return true
	}
	counters, err := d.Counters(ctx, all)
	if err != nil || ctx.Err() != nil {
		return false // the next scrape continues
	}
	for _, b := range blocks {
		from, to := &d.quietVMs, &d.regular
		if b.Target.Prefix.IsValid() {
			from = &d.quietPrefixes
		}
		if grown := d.count(b, slices.Values(elementsOf[b.ID]), counters); !grown {
			from, to = to, from
		}
		from.remove(b.ID)
		to.add(b.ID)
	}
	return true
}

// readList reads the counter of a block whose target is a list.
func (d *Meter) readList(b *fsm.Block) {
	all := enforce.Element{}
	d.count(b, slices.Values([]enforce.Element{all}), Counters{all: d.List(b.ID)})
}

// count adds what a block has dropped since its last reading, and reports whether there was anything. The caller holds mu.
func (d *Meter) count(b *fsm.Block, elements iter.Seq[enforce.Element], read Counters) (grown bool) {
	last, known := d.last[b.ID]
	before := make(Counters, len(last))
	for _, r := range last {
		before[r.element] = r.count
	}
	if !known {
		before = d.Before(b.ID)
	}
	var more enforce.Counter
	var readings []reading
	for el := range elements {
		previous, now := before[el], read[el]
		if now == (enforce.Counter{}) {
			continue
		}
		readings = append(readings, reading{el, now})
		more = more.Plus(now.Since(previous))
	}
	if len(readings) == 0 && d.beginsAtZero(b, before) {
		return false // most bans never drop anything, and need no entry
	}
	d.last[b.ID] = readings
	grown = more != enforce.Counter{}
	if !known && d.old(b) {
		return grown // most of these packets were dropped before this process started
	}
	r := reasonLabel(b.Reason)
	d.total[r] = d.total[r].Plus(more)
	if grown && len(d.since) < maxLastReadings {
		d.since = append(d.since, dropped{b.ID, r, more})
	}
	return grown
}

// beginsAtZero reports whether a block can do without an entry in Meter.last, because its drops are counted from zero anyway.
// A block on a list always needs an entry: without one, track would not read its final counter.
func (d *Meter) beginsAtZero(b *fsm.Block, before Counters) bool {
	return len(before) == 0 && !d.old(b) && b.Target.List == ""
}

// dropped is what was dropped for a block between two readings.
type dropped struct {
	block, reason string
	count         enforce.Counter
}

// take returns what was dropped since the last call. It waits for a scrape that is under way.
func (d *Meter) take(ctx context.Context) []dropped {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh(ctx)
	taken := d.since
	d.since = nil
	return taken
}

// refresh reads the counters, unless the last reading is recent. The caller holds mu.
func (d *Meter) refresh(ctx context.Context) {
	if time.Since(d.at) < cacheTime && !d.at.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	d.update(ctx)
}

// old reports whether the block is older than the first reading.
func (d *Meter) old(b *fsm.Block) bool {
	n, ok := fsm.ParseBlockID(b.ID)
	return !ok || n <= d.start
}

// Ended records the counters of a block that has ended, before its elements leave the kernel. It does not block.
func (d *Meter) Ended(b *fsm.Block, final Counters) {
	d.queue.Lock()
	defer d.queue.Unlock()
	if len(d.ended) < maxLastReadings {
		d.ended = append(d.ended, lastReading{b, final})
	}
}

// takeOver counts the last readings of blocks that have ended. If forget is set, it discards them instead. The caller holds mu.
func (d *Meter) takeOver(forget bool) {
	d.queue.Lock()
	list := d.ended
	d.ended = nil
	d.queue.Unlock()
	for _, r := range list {
		if _, known := d.last[r.block.ID]; !forget && (known || !d.old(r.block)) {
			d.count(r.block, maps.Keys(r.counters), r.counters)
		}
		delete(d.last, r.block.ID)
	}
}
