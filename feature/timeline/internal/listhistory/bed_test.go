package listhistory

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

func check(t fataler, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// fleet is a state whose clock advances by a minute with each op.
type fleet struct {
	t     fataler
	store *fsm.Store
	now   time.Time
}

func formedState(t testing.TB) *fsm.View {
	f := apitest.New(t)
	f.Form()
	return f.View()
}

func newFleet(t fataler, from *fsm.View) *fleet {
	f := &fleet{t: t, now: from.Time()}
	f.continueFrom(from)
	return f
}

func (f *fleet) continueFrom(v *fsm.View) {
	var err error
	f.store, err = v.Clone()
	check(f.t, err)
}

func (f *fleet) apply(op fsm.Op) {
	f.t.Helper()
	f.now = f.now.Add(time.Minute)
	data, err := fsmtest.Marshal(fsm.Command{Actor: "user:ann", Time: f.now, Format: f.store.View().Writes(), Op: op})
	check(f.t, err)
	results, err := f.store.ApplyBatch([]fsm.Entry{{Index: f.store.View().Index() + 1, Data: data}})
	check(f.t, err)
	for _, r := range append(results, results[0].Items...) {
		if r.Err != nil {
			f.t.Fatalf("%T: %v", op, r.Err)
		}
	}
}

func (f *fleet) put(list string, set fsm.PrefixSet) {
	f.t.Helper()
	ops := slices.Collect(fsm.UploadOps("u", list, "", set))
	for ; len(ops) > 8; ops = ops[8:] {
		f.apply(fsm.Batch{Ops: ops[:8]})
	}
	f.apply(fsm.Batch{Ops: append(ops, fsm.CommitList{Upload: "u", Force: true})})
}

// restore begins a new epoch from an older state.
func (f *fleet) restore(backup *fsm.View, epoch uint64) {
	f.continueFrom(backup)
	f.apply(fsm.BeginEpoch{
		Fleet: apitest.FleetID, Epoch: epoch, How: fsm.EpochRestored, Node: "n1", Address: "192.0.2.1:7420", Gossip: "192.0.2.1:7421",
	})
}

func setOf(prefixes ...netip.Prefix) fsm.PrefixSet {
	var b fsm.PrefixSetBuilder
	for _, p := range prefixes {
		b.Add(p)
	}
	set, _ := b.Set()
	return set
}

func parse(texts ...string) (prefixes []netip.Prefix) {
	for _, text := range texts {
		prefixes = append(prefixes, netip.MustParsePrefix(text))
	}
	return prefixes
}

// node has a journal, and the faults that it can meet.
type node struct {
	*Journal
	fleet     *fleet
	dataDir   string
	ready     chan struct{}
	replaying *fsm.View // if not nil, the older state that the node has
	compacted bool      // the change feed does not reach back
	diskFull  bool
	doubt     string
}

func (f *fleet) newNode(dataDir string) *node {
	n := &node{fleet: f, dataDir: dataDir}
	n.start()
	close(n.ready)
	n.follow()
	return n
}

// start is a start of the agent, which has not caught up yet.
func (n *node) start() {
	n.ready = make(chan struct{})
	n.Journal = New(feature.Node{DataDir: n.dataDir, Log: slog.New(slog.DiscardHandler), CaughtUp: n.ready, View: n.view, Watch: n.watch})
	n.node.Doubt = func() string { return n.doubt }
	n.freeBytes = func() (int64, bool) { return 0, n.diskFull }
}

func (n *node) view() *fsm.View {
	if n.replaying != nil {
		return n.replaying
	}
	return n.fleet.store.View()
}

func (n *node) watch(from uint64) *fsm.Watcher {
	if !n.compacted {
		return n.fleet.store.Watch(from)
	}
	var snapshot bytes.Buffer
	store := fsm.NewStore()
	w := store.Watch(0)
	check(n.fleet.t, n.view().WriteSnapshot(&snapshot))
	check(n.fleet.t, store.Restore(&snapshot))
	return w
}

func (n *node) follow() { n.advance(context.Background(), false) }

func (n *node) history(list string, since time.Time, asked ...netip.Prefix) *History {
	return n.Read(context.Background(), Question{Lists: []string{list}, Addresses: asked, Since: since}, time.Time{})[list]
}

// files returns the paths of the segments, and their total size.
func (n *node) files() (paths []string, size int64) {
	paths, err := filepath.Glob(n.path(segmentPrefix + "*"))
	check(n.fleet.t, err)
	for _, path := range paths {
		info, err := os.Stat(path)
		check(n.fleet.t, err)
		size += info.Size()
	}
	return paths, size
}
