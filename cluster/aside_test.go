package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
)

const damageMe = "damage me "

// spoil is one kind of damage to a node's store.
type spoil struct {
	name string
	do   func(t *testing.T, dir string)
}

func change(t *testing.T, path string, edit func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, edit(b), 0o600); err != nil {
		t.Fatal(err)
	}
}

// newestSnapshot returns the directory of the snapshot from which raft would start.
func newestSnapshot(t *testing.T, dir string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("there is no snapshot in %s: %v", dir, err)
	}
	return paths[len(paths)-1]
}

func spoils() []spoil {
	file := func(pattern string, edit func([]byte) []byte) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			paths, err := filepath.Glob(filepath.Join(dir, pattern))
			if err != nil || len(paths) == 0 {
				t.Fatalf("there is no %s in %s: %v", pattern, dir, err)
			}
			for _, path := range paths {
				change(t, path, edit)
			}
		}
	}
	gone := func(name string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	garbage := func(b []byte) []byte { return []byte(strings.Repeat("garbage", len(b)/7)) }
	return []spoil{
		{"votes are garbage", file("raft.db", garbage)},
		{"votes are cut", file("raft.db", func(b []byte) []byte { return b[:len(b)/3] })},
		{"votes are cut to a page", file("raft.db", func(b []byte) []byte { return b[:4096] })},
		{"votes are gone", gone("raft.db")},
		{"log is garbage", file("log/*.wal", garbage)},
		{"log is cut", file("log/*.wal", func(b []byte) []byte { return b[:100] })},
		{"log's description is garbage", file("log/wal-meta.db", garbage)},
		{"log's description is cut", file("log/wal-meta.db", func(b []byte) []byte { return b[:4096] })},
		{"log's description is gone", gone("log/wal-meta.db")},
		{"bytes of entries differ", file("log/*.wal", func(b []byte) []byte {
			return bytes.ReplaceAll(b, []byte(damageMe), []byte("damaged!! "))
		})},
		{"log is gone", gone("log")},
		{"snapshot differs", func(t *testing.T, dir string) {
			change(t, filepath.Join(newestSnapshot(t, dir), "state.bin"), func(b []byte) []byte { b[len(b)/2] ^= 0x10; return b })
		}},
		{"snapshot is cut", func(t *testing.T, dir string) {
			change(t, filepath.Join(newestSnapshot(t, dir), "state.bin"), func(b []byte) []byte { return b[:len(b)/2] })
		}},
		{"snapshot's description is gone", func(t *testing.T, dir string) {
			if err := os.Remove(filepath.Join(newestSnapshot(t, dir), "meta.json")); err != nil {
				t.Fatal(err)
			}
		}},
		{"snapshots are gone", func(t *testing.T, dir string) {
			if err := os.RemoveAll(filepath.Join(dir, "snapshots")); err != nil {
				t.Fatal(err)
			}
		}},
	}
}

// damageable returns a fleet whose nodes have snapshots, and logs with entries that the test can damage.
func damageable(t *testing.T) (*fleet, uint64) {
	t.Helper()
	f := realFleet(t, 3, func(_ string, o *Options) {
		o.seams.raft = func(c *raft.Config) { c.TrailingLogs = 5 }
	}).start().ready()
	for i := range 20 {
		f.leader().propose(declare(fmt.Sprintf("vm%d", i), strings.Repeat(damageMe, 20)))
	}
	f.agree(f.leader().store.View().Index())
	for _, n := range f.nodes {
		if err := n.c.running.Load().raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}
	return f, f.leader().propose(declare("last", strings.Repeat(damageMe, 20))).Index
}

// TestSlowDamagedStoreIsSetAside: whatever is damaged in a node's store, the node rejoins by itself and keeps the old store. It does not
// vote before it has all entries that it may have acknowledged.
//
//test:norace it would take too long with the race detector
func TestSlowDamagedStoreIsSetAside(t *testing.T) {
	t.Parallel()
	f, index := damageable(t)
	var kept []fsm.SetAside
	for _, s := range spoils() {
		t.Run(s.name, func(t *testing.T) {
			f.t = t
			n := f.follower()
			f.agree(index)
			f.await("the committed index to be written", func() bool {
				committed, err := n.c.opened.Load().Committed()
				return err == nil && committed >= index
			})
			n.crash()
			s.do(t, n.dir())
			spoilt, _ := os.Stat(filepath.Join(n.dir(), "raft.db"))
			n.start()
			f.await("the node to run", func() bool { return n.c.running.Load() != nil })
			aside := n.c.Status().Aside
			if len(aside) == 0 || len(aside) > 3 || !strings.Contains(aside[0].Why, "damaged") || time.Since(aside[0].At) > time.Minute {
				t.Fatalf("set aside: %+v", aside)
			}
			if kept, err := os.Stat(filepath.Join(aside[0].Path, "raft.db")); spoilt != nil && (err != nil || kept.Size() < spoilt.Size()) {
				t.Errorf("what was damaged is not kept: %v", err)
			}
			f.ready().agree(index)
			f.await("the gate to open", n.votes)
			if got := owner(n.store, "last"); !strings.HasPrefix(got, damageMe) {
				t.Errorf("the node came back with %q", got)
			}
			index = n.propose(declare("last", damageMe+s.name)).Index
			for range 20 { // entries to damage, and enough of them for a snapshot
				index = f.leader().propose(declare("more", strings.Repeat(damageMe, 20))).Index
			}
			f.agree(index)
			for _, n := range f.nodes {
				if err := n.c.running.Load().raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
					t.Fatal(err)
				}
			}
			index = f.leader().propose(declare("last", strings.Repeat(damageMe, 20))).Index
			kept = aside
		})
	}
	if len(kept) == 0 {
		t.Error("nothing was kept")
	}
	f.t = t
}

// TestSlowMajorityOfDamagedStores: two of three nodes lose their stores at once. No new fleet is formed, and no node leads without the
// acknowledged writes.
//
//test:norace it would take too long with the race detector
func TestSlowMajorityOfDamagedStores(t *testing.T) {
	t.Parallel()
	f, index := damageable(t)
	f.agree(index)
	whole := f.follower()
	for _, n := range f.nodes {
		n.crash()
		if n != whole {
			change(t, filepath.Join(n.dir(), "raft.db"), func(b []byte) []byte { return b[:4096] })
		}
	}
	f.start()
	f.await("all to run", func() bool {
		for _, n := range f.nodes {
			if n.c.running.Load() == nil && n.c.nonVoter.Load() == nil {
				return false
			}
		}
		return true
	})
	for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, n := range f.nodes {
			if n.leads() {
				t.Fatalf("%s leads: its store holds index %d", n.id, n.store.View().Index())
			}
		}
	}
	for _, n := range f.nodes {
		if !n.votes() == (n == whole) {
			t.Errorf("%s: votes is %v", n.id, n.votes())
		}
		if s := n.c.Status(); s.Quorum || s.CaughtUp {
			t.Errorf("%s claims to be in order: %+v", n.id, s)
		}
		// The gate is stored on the disk: a restart does not open it.
		n.crash()
	}
	f.start()
	f.await("all to run again", func() bool {
		for _, n := range f.nodes {
			if n.c.running.Load() == nil && n.c.nonVoter.Load() == nil {
				return false
			}
		}
		return true
	})
	for _, n := range f.nodes {
		if n != whole && n.votes() {
			t.Errorf("%s votes after a restart", n.id)
		}
	}
}
