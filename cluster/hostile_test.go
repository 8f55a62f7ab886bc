package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// besiege attacks a running fleet and checks three things: the fleet goes on to write, the heap and stacks of the process grow by at most
// limit bytes, and no connection, file or goroutine is left behind.
func (f *fleet) besiege(t *testing.T, limit uint64, attack func()) {
	t.Helper()
	defer debug.SetGCPercent(debug.SetGCPercent(20)) // garbage is not to be counted
	// Copying a large buffer can't be interrupted. With more threads, the other nodes need not wait for it, just as if each node were a
	// process of its own.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8 * runtime.NumCPU()))
	if underRace {
		limit *= 2 // the collector is behind
	}
	used := func() (n uint64) {
		samples := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
		runtimemetrics.Read(samples) // unlike runtime.ReadMemStats, this does not stop the nodes
		for _, s := range samples {
			n += s.Value.Uint64()
		}
		return n
	}
	runtime.GC()
	before, files, routines := used(), openFiles(t), runtime.NumGoroutine()

	ctx, stop := context.WithCancel(t.Context())
	var peak atomic.Uint64
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for ctx.Err() == nil {
			now := used()
			if now > before+limit { // now includes garbage, which the collector frees late on a busy machine
				runtime.GC()
				now = used()
			}
			peak.Store(max(peak.Load(), now))
			time.Sleep(10 * time.Millisecond)
		}
	}()
	by, wrote := f.leader(), make(chan error, 1)
	go func() {
		n := 0
		for ; ctx.Err() == nil || n < 3; n++ {
			limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait.Patience)
			res, err := by.c.Propose(limit, declare("siege", strconv.Itoa(n)))
			cancel()
			if err == nil && res.Err != nil {
				err = res.Err
			}
			if err != nil {
				wrote <- fmt.Errorf("write %d during the attack: %w", n, err)
				return
			}
		}
		wrote <- nil
	}()
	attack()
	stop()
	<-watched
	if err := <-wrote; err != nil {
		t.Error(err)
	}
	if grown := int64(peak.Load()) - int64(before); grown > int64(limit) {
		t.Errorf("the process grew by %d MiB, at most %d are allowed", grown>>20, limit>>20)
	} else {
		t.Logf("grew by %d KiB of %d", grown>>10, limit>>10)
	}
	f.await("files and goroutines to be given back", func() bool {
		return openFiles(t) <= files+8 && runtime.NumGoroutine() <= routines+40
	})
}

func openFiles(t *testing.T) int {
	t.Helper()
	list, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(list)
}

// from dials from a loopback address that belongs to no member.
func from(t *testing.T, host byte, to string) net.Conn {
	t.Helper()
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 3, host)}}).DialContext(t.Context(), "tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// ends waits until the other end has closed the connection.
func ends(t *testing.T, what string, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(wait.Patience))
	if _, err := io.Copy(io.Discard, conn); isTimeout(err) {
		t.Errorf("%s: the connection is still open", what)
	}
	_ = conn.Close()
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

func (f *fleet) addressOf(n *node) (peer, gossip string) {
	p := n.c.dir.Now().All[n.id]
	return p.Address, p.Gossip
}

// quick gives a fleet handshakes with a short time limit.
func quick(_ string, o *Options) { o.Timing.Handshake = time.Second }

// TestSlowStrangersAtThePeerPort: connections without a certificate get nothing, however many they are and whatever they send.
//
//test:norace it sends floods
func TestSlowStrangersAtThePeerPort(t *testing.T) {
	f := realFleet(t, 3, quick, steady).start().ready()
	to, _ := f.addressOf(f.leader())
	hello := []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03") // the head of a ClientHello
	f.besiege(t, 32<<20, func() {
		for name, b := range map[string][]byte{
			"random bytes": noise(1 << 16), "clear text": []byte("GET / HTTP/1.1\r\n\r\n"), "half a hello": hello,
			"a hello of noise": append(hello, noise(505)...),
			"a huge record":    []byte("\x16\x03\x01\xff\xff"), "many tiny records": bytes.Repeat([]byte("\x16\x03\x01\x00\x01\x01"), 10_000),
			"an alert": []byte("\x15\x03\x03\x00\x02\x02\x28"),
		} {
			conn := from(t, 1, to)
			_, _ = conn.Write(b)
			ends(t, name, conn)
		}
	})
	f.besiege(t, 64<<20, func() { // idle connections from many hosts, more and more of them
		var idle []net.Conn
		dial := func() { idle = append(idle, from(t, byte(len(idle)%200+1), to)) }
		member := f.born.identity("n3", false)
		for len(idle) < 5000 {
			dial()
			if len(idle)%250 > 0 {
				continue
			}
			// A member that comes back meanwhile is let in, because strangers can take only a part of the places.
			conn, err := tls.Dial("tcp", to, member.ClientConfig(f.nodes[0].c.dir, f.leader().id, identity.ProtoRPC))
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
				_ = conn.Close()
			}
			if err != nil {
				t.Errorf("a member was kept out while %d strangers came: %v", len(idle), err)
			}
		}
		for _, conn := range idle {
			ends(t, "idle", conn)
		}
	})
}

