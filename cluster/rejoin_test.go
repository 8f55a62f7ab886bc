package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestWhoIsAdmittedAgainIsNoCopy: a node joins and runs, and then loses its identity except for the key. It joins again with the same
// token. The others do not take it for a copy of its earlier incarnation, although the state does not have that incarnation yet.
func TestWhoIsAdmittedAgainIsNoCopy(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	o := f.joinOptions(base, "n2", f.nodes[0], f.token())
	if _, err := Join(within(t, wait.Patience), o); err != nil {
		t.Fatal(err)
	}
	n := f.add(members.Peer{ID: "n2", Address: o.Address, Gossip: o.Gossip}, base).start()
	f.ready()
	n.crash()
	for _, name := range []string{"fleet.json", "node.crt", "peers.json"} {
		if err := os.Remove(filepath.Join(base, "n2", identity.DirName, name)); err != nil {
			t.Fatal(err)
		}
	}
	if m, _ := f.nodes[0].store.View().Node("n2"); m.Generation != 0 {
		t.Fatalf("the state knows of start %d: this tests nothing", m.Generation)
	}
	if _, err := Join(within(t, wait.Patience), o); err != nil {
		t.Fatal(err)
	}
	n.start()
	f.ready().agree(n.propose(declare("vm", "two")).Index)
}

