package test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowTheMajorityNamesTheNodeWithAWrongState: only that node is told to discard its store, and only while a majority runs. Following
// the advice brings the lost block back.
func TestSlowTheMajorityNamesTheNodeWithAWrongState(t *testing.T) {
	l := newLab(t, fleet.Options{Nodes: 3})
	customers := l.newCustomers(t, "guest1", "guest2")
	const wrong, intact, third = "node-1", "node-2", "node-3"
	do := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	ctx, store := t.Context(), filepath.Join(l.Dir(), wrong, "data", "raft")
	l.Block(t, wrong, client.Target{Prefix: "198.51.100.77"})
	do(l.KillAgent(ctx, wrong, syscall.SIGTERM), l.KillAgent(ctx, third, syscall.SIGTERM))
	do(rewriteLog(store, []byte{198, 51, 100, 77}, []byte{198, 51, 100, 76}), l.LaunchAgent(ctx, wrong))
	l.shows(t, intact, wrong, "state_disputed", "keep every node's store")
	l.shows(t, intact, intact, "state_disputed", "keep every node's store")

	do(l.StartAgent(ctx, third))
	l.shows(t, intact, wrong, "state_differs", "node-2 and node-3")
	l.ended(t, intact, intact, "state_disputed")
	l.Eventually(t, "an intact node leads", func() error {
		status, err := l.Clients[intact].Status(ctx)
		if err == nil && status.Leader != intact && status.Leader != third {
			return errors.New("the leader is " + status.Leader)
		}
		return err
	})
	for _, node := range []string{intact, third} {
		if strings.Contains(l.log(t, node), "state_differs") {
			t.Errorf("%s was told to discard its store", node)
		}
	}

	do(l.KillAgent(ctx, wrong, syscall.SIGTERM), os.RemoveAll(store))
	customers.change(intact)
	do(l.StartAgent(ctx, wrong))
	l.Eventually(t, "the block is back", func() error {
		if rules := l.Ruleset(t, wrong); !strings.Contains(rules, "198.51.100.77") || strings.Contains(rules, "198.51.100.76") {
			return errors.New(rules)
		}
		return nil
	})
	customers.check(intact)
}

// rewriteLog changes entries of a stopped node and gives them valid checksums, as a memory error would.
func rewriteLog(dir string, from, to []byte) error {
	s, err := logstore.OpenStopped(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	last, err := s.Logs.LastIndex()
	var entries []*raft.Log
	for i := range last {
		entry := &raft.Log{}
		err = errors.Join(err, s.Logs.GetLog(i+1, entry))
		entry.Data = bytes.ReplaceAll(entry.Data, from, to)
		entries = append(entries, entry)
	}
	return errors.Join(err, s.Logs.DeleteRange(1, last), s.Logs.StoreLogs(entries), s.Close())
}