// TestWrongCertificatesAtThePeerPort: only the present certificate of a member is accepted. Each refusal says why.
func TestWrongCertificatesAtThePeerPort(t *testing.T) {
	t.Parallel()
	var log lockedLog
	f := realFleet(t, 3, func(_ string, o *Options) { o.Logger = log.logger() }).start().ready()
	here := f.leader()
	to, _ := f.addressOf(here)
	other := bear(t, threePeers())
	mine := f.born.creds["n2"]
	serving, err := f.born.authority.IssueServing(mustRequest(t, mine.Key), pki.ServingTerms{Node: "n2", Names: []string{"n2"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	gone := f.born.issue(mustKey(t), "n9", 1, 0)
	here.propose(fsm.Command{Actor: "test", Op: fsm.CreateJoinToken{ID: "t9", Hash: [32]byte{1}, TTL: time.Hour}})
	if res := here.propose(fsm.Command{Actor: "test", Op: fsm.AdmitNode{Token: "t9", Hash: [32]byte{1}, Node: fsm.Admission{
		ID: "n9", Name: "n9", Address: "127.0.0.1:9", Gossip: "127.0.0.1:9", KeyHash: [32]byte{9},
		NotAfter: time.Now().Add(time.Hour), Format: fsm.Format,
	}}}); res.Err != nil {
		t.Fatal(res.Err)
	}
	if res := here.propose(fsm.Command{Actor: "test", Op: fsm.RetireNode{ID: "n9", Force: true}}); res.Err != nil {
		t.Fatal(res.Err)
	}
	f.await("the retirement to be known",
		func() bool { _, member := here.c.dir.Peer("n9"); return !member && here.c.dir.Now().All["n9"].Retired })
	host := byte(1) // each connection comes from another host, because repeated refusals of one host are not logged
	for name, c := range map[string]struct {
		cert   *tls.Certificate
		logged string
	}{
		"none":             {nil, "didn't provide a certificate"},
		"another fleet's":  {certificate(other.creds["n2"]), "not signed by a trusted authority"},
		"expired":          {certificate(f.born.issue(mustKey(t), "n2", 99, -time.Minute)), "not valid at this time"},
		"a retired node's": {certificate(gone), "is retired"},
		"an API's":         {&tls.Certificate{Certificate: f.born.authority.Chain(serving), PrivateKey: mine.Key}, "the peer was refused"},
		"without its key":  {&tls.Certificate{Certificate: mine.Chain, PrivateKey: mustKey(t)}, ""},
		"another fleet's forged": {certificate(issueBy(t, other.authority, f.born.fleet, mustKey(t), "n2", 99, 0)),
			"not signed by a trusted authority"},
	} {
		for _, proto := range []string{identity.ProtoRPC, identity.ProtoRaft} {
			log.reset()
			conf := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{proto}}
			if c.cert != nil {
				conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.cert, nil }
			}
			host++
			conn := tls.Client(from(t, host, to), conf)
			err := conn.HandshakeContext(t.Context())
			if err == nil {
				_ = conn.SetReadDeadline(time.Now().Add(wait.Patience))
				_, err = conn.Read(make([]byte, 1)) // in TLS 1.3 the refusal comes after the client is done
			}
			var alert tls.AlertError
			if err == nil || isTimeout(err) || !errors.As(err, &alert) && !strings.Contains(err.Error(), "remote error") {
				t.Errorf("%s, %s: want an alert, got %v", name, proto, err)
			}
			_ = conn.Close()
			if c.logged != "" {
				f.await("the log to say "+c.logged, func() bool { return strings.Contains(log.String(), c.logged) })
			}
		}
	}
	f.follower().propose(declare("vm", "after"))
}

// TestReplayedJoin: somebody who repeats what a joining node sent gets nothing new.
func TestReplayedJoin(t *testing.T) {
	t.Parallel()
	f, base := formed(t)
	token := f.token()
	o := f.joinOptions(base, "n2", f.nodes[0], token)
	tap, recorded := tapped(t, o.Remote)
	direct := o.Remote
	o.Remote = tap
	if _, err := Join(within(t, wait.Patience), o); err != nil {
		t.Fatal(err)
	}
	// A thief sends the recorded bytes again. TLS does not accept data of another session.
	conn, err := net.Dial("tcp", direct)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = conn.Write(<-recorded)
	ends(t, "a replayed session", conn)
	// Later, the thief joins with the token, which was read somewhere.
	view := f.nodes[0].store.View()
	o.Remote = direct
	for _, id := range []string{"n2", "n3"} {
		o.Node, o.DataDir = id, base+"/thief-"+id
		var refused *fsm.Error
		if _, err := Join(within(t, wait.Patience), o); !errors.As(err, &refused) || refused.Code != fsm.CodeTokenUsed {
			t.Errorf("as %s: %v", id, err)
		}
	}
	if now := f.nodes[0].store.View(); now.Index() != view.Index() {
		t.Errorf("refused joins got into the log: %d entries", now.Index()-view.Index())
	}
}

// tapped passes one connection on to an address, and returns what the client has sent.
func tapped(t *testing.T, to string) (addr string, recorded <-chan []byte) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	out := make(chan []byte, 1)
	go func() {
		in, err := ln.Accept()
		if err != nil {
			return
		}
		up, err := net.Dial("tcp", to)
		if err != nil {
			_ = in.Close()
			return
		}
		go func() { _, _ = io.Copy(in, up); _ = in.Close() }()
		var sent bytes.Buffer
		_, _ = io.Copy(io.MultiWriter(up, &sent), in)
		_ = up.Close()
		out <- sent.Bytes()
	}()
	return ln.Addr().String(), out
}

