package cluster

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// formed returns a fleet that Form has created, with its first node running.
func formed(t *testing.T) (*fleet, string) {
	t.Helper()
	base := diskDir(t)
	f := &fleet{t: t, voters: 1}
	p := members.Peer{ID: "n1", Address: freePort(f.t), Gossip: freePort(f.t)}
	got, err := Form(FormOptions{
		DataDir: filepath.Join(base, p.ID), Actor: "unix:0", Node: p.ID, Address: p.Address, Gossip: p.Gossip,
		Commands: []fsm.Op{fsm.DeclareVM{ID: "first", Name: "first", Owner: "init"}}, Logger: logger(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	n := f.add(p, base).start()
	t.Cleanup(f.stop)
	f.ready()
	view := n.store.View()
	fl, ok := view.Fleet()
	if !ok || fl.ID != got.Fleet || got.Authority != fl.CAs[0].ID || owner(n.store, "first") != "init" {
		t.Fatalf("formed %+v, the state has %+v", got, fl)
	}
	if m, ok := view.Node("n1"); !ok || m.Address != p.Address || m.Serial != fsm.FirstSerial {
		t.Fatalf("the first node: %+v", m)
	}
	return f, base
}

// token creates a join token.
func (f *fleet) token(tune ...func(*fsm.CreateJoinToken)) pki.JoinToken {
	f.t.Helper()
	token := pki.NewJoinToken(pki.KeyHash(f.leader().c.dir.Now().Trusted[0]))
	op := fsm.CreateJoinToken{ID: token.ID(), Hash: token.SecretHash(), TTL: time.Hour}
	for _, change := range tune {
		change(&op)
	}
	f.leader().propose(fsm.Command{Actor: "test", Op: op})
	return token
}

func (f *fleet) joinOptions(base, id string, by *node, token pki.JoinToken) JoinOptions {
	return JoinOptions{
		DataDir: filepath.Join(base, id), Remote: by.c.dir.Now().All[by.id].Address, Token: token, Node: id,
		Address: freePort(f.t), Gossip: freePort(f.t),
	}
}

// grow lets a node join through another one, and starts it.
func (f *fleet) grow(base, id string, by *node) *node {
	f.t.Helper()
	o := f.joinOptions(base, id, by, f.token())
	got, err := Join(within(f.t, wait.Patience), o)
	if err != nil {
		f.t.Fatalf("%s joins: %v", id, err)
	}
	if got.Node != id || got.Peers != len(f.nodes)+1 || got.Index == 0 || time.Until(got.NotAfter) < 80*24*time.Hour {
		f.t.Errorf("%s joined: %+v", id, got)
	}
	n := f.add(members.Peer{ID: id, Address: o.Address, Gossip: o.Gossip}, base).start()
	f.voters = odd(min(len(f.nodes), fsm.DefaultVoters))
	return n
}

func TestFleetGrowsByJoining(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	f.grow(base, "n2", f.nodes[0])
	f.ready()
	f.grow(base, "n3", f.nodes[1]) // through a node that does not lead
	f.ready()
	res := f.nodes[2].propose(declare("vm", "three"))
	f.agree(res.Index)
	f.await("everybody alive by gossip", func() bool {
		for _, n := range f.nodes {
			for _, m := range n.c.Members() {
				if !m.Self && !n.c.gossip.Alive(m.ID) {
					return false
				}
			}
		}
		return true
	})
	// All nodes start again from their own disks, the first node last.
	for _, n := range f.nodes {
		n.crash()
	}
	f.nodes[2].start()
	f.nodes[1].start()
	f.leader().propose(declare("vm", "four"))
	f.nodes[0].start()
	f.ready()
}

func TestJoinIsRefused(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	n1 := f.nodes[0]
	other, _ := formed(t)
	join := func(id string, token pki.JoinToken) (Joined, error) {
		o := f.joinOptions(base, id, n1, token)
		o.DataDir = filepath.Join(base, "data of "+filepath.Base("/"+id))
		return Join(within(t, wait.Patience), o)
	}
	refusal := func(err error) fsm.Code {
		if e, ok := errors.AsType[*fsm.Error](err); ok {
			return e.Code
		}
		return ""
	}
	unknown := pki.NewJoinToken(f.token().Pin())
	used := f.token()
	if _, err := join("user", used); err != nil {
		t.Fatal(err)
	}
	short := f.token(func(op *fsm.CreateJoinToken) { op.TTL = time.Nanosecond })
	bound := f.token(func(op *fsm.CreateJoinToken) { op.Node = "n7" })
	index := n1.store.View().Index()
	for name, c := range map[string]struct {
		id    string
		token pki.JoinToken
		want  fsm.Code
	}{
		"unknown":           {"n2", unknown, fsm.CodeTokenUnknown},
		"used":              {"n2", used, fsm.CodeTokenUsed},
		"expired":           {"n2", short, fsm.CodeTokenExpired},
		"for another node":  {"n2", bound, fsm.CodeTokenBound},
		"an id that exists": {"n1", f.token(), fsm.CodeNodeExists},
		"no id":             {"", f.token(), fsm.CodeInvalid},
		"control character": {"n\x1b[2J", f.token(), fsm.CodeInvalid},
	} {
		if _, err := join(c.id, c.token); refusal(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	if grew := n1.store.View().Index() - index; grew != 3 { // log entries of the tokens created in between
		t.Errorf("refused nodes have put %d entries into the log", int(grew)-3)
	}
	if _, err := join("n2", other.token()); !errors.Is(err, ErrOtherFleet) {
		t.Errorf("another fleet's token: %v", err)
	}
	// Refused nodes have no identity.
	if _, err := LoadIdentity(filepath.Join(base, "data of n2")); !errors.Is(err, ErrNoIdentity) {
		t.Errorf("after refusals: %v", err)
	}
	// Another node has this address.
	o := f.joinOptions(base, "n2", n1, f.token())
	o.Address = o.Remote
	if _, err := Join(within(t, wait.Patience), o); refusal(err) != fsm.CodeConflict {
		t.Errorf("the address of another node: %v", err)
	}
	if _, err := Join(within(t, wait.Patience), f.joinOptions(base, "data of user", n1, f.token())); !errors.Is(err, ErrHasIdentity) {
		t.Errorf("a second time: %v", err)
	}
	o = f.joinOptions(base, "n2", n1, f.token())
	n1.crash()
	if _, err := Join(within(t, wait.Patience), o); err == nil {
		t.Error("Join succeeded although the only member is down")
	}
}

// TestLostAnswerIsAskedForAgain: the node was admitted, but the answer was lost. The same command completes the join.
func TestLostAnswerIsAskedForAgain(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	token := f.token()
	o := f.joinOptions(base, "n2", f.nodes[0], token)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	direct, store := o.Remote, f.nodes[0].store
	go func() { // forwards everything to the member, but only the handshake back to the joining node
		in, err := ln.Accept()
		if err != nil {
			return
		}
		defer in.Close()
		out, err := net.Dial("tcp", direct)
		if err != nil {
			return
		}
		defer out.Close()
		go func() { _, _ = io.Copy(out, in) }()
		head := make([]byte, 64<<10)
		n, _ := out.Read(head) // ServerHello and certificates
		_, _ = in.Write(head[:n])
		for w := store.Watch(0); ; { // the answer is sent once the node is admitted
			view, _, err := w.Next(t.Context())
			if err != nil && !errors.Is(err, fsm.ErrCompacted) {
				return
			}
			if _, ok := view.Node("n2"); ok {
				return
			}
		}
	}()
	o.Remote = ln.Addr().String()
	if _, err := Join(within(t, wait.Patience), o); err == nil || !strings.Contains(err.Error(), "the same command again is safe") {
		t.Fatalf("the answer was lost: %v", err)
	}
	o.Remote = direct
	// The repeated answer has a certificate with the same serial. So it must also have the same end of validity, which was decided when the
	// node was admitted.
	ends := func() time.Time { n, _ := store.View().Node("n2"); return n.NotAfter }
	// Certificates store whole seconds. Wait until an end that is computed anew would differ from the first one.
	for began := time.Now(); time.Since(began) < 1100*time.Millisecond; {
		time.Sleep(10 * time.Millisecond)
	}
	got, err := Join(within(t, wait.Patience), o)
	if err != nil || got.Node != "n2" || !got.NotAfter.Equal(ends()) {
		t.Fatalf("again: %+v, %v; the state says until %s", got, err, ends())
	}
	// The used token does not admit another key, even with the same node id.
	o.DataDir = filepath.Join(base, "thief")
	if _, err := Join(within(t, wait.Patience), o); err == nil {
		t.Error("a used token has admitted another key")
	}
	f.add(members.Peer{ID: "n2", Address: o.Address, Gossip: o.Gossip}, base).start()
	f.ready()
	// After the node has renewed its certificate, it can't get one with the token any more.
	if err := f.nodes[1].c.Renew(within(t, wait.Patience)); err != nil {
		t.Fatal(err)
	}
	key, err := os.ReadFile(filepath.Join(base, "n2", identity.DirName, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	o.DataDir = filepath.Join(base, "copy")
	if err := errors.Join(os.MkdirAll(filepath.Join(o.DataDir, identity.DirName), 0o700),
		os.WriteFile(filepath.Join(o.DataDir, identity.DirName, "node.key"), key, 0o600)); err != nil {
		t.Fatal(err)
	}
	var refused *fsm.Error
	if _, err := Join(within(t, wait.Patience), o); !errors.As(err, &refused) || refused.Code != fsm.CodeTokenUsed ||
		!strings.Contains(refused.Detail, "newer certificate") {
		t.Errorf("a used token and the node's key got a certificate: %v", err)
	}
}

// TestFormAfterAJoinThatFailed: a failed join has left its key in the data directory.
func TestFormAfterAJoinThatFailed(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	o := f.joinOptions(base, "n2", f.nodes[0], f.token())
	f.nodes[0].crash()
	if _, err := Join(within(t, wait.Patience), o); err == nil {
		t.Fatal("joined a fleet that does not run")
	}
	if _, err := Form(FormOptions{DataDir: o.DataDir, Actor: "unix:0", Node: "n2", Address: o.Address, Gossip: o.Gossip,
		Logger: logger(t)}); err != nil {
		t.Fatal(err)
	}
	if id, err := LoadIdentity(o.DataDir); err != nil || id.Node() != "n2" {
		t.Errorf("it is %+v, %v", id, err)
	}
}

func TestFormLeavesNothingHalf(t *testing.T) {
	dir := filepath.Join(diskDir(t), "data")
	o := FormOptions{
		DataDir: dir, Actor: "unix:0", Node: "n1", Address: "192.0.2.1:7420", Gossip: "192.0.2.1:7421", Logger: logger(t),
		Commands: []fsm.Op{fsm.LiftBlock{ID: "b9"}},
	}
	if _, err := Form(o); err == nil || !strings.Contains(err.Error(), "b9") {
		t.Errorf("a first command that is refused: %v", err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("a failed Form left %v, %v", left, err)
	}
	o.Commands = nil
	if _, err := Form(o); err != nil {
		t.Fatal(err)
	}
	if _, err := Form(o); !errors.Is(err, ErrHasIdentity) {
		t.Errorf("a second time: %v", err)
	}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		st, err := d.Info()
		if err == nil && (!d.IsDir() || filepath.Dir(path) == dir) && st.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s can be read by others: %s", path, st.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	// Form never replaces a store, even if the identity is missing.
	if err := os.RemoveAll(filepath.Join(dir, identity.DirName)); err != nil {
		t.Fatal(err)
	}
	if _, err := Form(o); err == nil || !strings.Contains(err.Error(), "move it aside") {
		t.Errorf("over a store: %v", err)
	}
}

// door connects to the listener for joining nodes, which everyone may do.
func door(t *testing.T, n *node) *tls.Conn {
	t.Helper()
	conn, err := tls.Dial("tcp", n.c.dir.Now().All[n.id].Address,
		&tls.Config{InsecureSkipVerify: true, NextProtos: []string{identity.ProtoJoin}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// TestSlowDoorIsBounded: a client without a certificate gets only a short answer to a short request.
func TestSlowDoorIsBounded(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	n := f.nodes[0]
	closed := func(conn net.Conn) []byte {
		_ = conn.SetReadDeadline(time.Now().Add(wait.Patience))
		got, err := io.ReadAll(conn)
		if isTimeout(err) {
			t.Error("the connection stays open")
		}
		return got
	}
	send := func(b []byte) []byte {
		conn := door(t, n)
		_, _ = conn.Write(b)
		return closed(conn)
	}
	for name, b := range map[string][]byte{
		"a huge message":  binary.BigEndian.AppendUint32(nil, 1<<31),
		"just too long":   binary.BigEndian.AppendUint32(nil, maxAdmitRequest+1),
		"no message":      append(binary.BigEndian.AppendUint32(nil, 3), 0xff, 0xff, 0xff),
		"an HTTP request": []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
	} {
		if got := send(b); len(got) > 0 {
			t.Errorf("%s was answered %q", name, got)
		}
	}
	empty, err := proto.Marshal(&peerpb.AdmitRequest{Request: bytes.Repeat([]byte{0x30}, 8<<10), Node: strings.Repeat("n", 4<<10)})
	if err != nil {
		t.Fatal(err)
	}
	if got := send(append(binary.BigEndian.AppendUint32(nil, uint32(len(empty))), empty...)); len(got) == 0 || len(got) > 4<<10 {
		t.Errorf("a request of nonsense was answered with %d bytes", len(got))
	}
	// Only a few silent connections are open at once, and they are closed after a while. The fleet's own connections are not affected.
	var silent []*tls.Conn
	for range 8 + 3 {
		silent = append(silent, door(t, n))
	}
	n.propose(declare("vm", "one"))
	for _, conn := range silent {
		closed(conn)
	}
	// A client that sends slowly gets no more time than a silent one.
	slow := door(t, n)
	go func() {
		for head := binary.BigEndian.AppendUint32(nil, 1000); ; head = append(head[1:], 0) { // until the connection is closed
			if _, err := slow.Write(head[:1]); err != nil {
				return
			}
			time.Sleep(time.Second)
		}
	}()
	closed(slow)
	// After all this, a node can still join.
	f.grow(base, "n2", n)
	f.ready()
	// Without a certificate, only the listener for joining nodes can be reached.
	for _, proto := range []string{identity.ProtoRPC, identity.ProtoRaft} {
		conn, err := tls.Dial("tcp", n.c.dir.Now().All[n.id].Address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{proto}})
		if err != nil {
			continue
		}
		_ = conn.SetReadDeadline(time.Now().Add(wait.Patience))
		if got, err := io.ReadAll(conn); err == nil || isTimeout(err) || len(got) > 0 {
			t.Errorf("%s without a certificate: %q, %v", proto, got, err)
		}
		_ = conn.Close()
	}
}
