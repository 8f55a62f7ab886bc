package cluster

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func (n *node) dataDir() string { return filepath.Dir(n.dir()) }

// recover makes a stopped node the only member of a new epoch.
func (n *node) recover() Refounded {
	n.t.Helper()
	off, err := ReadOffline(n.dir(), logger(n.t))
	if err != nil {
		n.t.Fatal(err)
	}
	out, err := Refound(context.Background(), RefoundOptions{
		DataDir: n.dataDir(), Actor: "unix:0", How: fsm.EpochRecovered, View: off.State.View(), Index: off.Index, Term: off.Term,
		Node: n.id, Why: "the quorum was lost", Logger: logger(n.t),
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

// outcome waits until Run has ended by itself, and returns its error.
func (n *node) outcome() error {
	n.t.Helper()
	select {
	case err := <-n.ended:
		n.mu.Lock()
		n.c = nil
		n.mu.Unlock()
		return err
	case <-time.After(wait.Patience):
		n.t.Fatalf("Run of %s has not ended", n.id)
	}
	return nil
}

// rejoin waits until a node has heard of a new epoch, and starts it again as its agent would.
func (n *node) rejoin(epoch uint64) {
	n.t.Helper()
	err := n.outcome()
	if superseded, ok := errors.AsType[*peer.SupersededError](err); !ok || superseded.Epoch != epoch {
		n.t.Fatalf("%s ended with %v", n.id, err)
	}
	n.start()
}

// TestSlowOldMajorityComesBack: the fleet was recovered on one node. The others were only believed to be lost. They come back with a
// leader and writes of their own, and give both up.
func TestSlowOldMajorityComesBack(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	survivor := f.follower()
	survivor.propose(declare("vm", "one"))
	f.agree(f.leader().store.View().Index())
	var lost []*node
	for _, n := range f.nodes {
		n.crash()
		if n != survivor {
			lost = append(lost, n)
		}
	}
	found := survivor.recover()
	if found.Epoch != 2 || found.Kept == "" {
		t.Errorf("recovered: %+v", found)
	}
	survivor.start()
	f.await("the survivor to lead", survivor.leads)
	first := survivor.propose(declare("vm", "two")).Index
	if first <= fsm.EpochIndexGap {
		t.Errorf("the new epoch begins with log index %d, which the other nodes may have used in the old epoch", first)
	}
	survivor.crash()

	// While the survivor is away, the others go on as before.
	for _, n := range lost {
		n.start()
	}
	old := &fleet{t: t, nodes: lost, born: f.born}
	l := old.leader()
	l.propose(declare("vm", "lost"))
	survivor.start()
	for _, n := range lost {
		n.rejoin(2)
	}
	f.ready()
	after := survivor.propose(declare("vm", "three"))
	f.agree(after.Index)
	for _, n := range lost {
		if got := owner(n.store, "vm"); got != "three" {
			t.Errorf("%s has %q", n.id, got)
		}
		aside := n.c.Status().Aside
		if len(aside) != 1 || !strings.Contains(aside[0].Why, "epoch 2") {
			t.Errorf("%s set aside %+v", n.id, aside)
		}
		f.await("the gate to open", func() bool { return !n.c.running.Load().transport.Gated.Load() })
	}
	// From now on this is an ordinary fleet, so the survivor may leave.
	f.await("three voters", func() bool { return len(survivor.c.voters()) == 3 })
	survivor.crash()
	f.ready()
	lost[0].propose(declare("vm", "four"))
	// A start does not touch a store that was set aside.
	lost[1].crash()
	lost[1].start()
	survivor.start()
	f.ready()
	if aside := lost[1].c.Status().Aside; len(aside) != 1 {
		t.Errorf("set aside: %+v", aside)
	}
}

// TestSlowCertificatesOfTheLostTimeAreRenewed: the recovered state does not know certificates that were issued after its last entry. The
// nodes that have them can still renew them.
func TestSlowCertificatesOfTheLostTimeAreRenewed(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	survivor := f.follower()
	survivor.crash()
	var lost []*node
	for _, n := range f.nodes {
		if n != survivor {
			lost = append(lost, n)
		}
	}
	renew := func(n *node) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
		defer cancel()
		err := n.c.Renew(ctx)
		for err != nil && ctx.Err() == nil { // the leader may change meanwhile; the agent tries again, too
			err = n.c.Renew(ctx)
		}
		if err != nil {
			t.Errorf("%s: %v", n.id, err)
		}
	}
	for _, n := range lost {
		renew(n)
	}
	for _, n := range lost {
		n.crash()
	}
	survivor.recover()
	survivor.start()
	for _, n := range lost {
		n.start()
		n.rejoin(2)
	}
	f.ready()
	for _, n := range f.nodes {
		previous := n.c.Certificate().Serial
		renew(n)
		renew(n)
		if current := n.c.Certificate().Serial; current <= previous || current <= fsm.EpochIndexGap {
			t.Errorf("%s had certificate %d and has %d", n.id, previous, current)
		}
	}
}

// TestRecoveryWithoutTheSealKeyNamesTheBackup: a non-voter has no seal key, but every backup has it.
func TestRecoveryWithoutTheSealKeyNamesTheBackup(t *testing.T) {
	r := refounding{fleet: &fsm.Fleet{}, o: RefoundOptions{DataDir: t.TempDir()}}
	if err := r.sign(); !errors.Is(err, errNoSeal) || !strings.Contains(err.Error(), "--backup FILE") {
		t.Errorf("%v", err)
	}
}

// TestSlowMembersFindAFleetThatGoesOnElsewhere: a backup was restored on a machine that none of the members knows.
func TestSlowMembersFindAFleetThatGoesOnElsewhere(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	before := f.leader().propose(declare("vm", "one")).Index
	f.agree(before)
	seal, err := os.ReadFile(filepath.Join(f.leader().dataDir(), identity.SealName))
	if err != nil {
		t.Fatal(err)
	}
	old := slices.Clone(f.nodes)
	base, p := diskDir(t), members.Peer{ID: "n9", Address: freePort(t), Gossip: freePort(t)}
	if _, err := Refound(t.Context(), RefoundOptions{
		DataDir: filepath.Join(base, p.ID), Actor: "unix:0", How: fsm.EpochRestored, View: old[0].store.View(),
		Index: before, Term: 9, SealKey: seal,
		Node: p.ID, Address: p.Address, Gossip: p.Gossip, API: "127.0.0.1:1", Why: "a backup was restored", Logger: logger(t),
	}); err != nil {
		t.Fatal(err)
	}
	restored := f.add(p, base).start()
	f.await("the new machine to lead", restored.leads)
	for _, n := range old {
		n.rejoin(2)
	}
	f.agree(restored.propose(declare("vm", "two")).Index)
	// The members also find the new machine again after all nodes were stopped.
	for _, n := range f.nodes {
		n.crash()
	}
	for _, n := range f.nodes {
		n.start()
	}
	f.ready()
	f.agree(restored.propose(declare("vm", "three")).Index)
}

// TestSlowNobodyClaimsAnEpoch: nodes ignore a higher epoch that the authority has not signed.
func TestSlowNobodyClaimsAnEpoch(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	liar := f.follower()
	liar.crash()
	id, err := LoadIdentity(liar.dataDir())
	if err != nil {
		t.Fatal(err)
	}
	other, err := pki.NewAuthority(f.born.fleet, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	forged, err := other.SignEpoch(f.born.fleet, 9, liar.id)
	if err != nil {
		t.Fatal(err)
	}
	if err := id.FollowEpoch(forged); err != nil {
		t.Fatal(err)
	}
	liar.start()
	f.await("the liar to try", func() bool { return liar.c.opened.Load() != nil })
	for deadline := time.Now().Add(3 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, n := range f.nodes {
			if n != liar && n.c.finished.Err() != nil {
				t.Fatalf("%s believed it: %v", n.id, context.Cause(n.c.finished))
			}
		}
	}
	for _, n := range f.nodes {
		if n != liar {
			n.propose(declare("vm", n.id))
		}
	}
	if liar.leads() || liar.c.Status().Quorum {
		t.Error("the liar takes part")
	}
}

// TestRecoverCutShort: after a crash between writing the store and the identity, the node completes the change by itself.
func TestRecoverCutShort(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 1).start().ready()
	n := f.nodes[0]
	n.propose(declare("vm", "one"))
	n.crash()
	file := filepath.Join(n.dataDir(), identity.DirName, "fleet.json")
	before, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	n.recover()
	if err := os.WriteFile(file, before, 0o600); err != nil {
		t.Fatal(err)
	}
	n.start()
	f.ready()
	n.propose(declare("vm", "two"))
	if got := n.c.identity.Epoch(); got != 2 {
		t.Errorf("epoch %d", got)
	}
	n.crash()
	n.start()
	f.ready()
	if owner(n.store, "vm") != "two" || len(n.c.Status().Aside) != 1 {
		t.Errorf("%q, %+v", owner(n.store, "vm"), n.c.Status().Aside)
	}
}

func copyTree(t *testing.T, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	if err := filepath.WalkDir(to, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return os.Chmod(path, 0o600)
	}); err != nil {
		t.Fatal(err)
	}
}

// clone returns a node that runs on a copy of another node's data directory, at another address.
func (f *fleet) clone(n *node, dir string) *node {
	return newNode(f.t, n.id, func(*node) (Options, environment) {
		id, err := LoadIdentity(dir)
		if err != nil {
			f.t.Fatal(err)
		}
		o := Options{
			ID: n.id, Version: "test", Dir: filepath.Join(dir, storeDir), Bind: freePort(f.t), GossipBind: freePort(f.t),
			Identity: id, Logger: logger(f.t).With("node", n.id+"-clone"),
		}
		return o, &realEnvironment{}
	})
}

func (n *node) refusedAs(t *testing.T, what string) {
	t.Helper()
	err := n.outcome()
	if refused, ok := errors.AsType[*peer.RefusedError](err); !ok || !strings.Contains(refused.Why, what) ||
		!strings.Contains(refused.Why, "join under a new id") {
		t.Errorf("it ended with %v, want a refusal with %q", err, what)
	}
}

// TestSlowCopiedNodeIsRefused: if a node exists twice, only the original takes part, also while the original is stopped.
func TestSlowCopiedNodeIsRefused(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	n := f.follower()
	n.propose(declare("vm", "one"))
	base := diskDir(t)
	copyTree(t, n.dataDir(), filepath.Join(base, "live"))
	clone := f.clone(n, filepath.Join(base, "live")).start()
	clone.refusedAs(t, "runs elsewhere at this moment")
	// The copy is started several times. Its number of starts must not outgrow the original's.
	for range 3 {
		clone.start()
		clone.refusedAs(t, "runs elsewhere at this moment")
	}
	n.propose(declare("vm", "two"))
	if n.c.finished.Err() != nil {
		t.Errorf("the original no longer takes part: %v", context.Cause(n.c.finished))
	}

	// After another start of the original, the copy is refused because its start is not newer than the original's, whether the original runs
	// or not.
	n.stop()
	n.start()
	f.ready()
	f.knowLife(n)
	n.stop()
	clone.start()
	clone.refusedAs(t, "seen before")
	n.start()
	f.ready()
	n.stop()
	clone.start()
	clone.refusedAs(t, "this is its start")
	n.start()
	f.ready()

	// The copy is also refused after all nodes were restarted, when only the replicated state knows how often the original was started.
	gen := n.c.identity.Generation()
	f.leader().propose(fsm.Command{Actor: "node:" + n.id,
		Op: fsm.PutNode{Node: fsm.Node{ID: n.id, Membership: fsm.Membership{Generation: gen}}}})
	for _, n := range f.nodes {
		n.stop()
	}
	for _, other := range f.nodes {
		if other != n {
			other.start()
		}
	}
	f.leader()
	clone.start()
	clone.refusedAs(t, "this is its start")
	n.start()
	f.ready()
	n.propose(declare("vm", "three"))
}

// knowLife waits until all other nodes accept the present incarnation of a node. A node that was too busy to check it accepts it later.
func (f *fleet) knowLife(n *node) {
	f.t.Helper()
	f.await(n.id+" to begin", func() bool { return n.c.opened.Load() != nil })
	for _, other := range f.nodes {
		if other != n && other.alive() {
			f.await(other.id+" to know the life of "+n.id, func() bool {
				_, err := n.c.helloTo(f.t.Context(), other.id)
				return err == nil
			})
		}
	}
}

// TestABelievedCopyIsRefusedOnceTheStateKnows: nodes accepted a copy while the original was away, before they had read how often the
// original was started. The copy must not stay for good.
func TestABelievedCopyIsRefusedOnceTheStateKnows(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	n := f.follower()
	base := filepath.Join(diskDir(t), "copy")
	copyTree(t, n.dataDir(), base)
	n.stop()
	clone := f.clone(n, base).start()
	f.knowLife(clone)
	l := f.leader()
	conn := clone.raftConn(l)
	l.propose(fsm.Command{Actor: "node:" + n.id, Op: fsm.PutNode{Node: fsm.Node{ID: n.id, Membership: fsm.Membership{Generation: 5}}}})
	clone.refusedAs(t, "this is its start")
	if err := conn.SetReadDeadline(time.Now().Add(wait.Patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection of the copy's stays open: %v", err)
	}
}

// raftConn opens a raft connection to another node. The test holds this connection, not the node's Cluster.
func (n *node) raftConn(to *node) net.Conn {
	n.t.Helper()
	peer, _ := n.c.dir.Peer(to.id)
	conn, err := tls.Dial("tcp", peer.Address, n.c.identity.ClientConfig(n.c.dir, to.id, identity.ProtoRaft))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = conn.Close() })
	if err := n.c.identity.SendProof(n.t.Context(), conn); err != nil {
		n.t.Fatal(err)
	}
	answer := make([]byte, 1)
	if _, err := conn.Write(n.greeting()); err != nil {
		n.t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, answer); err != nil || answer[0] != 0 {
		n.t.Fatalf("%s refuses to speak raft with %s: %v", to.id, n.id, err)
	}
	return conn
}

