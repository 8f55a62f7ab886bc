package enforcing

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// restart starts new enforcers with the kernel and the state of the bench, and with the times saved in dir. The previous enforcers must not
// run any more. It returns a function that stops the new ones.
func (b *listBench) restart(dir string, intact bool) (stop func()) {
	b.t.Helper()
	b.caughtUp = make(chan struct{})
	b.lists = b.newLists(dir, intact)
	o := b.options()
	o.Lists, o.TimesDir, o.Adopted.Intact = b.lists, dir, intact
	b.enforcer = New(o)
	b.enforcer.Begin()
	b.enforcer.SetLocal(func(l *enforce.Local) { l.Reported = true })
	b.protect()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 2)
	go func() { done <- b.enforcer.Run(ctx) }()
	go func() { done <- b.lists.Run(ctx) }()
	stop = func() {
		cancel()
		for range 2 {
			if err := <-done; err != nil {
				b.t.Errorf("Run: %v", err)
			}
		}
		if calls := b.kernel.calls(); len(calls) > 0 {
			b.kernel.index = calls[len(calls)-1].Index
		}
	}
	return stop
}

func (b *listBench) settled() {
	b.t.Helper()
	b.waitEnforced(b.index)
	ctx, cancel := context.WithTimeout(b.t.Context(), wait.Patience)
	defer cancel()
	if err := b.lists.WaitEnforced(ctx, b.index); err != nil {
		b.t.Fatal(err)
	}
}

func (b *listBench) receipt(blk *fsm.Block) fsm.BlockReport {
	b.t.Helper()
	now, _ := b.store.View().Block(blk.ID)
	if now.Target.List != "" {
		return b.lists.Receipt(b.store.View(), now)
	}
	r, err := b.enforcer.receipt(b.t.Context(), now)
	if err != nil {
		b.t.Fatal(err)
	}
	return r
}

// TestARestartKeepsSinceWhenABlockIsInForce checks that receipts keep their times when the agent restarts, since the kernel goes on
// dropping packets.
func TestARestartKeepsSinceWhenABlockIsInForce(t *testing.T) {
	b, dir := newListBench(t, 0), filepath.Join(t.TempDir(), "boot")
	first := b.block("198.51.100.1/32") // in force since the first agent's start
	b.put("feed", "203.0.113.0/24")
	stop := b.restart(dir, true)
	close(b.caughtUp)
	b.settled()
	alone := b.block("198.51.100.2/32")
	listed := b.apply(fsm.AddBlock{Target: fsm.Target{List: "feed"}}).Block
	b.settled()
	b.bench.kernel.More.Store(500)
	shared := b.block("198.51.100.2/32") // on the same address as the block alone, so both share a counter in the kernel
	b.settled()
	b.bench.kernel.More.Store(507)
	blocks := []*fsm.Block{first, alone, listed, shared}
	want := map[string]fsm.BlockReport{}
	for _, blk := range blocks {
		want[blk.ID] = b.receipt(blk)
	}
	stop()

	same := func(life string) {
		t.Helper()
		for _, blk := range blocks {
			if got := b.receipt(blk); !got.Enforced || !got.At.Equal(want[blk.ID].At) || got.Packets != want[blk.ID].Packets {
				t.Errorf("%s: %v: %+v, before %+v", life, blk.Target, got, want[blk.ID])
			}
		}
	}
	missed := b.block("198.51.100.3/32") // created while no agent ran
	down := time.Now()
	stop = b.restart(dir, true)
	b.eventually("the lonely node gives a receipt", func() bool { return b.receipt(alone).Enforced })
	if got := b.receipt(alone); !got.At.Equal(want[alone.ID].At) {
		t.Errorf("before catching up: %+v, want %+v", got, want[alone.ID])
	}
	close(b.caughtUp)
	b.settled()
	same("second agent")
	if got := b.receipt(missed); got.At.Before(down) {
		t.Errorf("a block that came while no agent ran is in force since %v, before it existed", got.At)
	}
	stop()
	stop = b.restart(dir, true)
	close(b.caughtUp)
	b.settled()
	same("third agent")
	stop()

	// If the kernel's rules were changed while no agent ran, blocks may not have been in force all the time.
	began := time.Now()
	stop = b.restart(dir, false)
	close(b.caughtUp)
	b.settled()
	for _, blk := range blocks {
		if got := b.receipt(blk); got.At.Before(began) {
			t.Errorf("%v is in force since %v in a kernel that was repaired at %v", blk.Target, got.At, began)
		}
	}
	stop()
}

