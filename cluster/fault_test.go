package cluster

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/fsm"
)

// faultyLogs makes appends fail or hang when the test wants it, as a real disk could.
type faultyLogs struct {
	raft.LogStore
	fail atomic.Bool
	hang atomic.Pointer[chan struct{}]
}

func (l *faultyLogs) StoreLogs(logs []*raft.Log) error {
	if ch := l.hang.Load(); ch != nil {
		<-*ch
	}
	if l.fail.Load() {
		return syscall.EIO
	}
	return l.LogStore.StoreLogs(logs)
}

// faultyFleet is a memFleet whose disks can be made to fail.
func faultyFleet(t *testing.T, n int, tune ...func(w *memEnvironment, o *Options)) (*fleet, map[string]*faultyLogs) {
	disks := map[string]*faultyLogs{}
	f, _ := memFleet(t, n, append(tune, func(w *memEnvironment, _ *Options) {
		l := &faultyLogs{LogStore: w.store.logs}
		disks[w.id] = l
		w.logs = l
	})...)
	return f, disks
}

func TestFailingStoreEndsTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disks := faultyFleet(t, 3)
		f.start().ready()
		l := f.leader()
		disks[l.id].fail.Store(true)
		_, err := l.c.Propose(within(t, 10*time.Second), declare("vm", "one"))
		if !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("a write on a failing disk: %v", err)
		}
		fatal := <-l.fatal
		if !errors.Is(fatal, syscall.EIO) || !strings.Contains(fatal.Error(), "in memory: append to the log") {
			t.Errorf("Fatal was called with %v", fatal)
		}
		// A failed sync is final, even if the disk seems to work again.
		disks[l.id].fail.Store(false)
		d := l.c.running.Load().disk
		if err := d.Logs.StoreLog(&raft.Log{Index: 100, Term: 9}); !errors.Is(err, syscall.EIO) {
			t.Errorf("after a failure the store answers %v", err)
		}
		l.crash()
		f.ready()
		f.follower().propose(declare("vm", "two"))
		f.stopVirtual()
	})
}

func TestHangingStoreEndsTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disks := faultyFleet(t, 3)
		f.start().ready()
		l := f.leader()
		release := make(chan struct{})
		disks[l.id].hang.Store(&release)
		begin := time.Now()
		// Nobody writes, so only the leader's own barrier can detect the failure.
		fatal := <-l.fatal
		if !strings.Contains(fatal.Error(), "the disk hangs") {
			t.Errorf("Fatal was called with %v", fatal)
		}
		if took := time.Since(begin); took > 14*time.Second {
			t.Errorf("a hung disk was noticed after %s", took)
		}
		close(release)
		l.crash()
		f.leader()
		f.stopVirtual()
	})
}

func TestLeaderThatCannotCommitEndsTheProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disks := faultyFleet(t, 3, func(_ *memEnvironment, o *Options) { o.Timing.StuckIO = time.Hour })
		f.start().ready()
		l := f.leader()
		// The disks of the followers hang, but the followers still answer heartbeats.
		release := make(chan struct{})
		for _, n := range f.nodes {
			if n != l {
				disks[n.id].hang.Store(&release)
			}
		}
		begin := time.Now()
		select {
		case fatal := <-l.fatal:
			if !strings.Contains(fatal.Error(), "committed nothing") {
				t.Errorf("Fatal was called with %v", fatal)
			}
			if took := time.Since(begin); took < 10*time.Second || took > 15*time.Second { // its next barrier is up to 5 s away
				t.Errorf("after %s", took)
			}
		case <-time.After(time.Minute):
			if l.leads() {
				t.Error("a leader that commits nothing leads on")
			}
		}
		close(release)
		f.stopVirtual()
	})
}

func TestHaltedStateStaysAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		f.start().ready()
		l := f.leader()
		before := l.propose(declare("vm", "one"))
		// An entry of a later version: a command with a field (1000) that this version does not know.
		data, err := fsm.MarshalCommand(declare("vm", "future"))
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = l.c.running.Load().raft.Apply(append(data, 0xc0, 0x3e, 1), time.Second).Error() }()
		f.await("the states to halt", func() bool {
			for _, n := range f.nodes {
				if n.store.Halted() == nil {
					return false
				}
			}
			return true
		})
		time.Sleep(time.Minute) // virtual
		for _, n := range f.nodes {
			s := n.c.Status()
			if s.CaughtUp || s.Applied != before.Index || !s.Quorum {
				t.Errorf("status of %s: %+v", n.id, s)
			}
			if owner(n.store, "vm") != "one" {
				t.Errorf("%s lost its state", n.id)
			}
			if _, err := n.c.Propose(within(t, 5*time.Second), declare("vm", "two")); !errors.Is(err, fsm.ErrUnavailable) {
				t.Errorf("Propose on %s: %v", n.id, err)
			}
			if len(n.fatal) > 0 {
				t.Errorf("%s would have ended: %v", n.id, <-n.fatal)
			}
			// After a snapshot, raft could remove the entry that a newer version has yet to apply.
			if err := n.c.running.Load().raft.Snapshot().Error(); err == nil {
				t.Errorf("%s took a snapshot of a halted state", n.id)
			}
		}
		f.stopVirtual()
	})
}

// TestAHaltedNodeDoesNotLead: the state machine of one node has halted, for example because an older version was installed. As the leader,
// the node would refuse every write.
func TestAHaltedNodeDoesNotLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := memFleet(t, 3)
		f.start().ready()
		l := f.leader()
		l.propose(declare("vm", "one"))
		halt(t, l)
		f.await("the node to lead no more", func() bool { return !l.leads() })
		next := f.leader()
		next.propose(declare("vm", "two"))
		next.crash()
		// The halted node may be elected, because its log may have entries that the other node lacks. Then it hands over the leadership.
		f.await("the last one to lead", func() bool { return !l.leads() && f.leader() != l })
		f.leader().propose(declare("vm", "three"))
		f.stopVirtual()
	})
}

// halt makes a node apply an entry of a later version, which halts its state machine.
func halt(t *testing.T, n *node) {
	t.Helper()
	data, err := fsm.MarshalCommand(declare("vm", "future"))
	if err != nil {
		t.Fatal(err)
	}
	_, _ = n.store.ApplyBatch([]fsm.Entry{{Index: n.store.View().Index() + 1, Data: append(data, 0xc0, 0x3e, 1)}})
	if n.store.Halted() == nil {
		t.Fatal("the entry of a later version did not halt the state machine")
	}
}

func TestProposeHonoursTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, net := memFleet(t, 3)
		f.start().ready()
		l, n := f.leader(), f.follower()
		for _, other := range f.nodes {
			if other != l {
				net.cut(other.id, true)
			}
		}
		for _, on := range []*node{l, n} {
			for _, key := range []string{"", "k"} {
				cmd := declare("vm", "x")
				cmd.Key = key
				ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
				begin := time.Now()
				_, err := on.c.Propose(ctx, cmd)
				cancel()
				if took := time.Since(begin); took > 310*time.Millisecond || err == nil {
					t.Errorf("%v after %s", err, took)
				}
				if !errors.Is(err, fsm.ErrUnknown) && !errors.Is(err, fsm.ErrUnavailable) {
					t.Errorf("the error is neither ErrUnknown nor ErrUnavailable: %v", err)
				}
			}
		}
		// A write with a key and without a deadline ends after Timing.Propose.
		cmd := declare("vm", "x")
		cmd.Key = "k2"
		begin := time.Now()
		_, err := l.c.Propose(context.Background(), cmd)
		if took := time.Since(begin); err == nil || took > 10*time.Second+time.Second {
			t.Errorf("%v after %s", err, took)
		}
		f.stopVirtual()
	})
}