// greeting is what a node sends before it speaks raft: its epoch and incarnation.
func (n *node) greeting() []byte {
	me := n.c.contacts.Self()
	b := binary.BigEndian.AppendUint64(nil, me.Epoch)
	b = binary.BigEndian.AppendUint64(b, me.Generation)
	return binary.BigEndian.AppendUint64(b, me.Instance)
}

// introduce adds the node's epoch and incarnation to the headers of a call.
func (n *node) introduce(h http.Header) {
	me := n.c.contacts.Self()
	h.Set("Palisade-Self", fmt.Sprintf("%d %d %016x", me.Epoch, me.Generation, me.Instance))
}

// TestSlowABusyNodeIsNotTakenForDead: something accepts connections at the original's address but does not answer in time. Then no copy is
// accepted. Otherwise some nodes would accept the copy, others would not, and both would take part.
func TestSlowABusyNodeIsNotTakenForDead(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3).start().ready()
	n := f.follower()
	base := filepath.Join(diskDir(t), "copy")
	copyTree(t, n.dataDir(), base)
	p, _ := n.c.dir.Peer(n.id)
	n.stop()
	busy, err := net.Listen("tcp", p.Address) // like a process that hangs: the kernel accepts connections, and nobody answers
	if err != nil {
		t.Fatal(err)
	}
	clone := f.clone(n, base).start()
	f.await("the copy to begin", func() bool { return clone.c.opened.Load() != nil })
	for _, other := range f.nodes {
		if other == n {
			continue
		}
		for range 2 { // longer than any caller waits by itself
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			if _, err := peer.Hello.Call(ctx, clone.c.rpc, other.id, &peerpb.HelloRequest{Node: n.id}); err == nil {
				t.Errorf("%s accepted the copy", other.id)
			}
			cancel()
		}
	}
	busy.Close()
	n.start()
	clone.refusedAs(t, "copy")
	f.ready()
	n.propose(declare("vm", "one"))
}