// TestTimesOfAnotherKernelAreNotTaken checks that saved times are ignored after a reboot, and that a damaged or missing file is not an
// error.
func TestTimesOfAnotherKernelAreNotTaken(t *testing.T) {
	old := time.Now().Add(-time.Hour)
	saved := func(boot string) []byte {
		data, err := json.Marshal(savedTimes{BootID: boot, Index: 9, StartAt: old, Since: map[string]receipt{"b1": {Index: 1, At: old}}})
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	for name, c := range map[string]struct {
		content []byte
		taken   bool
	}{
		"same boot": {saved(readBootID()), true},
		"reboot":    {saved("another"), false},
		"cut off":   {saved(readBootID())[:40], false},
		"no file":   {nil, false},
	} {
		dir := t.TempDir()
		if c.content != nil {
			if err := os.WriteFile(filepath.Join(dir, blockTimes), c.content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		b := newBench(t, 0)
		b.enforcer.openTimes(dir, true)
		if taken := len(b.enforcer.since) > 0; taken != c.taken {
			t.Errorf("%s: taken %v, want %v", name, taken, c.taken)
		}
	}
}

// TestTimesEndWithTheFleetThatTheySpeakOf checks that saved times are discarded after a restore of the fleet, because block ids are reused
// then.
func TestTimesEndWithTheFleetThatTheySpeakOf(t *testing.T) {
	b := newBench(t, 0)
	blk := b.block("198.51.100.1/32")
	old := time.Now().Add(-time.Hour)
	b.enforcer.takeOver(savedTimes{Index: 900, StartAt: old, Since: map[string]receipt{blk.ID: {Index: 7, At: old}}})
	b.run()
	close(b.caughtUp)
	b.waitEnforced(b.index)
	if r, err := b.enforcer.receipt(t.Context(), blk); err != nil || !r.At.After(old) {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestABlockAppendsOnlyItsOwnTime(t *testing.T) {
	s, f := fsmtest.New(t), inForce{since: map[string]receipt{}}
	f.openTimes(slog.New(slog.DiscardHandler), t.TempDir(), blockTimes, true)
	add := func(n int) (file []byte) {
		for range n {
			b := s.Apply(fsm.AddBlock{Target: fsm.Target{Account: fmt.Sprint("a", s.Index)}}).Block
			f.date(s.View(), []*fsm.Event{{Type: fsm.EventBlockAdded, Index: s.Index, Block: b}}, anyBlock, time.Unix(int64(s.Index), 0).UTC())
		}
		f.times.save(f.toSave(s.Index, f.times.room <= 0))
		file, _ = os.ReadFile(f.times.path)
		return file
	}
	expect := func(when string, index uint64, want map[string]receipt) {
		t.Helper()
		if got, ok := f.times.read(); !ok || got.Index != index || !maps.Equal(got.Since, want) {
			t.Errorf("%s: %d times up to index %d, want %d up to %d", when, len(got.Since), got.Index, len(want), index)
		}
	}
	before := add(100)
	earlier := maps.Clone(f.since)
	after := add(1)
	if added, appended := bytes.CutPrefix(after, before); !appended || len(added) > 250 {
		t.Errorf("%d bytes were written for one block", len(added))
	}
	expect("after a kill", 101, f.since)
	if err := os.Truncate(f.times.path, int64(len(after)-3)); err != nil {
		t.Fatal(err)
	}
	expect("after a torn write", 100, earlier)
	if err := os.Remove(f.times.path); err != nil {
		t.Fatal(err)
	}
	add(1)
	add(1)
	expect("after a failed write", s.Index, f.since)
	add(timesRoom)
	if !json.Valid(add(1)) {
		t.Error("a long file is not compacted into one document")
	}
	expect("after a compaction", s.Index, f.since)
}