// TestSlowAMemberComesBackWithItsKey: a node was away until its certificate ended. Its peers refuse it. With a token for this node alone,
// it gets a new certificate for its old key, and its agent continues. Nobody else gets a certificate by that token.
func TestSlowAMemberComesBackWithItsKey(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	f.grow(base, "n2", f.nodes[0])
	f.ready()
	o := f.joinOptions(base, "n3", f.nodes[1], f.token())
	if _, err := Join(within(t, wait.Patience), o); err != nil {
		t.Fatal(err)
	}
	f.expire(o.DataDir)
	n3 := f.add(members.Peer{ID: "n3", Address: o.Address, Gossip: o.Gossip}, base).start()
	if refused, ok := errors.AsType[*peer.RefusedError](n3.outcome()); !ok ||
		!strings.Contains(refused.Why, `"palisade join-token create --node n3 --again"`) {
		t.Fatalf("a node whose certificate has ended: %+v", refused)
	}
	fleetJSON := filepath.Join(o.DataDir, identity.DirName, "fleet.json")
	identityBefore, err := os.ReadFile(fleetJSON)
	if err != nil {
		t.Fatal(err)
	}
	member, _ := f.leader().store.View().Node("n3")

	forMember := func(op *fsm.CreateJoinToken) { op.Node, op.Again = op.Node+"n3", true }
	other, _ := formed(t)
	foreign := other.token()
	before := other.leader().store.View().Index()
	stolen := o
	stolen.DataDir = filepath.Join(base, "thief")
	for name, c := range map[string]struct {
		o       JoinOptions
		token   pki.JoinToken
		code    fsm.Code
		message string
	}{
		"a token for new nodes": {o, f.token(), fsm.CodeNodeExists, "--again"},
		"a token for another member": {o, f.token(func(op *fsm.CreateJoinToken) { op.Node, op.Again = "n2", true }),
			fsm.CodeTokenBound, "for node n2 only"},
		"another machine":       {stolen, f.token(forMember), fsm.CodeConflict, "does not have the key of node n3"},
		"another fleet's token": {o, foreign, "", "of another fleet"},
		"at another fleet's address": {func() JoinOptions { o := o; o.Remote = other.nodes[0].c.dir.Now().All["n1"].Address; return o }(),
			foreign, "", "this node is of the fleet"},
		"as another node": {func() JoinOptions { o := o; o.Node = "n4"; return o }(), f.token(), "",
			`holds the identity of node "n3"`},
	} {
		c.o.Token = c.token
		_, err := Join(within(t, wait.Patience), c.o)
		var refused *fsm.Error
		if errors.As(err, &refused) && refused.Code != c.code || c.code != "" && refused == nil ||
			err == nil || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if index := other.leader().store.View().Index(); index != before {
		t.Errorf("the other fleet's log has grown from %d to %d", before, index)
	}

	o.Token = f.token(forMember)
	got, err := Join(within(t, wait.Patience), o)
	if err != nil || !got.Again || got.Node != "n3" || time.Until(got.NotAfter) < 80*24*time.Hour {
		t.Fatalf("came back: %+v, %v", got, err)
	}
	if identityAfter, err := os.ReadFile(fleetJSON); err != nil || !bytes.Equal(identityAfter, identityBefore) {
		t.Errorf("what the node knows of itself was changed from %s to %s, %v", identityBefore, identityAfter, err)
	}
	f.voters = 3
	n3.start()
	f.ready()
	res := n3.propose(declare("vm", "back"))
	f.agree(res.Index)
	node, _ := f.leader().store.View().Node("n3")
	if node.Serial <= member.Serial || node.KeyHash != member.KeyHash || !node.JoinedAt.Equal(member.JoinedAt) {
		t.Errorf("was %+v, is %+v", member.Membership, node.Membership)
	}
	o.Token = f.token(forMember)
	if _, err := Join(within(t, wait.Patience), o); !errors.Is(err, ErrHasIdentity) || !strings.Contains(err.Error(), "renews itself") {
		t.Errorf("with a certificate that is good: %v", err)
	}
}

// TestARunningNodeTakesItsNewCertificate: after "palisade join" the agent needs no restart. It refuses a certificate of another node.
func TestARunningNodeTakesItsNewCertificate(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	f.grow(base, "n2", f.nodes[0])
	f.ready()
	n2, dir := f.nodes[1], filepath.Join(base, "n2")
	if changed, err := n2.c.Reload(); changed || err != nil {
		t.Fatalf("nothing is new on the disk: %v, %v", changed, err)
	}
	certificate := n2.c.Certificate()
	f.sign(dir, "n2", certificate.Serial+1, time.Now())
	if changed, err := n2.c.Reload(); !changed || err != nil || n2.c.Certificate().Serial != certificate.Serial+1 {
		t.Errorf("took %+v, %v", n2.c.Certificate(), err)
	}
	f.sign(dir, "n9", certificate.Serial+2, time.Now())
	if changed, err := n2.c.Reload(); changed || err == nil || n2.c.Certificate().Node != "n2" {
		t.Errorf("became %+v, %v", n2.c.Certificate(), err)
	}
}

// TestACertificateEndsWhileItsNodeRuns: the node is refused from then on. When it comes back with a new certificate, it is not taken for a
// copy.
func TestACertificateEndsWhileItsNodeRuns(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	f.grow(base, "n2", f.nodes[0])
	f.grow(base, "n3", f.nodes[0])
	f.ready()
	n, dir := f.nodes[2], filepath.Join(base, "n3")
	f.knowLife(n)
	certificate := n.c.Certificate()
	f.sign(dir, n.id, certificate.Serial+1, time.Now().Add(-2*time.Hour))
	if changed, err := n.c.Reload(); !changed || err != nil {
		t.Fatalf("its certificate has not ended: %v, %v", changed, err)
	}
	for _, other := range f.nodes[:2] { // otherwise the node would go on over open connections
		other.crash()
		other.start()
	}
	f.await("its peers to refuse it", func() bool {
		for _, other := range f.nodes[:2] {
			_, _ = n.c.helloTo(t.Context(), other.id)
		}
		return n.c.finished.Err() != nil
	})
	if refused, ok := errors.AsType[*peer.RefusedError](n.outcome()); !ok || !strings.Contains(refused.Why, "expired at") {
		t.Fatalf("it ended with %v", refused)
	}
	f.sign(dir, n.id, certificate.Serial+2, time.Now())
	n.start()
	f.ready().agree(n.propose(declare("vm", "back")).Index)
}

// expire replaces a node's certificate by an expired one.
func (f *fleet) expire(dataDir string) {
	f.t.Helper()
	i, err := LoadIdentity(dataDir)
	if err != nil {
		f.t.Fatal(err)
	}
	f.sign(dataDir, i.Node(), i.Certificate().Serial, time.Now().Add(-2*time.Hour))
}

// sign writes a new certificate for a node's key to its disk. It is valid for an hour.
func (f *fleet) sign(dataDir, node string, serial uint64, at time.Time) {
	f.t.Helper()
	i, err := LoadIdentity(dataDir)
	if err != nil {
		f.t.Fatal(err)
	}
	request, err := pki.Request(i.Key())
	if err != nil {
		f.t.Fatal(err)
	}
	leader := f.leader().c
	a, _, err := leader.authority(leader.store.View())
	if err != nil {
		f.t.Fatal(err)
	}
	leaf, err := a.IssueNode(request, pki.NodeTerms{Fleet: i.Fleet(), Node: node, Serial: serial, Lifetime: time.Hour}, at)
	if err != nil {
		f.t.Fatal(err)
	}
	c, err := identity.NewCredentials(i.Key(), a.Chain(leaf))
	if err == nil {
		err = c.Save(i.Dir())
	}
	if err != nil {
		f.t.Fatal(err)
	}
}
