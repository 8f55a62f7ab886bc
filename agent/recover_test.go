package agent

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// stoppedNode is the data directory of a fleet's only node.
type stoppedNode struct {
	t   *testing.T
	cfg Config
	log *slog.Logger
}

// newStoppedNode returns a node with one VM in a snapshot, and another in the log after it.
func newStoppedNode(t *testing.T) *stoppedNode {
	n := &stoppedNode{t: t, cfg: Config{DataDir: t.TempDir()}, log: slog.New(slog.DiscardHandler)}
	_, err := cluster.Form(cluster.FormOptions{DataDir: n.cfg.DataDir, Actor: "unix:0", Node: "n1", Address: "127.0.0.1:7420",
		Gossip: "127.0.0.1:7421", Commands: []fsm.Op{fsm.DeclareVM{ID: "early"}}, Logger: n.log})
	n.must(err)
	n.snapshot("n1")
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Now(), Actor: "unix:0", Op: fsm.DeclareVM{ID: "latest-vm"}})
	n.must(err)
	n.open(1, func(s *logstore.Store) error {
		return s.Logs.StoreLog(&raft.Log{Index: 4, Term: 1, Data: data})
	})
	return n
}

func (n *stoppedNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// open opens the store as the agent does in an epoch, which sets a damaged one aside.
func (n *stoppedNode) open(epoch uint64, use func(*logstore.Store) error) {
	n.t.Helper()
	s, err := logstore.Open(logstore.Options{Dir: n.cfg.storeDir(), Node: "n1", Epoch: epoch, Stuck: time.Minute, Logger: n.log})
	n.must(err)
	n.must(errors.Join(use(s), s.Close()))
}

func (n *stoppedNode) start() { n.open(1, func(*logstore.Store) error { return nil }) }

// snapshot saves the state that the node can read, with one voter.
func (n *stoppedNode) snapshot(voter string) {
	n.t.Helper()
	off, err := readOffline(&n.cfg, n.log)
	n.must(err)
	n.open(1, func(s *logstore.Store) error {
		voters := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(voter), Address: raft.ServerAddress(voter)}}}
		_, encoder := raft.NewInmemTransport("")
		sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, off.Index, off.Term, voters, off.Index, encoder)
		if err != nil {
			return err
		}
		return logstore.WriteSnapshot(off.State.View(), sink)
	})
}

func (n *stoppedNode) file(pattern string) string {
	n.t.Helper()
	paths, err := filepath.Glob(filepath.Join(n.cfg.DataDir, pattern))
	if len(paths) != 1 {
		n.t.Fatalf("%s matches %v: %v", pattern, paths, err)
	}
	return paths[0]
}

func (n *stoppedNode) damageVotes() { n.must(os.Truncate(n.file("raft/raft.db"), 4096)) }

func (n *stoppedNode) lose() {
	n.damageVotes()
	n.start()
}

func TestRecoverUsesWhatIsIntact(t *testing.T) {
	for name, c := range map[string]struct {
		happen   func(*stoppedNode)
		salvaged string // pattern of the store that is read; empty for the node's intact one
		gated    bool
		refused  string
	}{
		"nothing":              {happen: func(*stoppedNode) {}},
		"raft.db is damaged":   {happen: (*stoppedNode).damageVotes, salvaged: "raft"},
		"raft.db is gone":      {happen: func(n *stoppedNode) { n.must(os.Remove(n.file("raft/raft.db"))) }, salvaged: "raft"},
		"it is also set aside": {happen: (*stoppedNode).lose, salvaged: "raft.aside-*"},
		"the empty store is damaged too": {salvaged: "raft.aside-0", happen: func(n *stoppedNode) {
			n.lose()
			n.must(os.Rename(n.file("raft.aside-*"), n.cfg.storeDir()+".aside-0"))
			n.lose()
		}},
		"a leader has sent as much": {gated: true, happen: func(n *stoppedNode) { n.lose(); n.snapshot("n1") }},
		"so it has to a standby":    {happen: func(n *stoppedNode) { n.lose(); n.snapshot("n2") }},
		"the old store is not needed": {gated: true, happen: func(n *stoppedNode) {
			n.lose()
			n.snapshot("n1")
			n.must(os.RemoveAll(n.file("raft.aside-*/log")))
		}},
		"the fleet is in a later epoch": {refused: "store is empty", happen: func(n *stoppedNode) {
			n.damageVotes()
			n.open(2, func(*logstore.Store) error { return nil })
		}},
		"the log is gone": {refused: "is gone; keep its files", happen: func(n *stoppedNode) {
			n.lose()
			n.must(os.RemoveAll(n.file("raft.aside-*/log")))
		}},
		"the log's metadata is empty": {refused: "is gone; keep its files", happen: func(n *stoppedNode) {
			n.damageVotes()
			n.must(os.Truncate(n.file("raft/log/*.db"), 0))
		}},
		"the snapshot is damaged": {refused: "keep its files", happen: func(n *stoppedNode) {
			path := n.file("raft/snapshots/*/state.bin")
			content, err := os.ReadFile(path)
			n.must(err)
			n.must(os.WriteFile(path, bytes.Repeat([]byte{1}, len(content)), 0o600))
			n.start()
		}},
		"only a damaged raft.db is left": {refused: "damaged", happen: func(n *stoppedNode) {
			n.damageVotes()
			n.must(errors.Join(os.RemoveAll(n.file("raft/log")), os.RemoveAll(n.file("raft/snapshots"))))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newStoppedNode(t)
			c.happen(n)
			p, err := PlanRecover(n.cfg, n.log)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Fatalf("got %v, want a refusal with %q", err, c.refused)
				}
				return
			}
			n.must(err)
			if p.VMs != 2 || p.Index != 4 || p.Gated != c.gated {
				t.Errorf("the plan is %+v", p)
			}
			if (p.Salvaged != nil) != (c.salvaged != "") || p.Salvaged != nil && p.Salvaged.Path != n.file(c.salvaged) {
				t.Errorf("it is read from %+v, want %q", p.Salvaged, c.salvaged)
			}
			_, err = p.Do(t.Context(), "unix:0", nil)
			n.must(err)
			if after, err := PlanRecover(n.cfg, n.log); err != nil || after.VMs != 2 || after.Salvaged != nil || after.Epoch != 3 {
				t.Errorf("after the recovery: %+v, %v", after, err)
			}
		})
	}
}
