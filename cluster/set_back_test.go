package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestSlowANodeThatWasSetBackJoinsAgain(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	n := f.grow(base, "n2", f.nodes[0])
	f.ready()
	n.stop()
	snapshot := filepath.Join(base, "snapshot")
	copyTree(t, n.dataDir(), snapshot)
	n.start()
	f.ready().knowLife(n)
	o := f.joinOptions(base, n.id, f.nodes[0], f.token(func(op *fsm.CreateJoinToken) { op.Node, op.Again = n.id, true }))
	self, _ := n.c.dir.Peer(n.id)
	o.Address, o.Gossip, o.Again = self.Address, self.Gossip, true
	if _, err := Join(t.Context(), o); !errors.Is(err, ErrInUse) {
		t.Fatalf("while the node runs: %v", err)
	}
	n.stop()
	if err := errors.Join(os.RemoveAll(o.DataDir), os.Rename(snapshot, o.DataDir)); err != nil {
		t.Fatal(err)
	}
	n.start().refusedAs(t, "palisade join --again")
	wait.Succeeds(t, "the leader knows why the node is silent", func() error {
		var known interface{ Diagnosis() string }
		if _, err := f.nodes[0].c.Ask(t.Context(), n.id, fsm.Query{}); !errors.As(err, &known) {
			return fmt.Errorf("no diagnosis in: %w", err)
		}
		return nil
	})
	stranger := o
	stranger.DataDir = filepath.Join(base, "stranger")
	if _, err := Join(t.Context(), stranger); err == nil || !strings.Contains(err.Error(), "does not have the key") {
		t.Fatalf("another machine with the token: %v", err)
	}
	if _, err := Join(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if off, err := ReadOffline(filepath.Join(n.dataDir(), storeDir), logger(t)); err != nil || !off.Gated {
		t.Errorf("the node may vote with its old store: %v", err)
	}
	n.start()
	f.ready().agree(n.propose(declare("vm", "back")).Index)
}
