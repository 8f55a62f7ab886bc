package logstore

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// crashingKeys loses all writes of a vote after the first few.
type crashingKeys struct {
	raft.StableStore
	writes int
}

func (c *crashingKeys) write(key []byte, do func() error) error {
	if string(key) != keyTerm {
		if c.writes--; c.writes < 0 {
			return errors.New("crashed")
		}
	}
	return do()
}

func (c *crashingKeys) Set(key, val []byte) error {
	return c.write(key, func() error { return c.StableStore.Set(key, val) })
}

func (c *crashingKeys) SetUint64(key []byte, val uint64) error {
	return c.write(key, func() error { return c.StableStore.SetUint64(key, val) })
}

// askForVote starts raft on a store, asks for its vote, and stops it.
func askForVote(t *testing.T, logs raft.LogStore, keys raft.StableStore, candidate string, term, lastIndex uint64) bool {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "n1", hclog.NewNullLogger()
	_, voter := raft.NewInmemTransport("n1")
	_, asker := raft.NewInmemTransport(raft.ServerAddress(candidate))
	asker.Connect("n1", voter)
	r, err := raft.NewRaft(conf, &raft.MockFSM{}, logs, keys, raft.NewInmemSnapshotStore(), voter)
	must(t, err)
	req := raft.RequestVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(candidate), Addr: []byte(candidate)},
		Term:      term, LastLogIndex: lastIndex, LastLogTerm: 1,
	}
	var resp raft.RequestVoteResponse
	must(t, asker.RequestVote("n1", "n1", &req, &resp), r.Shutdown().Error())
	return resp.Granted
}

// TestACrashDuringAVoteElectsNobodyElse: n1 has voted for n2 in term 2, and crashes while it votes for n3 in term 3. If the term of the
// new vote were stored with the old candidate, n2 would get that vote "again", without a check of its log (raft pull request 747).
//
// The store is then also read without this package, as older releases read it.
func TestACrashDuringAVoteElectsNobodyElse(t *testing.T) {
	wrapped := func(keys raft.StableStore) raft.StableStore {
		return &stable{dog: newWatchdog("x", time.Second, nil), inner: keys}
	}
	for writes := range 3 {
		synctest.Test(t, func(t *testing.T) {
			disk := raft.NewInmemStore()
			must(t, disk.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
			if !askForVote(t, disk, disk, "n2", 2, 2) {
				t.Fatal("n2 gets no vote in term 2")
			}
			granted := askForVote(t, disk, wrapped(&crashingKeys{disk, writes}), "n3", 3, 2)
			if granted != (writes == 2) {
				t.Errorf("after %d writes: granted is %t", writes, granted)
			}
			for _, keys := range []raft.StableStore{wrapped(disk), disk} {
				if askForVote(t, disk, keys, "n2", 3, 1) {
					t.Errorf("after %d writes: n2 gets a vote although it lacks an entry", writes)
				}
				if askForVote(t, disk, keys, "n3", 2, 2) {
					t.Errorf("after %d writes: n3 gets a second vote of term 2", writes)
				}
				if granted && askForVote(t, disk, keys, "n2", 3, 2) {
					t.Errorf("after %d writes: n2 gets a second vote of term 3", writes)
				}
			}
			if !askForVote(t, disk, wrapped(disk), "n3", 3, 2) {
				t.Errorf("after %d writes: n3 gets no vote when it asks again", writes)
			}
		})
	}
}