// TestTheDeadDoNotKeepTheNewEpochFromTheLiving: after a recovery most nodes may be dead, and the others must still hear of the new epoch.
func TestTheDeadDoNotKeepTheNewEpochFromTheLiving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := make([]string, 0, 1000)
		for i := range cap(ids) {
			ids = append(ids, fmt.Sprintf("n%d", i))
		}
		begin := time.Now()
		var after time.Duration
		got := reached(ids, func(id string) bool {
			if id == ids[999] {
				after = time.Since(begin)
				return true
			}
			time.Sleep(helloTime) // virtual
			return false
		})
		if !slices.Equal(got, ids[999:]) || after > time.Minute {
			t.Errorf("after %s it has reached %v", after, got)
		}
	})
}

// TestANewNodeHasNothingToSetAside: the store of a node that joins after a recovery is empty and belongs to no epoch yet.
func TestANewNodeHasNothingToSetAside(t *testing.T) {
	dir := filepath.Join(diskDir(t), storeDir)
	i := bear(t, threePeers()).identity("n3", false)
	if err := i.FollowEpoch(&pki.EpochProof{Epoch: 2}); err != nil {
		t.Fatal(err)
	}
	d, err := openEpoch(logstore.Options{Dir: dir, Node: "n9", Epoch: 2, Stuck: time.Minute,
		Fatal: func(err error) { t.Error(err) }, Logger: logger(t)}, i)
	if err != nil {
		t.Fatal(err)
	}
	if epoch, _, err := d.Epoch(); epoch != 2 || err != nil {
		t.Errorf("the store is of epoch %d, %v", epoch, err)
	}
	if aside := logstore.ListAside(dir); len(aside) != 0 {
		t.Errorf("set aside: %+v", aside)
	}
	if err := d.Close(); err != nil {
		t.Error(err)
	}
}
