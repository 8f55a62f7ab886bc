package drops

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/series"
)

const (
	maxBlocks   = 256 // blocks that have their own series; each series takes 10 KB
	fineSteps   = int(fsm.DropsFineSpan / fsm.DropsFineStep)
	coarseSteps = int(fsm.DropsCoarseSpan / fsm.DropsCoarseStep)
)

// Series records what this node dropped in each step of the last hour and of the last day, for plots. Steps end at multiples of their
// length by the node's clock, so all nodes have the same steps.
type Series struct {
	meter *Meter

	mu     sync.Mutex
	fine   series.Ring[map[string]enforce.Counter] // by reason
	coarse series.Ring[map[string]enforce.Counter]
	sum    map[string]enforce.Counter // what was dropped in the present coarse step, by reason
	blocks map[string]*blockSeries
}

// blockSeries is the series of one block.
type blockSeries struct {
	fine, coarse series.Ring[enforce.Counter]
	sum          enforce.Counter // what was dropped in the present coarse step
	moved        time.Time       // when the block last dropped something
}

// NewSeries returns a Series that is not running yet.
func NewSeries(m *Meter) *Series {
	return &Series{
		meter: m, sum: map[string]enforce.Counter{}, blocks: map[string]*blockSeries{},
		fine:   series.Ring[map[string]enforce.Counter]{Step: fsm.DropsFineStep, Size: fineSteps},
		coarse: series.Ring[map[string]enforce.Counter]{Step: fsm.DropsCoarseStep, Size: coarseSteps},
	}
}

// Run records each step until ctx ends.
func (s *Series) Run(ctx context.Context) error {
	s.meter.take(ctx) // discard what was dropped before the first step
	for loop.SleepUntilTick(ctx, fsm.DropsFineStep) {
		s.add(time.Now().Round(fsm.DropsFineStep), s.meter.take(ctx))
	}
	return nil
}

// add records what was dropped in the step that ends at a time.
func (s *Series) add(end time.Time, dropped []dropped) {
	s.mu.Lock()
	defer s.mu.Unlock()
	byReason := map[string]enforce.Counter{}
	byBlock := map[string]enforce.Counter{}
	for _, d := range dropped {
		byReason[d.reason] = byReason[d.reason].Plus(d.count)
		s.sum[d.reason] = s.sum[d.reason].Plus(d.count)
		byBlock[d.block] = byBlock[d.block].Plus(d.count)
	}
	s.fine.Add(end, byReason)
	ended := end.Truncate(fsm.DropsCoarseStep).Equal(end)
	if ended {
		s.coarse.Add(end, s.sum)
		s.sum = map[string]enforce.Counter{}
	}
	for id, c := range byBlock {
		b := s.blocks[id]
		if b == nil {
			s.makeRoom()
			b = &blockSeries{
				fine:   series.Ring[enforce.Counter]{Step: fsm.DropsFineStep, Size: fineSteps},
				coarse: series.Ring[enforce.Counter]{Step: fsm.DropsCoarseStep, Size: coarseSteps},
			}
			s.blocks[id] = b
		}
		b.moved, b.sum = end, b.sum.Plus(c)
		b.fine.Add(end, c)
	}
	for id, b := range s.blocks {
		if ended && b.sum != (enforce.Counter{}) {
			b.coarse.Add(end, b.sum)
			b.sum = enforce.Counter{}
		}
		if end.Sub(b.moved) >= fsm.DropsCoarseSpan {
			delete(s.blocks, id)
		}
	}
}

// makeRoom removes the series of the block that has dropped nothing for the longest time, if there are maxBlocks.
func (s *Series) makeRoom() {
	if len(s.blocks) < maxBlocks {
		return
	}
	oldest := ""
	for id, b := range s.blocks {
		if oldest == "" || cmp.Or(b.moved.Compare(s.blocks[oldest].moved), cmp.Compare(id, oldest)) < 0 {
			oldest = id
		}
	}
	delete(s.blocks, oldest)
}

// Answer returns the series that a query asks for. They have no data from before this process started.
func (s *Series) Answer(q fsm.DropsQuery) *fsm.Drops {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.fine
	if q.Coarse {
		r = &s.coarse
	}
	out := &fsm.Drops{Step: r.Step, End: r.End, Steps: len(r.Items)}
	for _, id := range q.Blocks {
		b, ok := s.blocks[id]
		if !ok {
			continue
		}
		own := &b.fine
		if q.Coarse {
			own = &b.coarse
		}
		out.Add(fsm.DropSeries{Block: id}, func(i int) (uint64, uint64) {
			c := own.At(r.Time(i))
			return c.Packets, c.Bytes
		})
	}
	if len(q.Blocks) > 0 {
		return out
	}
	for _, reason := range reasons() {
		out.Add(fsm.DropSeries{Reason: reason}, func(i int) (uint64, uint64) { return r.Items[i][reason].Packets, r.Items[i][reason].Bytes })
	}
	return out
}
