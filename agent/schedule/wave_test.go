package schedule

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
)

const perBatch = batchWork / 9 // blocks with the eight elements that clockFleet reports

// addMany adds n blocks like b, each on an account of its own, and returns their ids.
func (f *clockFleet) addMany(n int, b fsm.AddBlock) (ids []string) {
	f.t.Helper()
	ops := make([]fsm.Op, n)
	for i := range ops {
		b.Target = fsm.Target{Account: strconv.Itoa(i)}
		ops[i] = b
	}
	for _, item := range f.apply(fsm.Batch{Ops: ops}).Items {
		if item.Err != nil {
			f.t.Fatal(item.Err)
		}
		ids = append(ids, item.Block.ID)
	}
	return ids
}

// beforeCommit returns an adjustment that calls hook with the ops of each proposal. The proposal fails if hook returns an error.
func beforeCommit(hook func(ops []fsm.Op) error) func(*Options) {
	return func(o *Options) {
		propose := o.Propose
		o.Propose = func(ctx context.Context, c fsm.Command) (fsm.Result, error) {
			if err := hook(c.Op.(fsm.Batch).Ops); err != nil {
				return fsm.Result{}, err
			}
			return propose(ctx, c)
		}
	}
}

// TestAWaveFollowsTheKernel: an urgent block finds at most one small batch before it, however slow the kernel is.
func TestAWaveFollowsTheKernel(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		start := time.Now().Add(time.Minute)
		f.addMany(5*perBatch, fsm.AddBlock{StartsAt: start, Duration: time.Minute})
		var enforced, batches atomic.Uint64
		f.adjust = func(o *Options) {
			o.WaitEnforced = func(_ context.Context, index uint64) error {
				time.Sleep(kernelWait / 2)
				enforced.Store(index)
				return nil
			}
			beforeCommit(func(ops []fsm.Op) error {
				first := batches.Add(1)%5 == 1
				if index := f.store.View().Index(); len(ops) != perBatch || !first && enforced.Load() != index {
					t.Errorf("%d blocks were proposed after index %d, while the kernel was at %d", len(ops), index, enforced.Load())
				}
				return nil
			})(o)
		}
		f.run(ctx, "n1")
		time.Sleep(3 * time.Minute)
		if n := f.store.View().CountDue(); n != 0 || batches.Load() != 10 {
			t.Errorf("%d blocks are still due after %d batches", n, batches.Load())
		}
	})
}

func TestBatchesAreLimitedByElements(t *testing.T) {
	t.Parallel()
	for elements, want := range map[int]int{0: batchWork, 8: perBatch, 10 * batchWork: 1} {
		w := wave{Scheduler: &Scheduler{Options: Options{Elements: func(*fsm.Block) int { return elements }}}}
		if got := w.batchSize(make([]*fsm.Block, 2*batchWork), batchWork); got != want {
			t.Errorf("a batch has %d blocks of %d elements, want %d", got, elements, want)
		}
	}
}

// TestAWaveNeedsFewRoundTrips: batches do not wait for each other's commit, and none is proposed twice.
func TestAWaveNeedsFewRoundTrips(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		const blocks, roundTrip = 5_000, 300 * time.Millisecond
		start := time.Now().Add(time.Minute)
		f.addMany(blocks, fsm.AddBlock{StartsAt: start})
		var proposed atomic.Int64
		f.adjust = beforeCommit(func(ops []fsm.Op) error {
			proposed.Add(int64(len(ops)))
			time.Sleep(roundTrip)
			return nil
		})
		f.run(ctx, "n1")
		time.Sleep(time.Until(start.Add(7 * roundTrip)))
		if active := f.store.View().CountActive(); active != blocks || proposed.Load() != blocks {
			t.Errorf("after seven round trips, %d blocks were proposed and %d are active, want %d", proposed.Load(), active, blocks)
		}
	})
}

// TestAWaveGoesOnWithoutTheKernel: a leader's kernel that fails delays the other nodes little. Once it works, it sets the pace again.
func TestAWaveGoesOnWithoutTheKernel(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		f.addMany(5*perBatch, fsm.AddBlock{StartsAt: time.Now().Add(time.Second)})
		var limits []time.Duration
		f.adjust = func(o *Options) {
			o.WaitEnforced = func(ctx context.Context, _ uint64) error {
				deadline, _ := ctx.Deadline()
				f.set(func() { limits = append(limits, time.Until(deadline)) })
				if len(limits) <= 2 {
					<-ctx.Done()
				}
				return ctx.Err()
			}
		}
		f.run(ctx, "n1")
		time.Sleep(3 * time.Second)
		f.set(func() {
			want := []time.Duration{kernelWait, stalledWait, stalledWait, kernelWait}
			if n := f.store.View().CountDue(); n != 0 || !slices.Equal(limits, want) {
				t.Errorf("%d blocks are still due; the limits of the waits were %v, want %v", n, limits, want)
			}
		})
	})
}

// TestStartsComeBeforeEnds: a target whose block is replaced by another one is blocked all the time, even if a proposal is slow or fails.
func TestStartsComeBeforeEnds(t *testing.T) {
	const blocks = 2 * perBatch
	for name, ending := range map[string]func(at time.Time) fsm.AddBlock{
		"end":             func(at time.Time) fsm.AddBlock { return fsm.AddBlock{EndsAt: at} },
		"no confirmation": func(at time.Time) fsm.AddBlock { return fsm.AddBlock{ConfirmWithin: time.Until(at)} },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
				at := time.Now().Add(time.Minute)
				old := f.addMany(blocks, ending(at))
				f.addMany(blocks, fsm.AddBlock{StartsAt: at, Reason: fsm.ReasonUnpaid})
				var failed atomic.Bool
				f.adjust = beforeCommit(func(ops []fsm.Op) error {
					if slices.Contains(old, ops[0].(fsm.FireBlock).ID) {
						if n := f.store.View().CountPending(); n > 0 {
							t.Errorf("blocks end while %d have not started", n)
						}
						return nil
					}
					time.Sleep(time.Second)
					if !failed.Swap(true) {
						return fsm.ErrUnavailable
					}
					return nil
				})
				f.run(ctx, "n1")
				time.Sleep(2 * time.Minute)
				if v := f.store.View(); v.CountDue() != 0 || v.CountActive() != blocks {
					t.Errorf("%d blocks are due and %d active, want 0 and %d", v.CountDue(), v.CountActive(), blocks)
				}
			})
		})
	}
}

// TestAPaymentOvertakesAWave: a block that is lifted after the wave has begun never starts.
func TestAPaymentOvertakesAWave(t *testing.T) {
	bubble(t, func(t *testing.T, f *clockFleet, ctx context.Context) {
		ids := f.addMany(2*perBatch, fsm.AddBlock{StartsAt: time.Now().Add(time.Minute)})
		paid := ids[len(ids)-1]
		var once sync.Once
		f.adjust = beforeCommit(func([]fsm.Op) error {
			once.Do(func() { f.apply(fsm.LiftBlock{ID: paid}) })
			return nil
		})
		f.run(ctx, "n1")
		time.Sleep(2 * time.Minute)
		if b, active := f.block(paid), f.store.View().CountActive(); !b.StartedAt.IsZero() || active != len(ids)-1 {
			t.Errorf("%d of %d blocks are active, and the lifted one is %+v", active, len(ids), b)
		}
	})
}