// stolen connects as the node n3, with the keys from its disk.
func (f *fleet) stolen(t *testing.T, to, proto string) *tls.Conn {
	t.Helper()
	id := f.born.identity("n3", true)
	conn := tls.Client(from(t, 3, to), id.ClientConfig(f.nodes[0].c.dir, f.leader().id, proto))
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return conn
}

// TestSlowStolenNode: somebody with all keys of a member can send anything to its fleet, and the fleet keeps working.
//
//test:norace it sends floods
func TestSlowStolenNode(t *testing.T) {
	f := realFleet(t, 3, quick, steady).start().ready()
	t.Run("nonsense", f.nonsense)
	t.Run("floods of HTTP/2", f.floods)
	t.Run("bodies", f.bodies)
	t.Run("follow streams", f.nonsenseOnFollowStreams)
}

// nonsense checks that a member that sends nonsense after the handshake loses only its own connection.
func (f *fleet) nonsense(t *testing.T) {
	here := f.leader()
	to, _ := f.addressOf(here)
	var mine bytes.Buffer
	mine.Write(f.nodes[2].greeting())
	huge := append([]byte{0}, 0x81, 0xa7, 'E', 'n', 't', 'r', 'i', 'e', 's', 0xdd, 0xff, 0xff, 0xff, 0xff) // AppendEntries with 2^32-1 entries
	long := append([]byte{0}, 0x81, 0xa6, 'L', 'e', 'a', 'd', 'e', 'r', 0xc6, 0xff, 0xff, 0xff, 0xff)      // a leader's name of 4 GiB
	f.besiege(t, 96<<20, func() {
		for name, b := range map[string][]byte{
			"noise": noise(1 << 16), "huge": huge, "long": long, "an unknown call": {99}, "half a call": {0, 0x81, 0xa7, 'E'},
			"deep": append([]byte{0}, bytes.Repeat([]byte{0x91}, 1<<20)...),
		} {
			// Raft has no deadline for a peer that has identified itself. The connection is closed when raft can't read it, or when this node
			// closes.
			conn := f.stolen(t, to, identity.ProtoRaft)
			id := f.born.identity("n3", true)
			if err := id.SendProof(t.Context(), conn); err != nil {
				t.Fatal(name, err)
			}
			_, _ = conn.Write(mine.Bytes())
			_, _ = conn.Write(b)
			_ = conn.CloseWrite()
			ends(t, "raft: "+name, conn)

			conn = f.stolen(t, to, identity.ProtoRPC)
			_, _ = conn.Write(b)
			_ = conn.CloseWrite()
			ends(t, "calls: "+name, conn)
			conn = f.stolen(t, to, identity.ProtoRPC)
			_, _ = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
			_, _ = conn.Write(b)
			_ = conn.CloseWrite()
			ends(t, "after the preface: "+name, conn)
		}
		half := f.stolen(t, to, identity.ProtoRaft) // the handshake without the proof after it
		ends(t, "raft: no proof", half)
	})
	// The connections of one member can't take all places either.
	f.besiege(t, 32<<20, func() {
		var open []*tls.Conn
		refused := 0
		const preface, noSettings = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		for i := range 64 + 20 {
			if i%10 == 0 { // the node closes silent connections, and on a busy machine it would do so before the last one is open
				for _, conn := range open {
					_, _ = io.WriteString(conn, noSettings)
				}
			}
			conn := f.stolen(t, to, identity.ProtoRPC)
			_, _ = io.WriteString(conn, preface+noSettings)
			_ = conn.SetReadDeadline(time.Now().Add(wait.Patience))
			if _, err := io.ReadFull(conn, make([]byte, 9)); err != nil && !isTimeout(err) { // a SETTINGS frame comes first
				refused++
			}
			open = append(open, conn)
		}
		if refused < 10 {
			t.Errorf("of %d connections of one member %d were refused", len(open), refused)
		}
		for _, conn := range open {
			_ = conn.Close()
		}
	})
}

// lockedLog keeps what is logged.
type lockedLog struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func (l *lockedLog) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf.Reset()
}

func (l *lockedLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}
