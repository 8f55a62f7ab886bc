package cluster

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
)

// The first bytes of memberlist's messages.
const (
	gossipIndirect = 1 // asks the receiver to ping another node
	gossipAlive    = 4
	gossipDead     = 5
	gossipPushPull = 6
	gossipCompound = 7
	gossipUser     = 8
	gossipCompress = 9
	gossipEncrypt  = 10
)

// crypt encrypts a gossip message as memberlist does. On a connection, head is the header before the message. In a packet, it is nil.
func crypt(t *testing.T, key, msg, head []byte) []byte {
	t.Helper()
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	nonce := noise(gcm.NonceSize())
	return append([]byte{1}, gcm.Seal(nonce, nonce, msg, head)...)
}

func packet(t *testing.T, key, msg []byte) []byte { t.Helper(); return crypt(t, key, msg, nil) }

func gossipStream(t *testing.T, key, msg []byte) []byte {
	t.Helper()
	head := binary.BigEndian.AppendUint32([]byte{gossipEncrypt}, uint32(1+12+len(msg)+16))
	return append(head, crypt(t, key, msg, head)...)
}

// pack encodes a map in msgpack, from alternating names and values.
func pack(fields ...any) []byte {
	b := []byte{0x80 | byte(len(fields)/2)}
	for _, v := range fields {
		switch v := v.(type) {
		case string:
			b = append(append(b, 0xda, byte(len(v)>>8), byte(len(v))), v...)
		case []byte:
			b = append(binary.BigEndian.AppendUint32(append(b, 0xdb), uint32(len(v))), v...)
		case int:
			b = binary.BigEndian.AppendUint64(append(b, 0xd3), uint64(v))
		case bool:
			b = append(b, 0xc2)
		}
	}
	return b
}

// bomb returns a small compressed message that unpacks to a kind byte and n zeros.
func bomb(t *testing.T, kind byte, n int64) []byte {
	t.Helper()
	var b bytes.Buffer
	w := lzw.NewWriter(&b, lzw.LSB, 8)
	_, _ = w.Write([]byte{kind})
	for block := make([]byte, 1<<20); n > 0; n -= int64(len(block)) {
		_, _ = w.Write(block)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return append([]byte{gossipCompress}, pack("Algo", 0, "Buf", b.Bytes())...)
}

// toldHints counts the hints that nodes received by gossip, by node and VM. Of a VM's name it keeps only what precedes the first "-". A
// flood of long names is then counted as one; otherwise this record would be most of the memory that besiege measures.
type toldHints struct {
	mu     sync.Mutex
	counts map[string]map[string]int
}

// listen records all hints that the nodes receive, until the fleet is stopped at the end of the test.
func (f *fleet) listen(t *testing.T) *toldHints {
	e, done := &toldHints{counts: map[string]map[string]int{}}, make(chan struct{})
	var wg sync.WaitGroup
	for _, n := range f.nodes {
		hints := map[string]int{}
		e.counts[n.id] = hints
		wg.Go(func() {
			for {
				select {
				case got := <-n.sightings:
					vm, _, _ := strings.Cut(got.VM, "-")
					e.mu.Lock()
					hints[vm]++
					e.mu.Unlock()
				case <-done:
					return
				}
			}
		})
	}
	t.Cleanup(func() {
		f.stop()
		close(done)
		wg.Wait()
	})
	return e
}

func (e *toldHints) count(node, vm string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.counts[node][vm]
}

// gossips checks that gossip works: every peer is alive, and a hint reaches all.
func (f *fleet) gossips(t *testing.T, e *toldHints, vm string) {
	t.Helper()
	for _, n := range f.nodes {
		f.await("all peers to be alive", func() bool {
			return !slices.ContainsFunc(n.c.Members(), func(m fsm.Member) bool { return !n.c.gossip.Alive(m.ID) })
		})
	}
	var announced time.Time
	for _, n := range f.nodes[1:] {
		f.await(n.id+" to be told of "+vm, func() bool {
			if time.Since(announced) > time.Second { // a hint is a UDP packet, which is lost while a flood still fills the node's queue
				announced = time.Now()
				f.nodes[0].c.Announce(fsm.Sighting{VM: vm, Node: "n1", Phase: fsm.PhaseIncoming, At: time.Unix(1, 0)})
			}
			return e.count(n.id, vm) > 0
		})
	}
}

// expectNoReplyToPlaintext sends a node an unencrypted request for an indirect ping, and fails the test if the node sends the ping.
//
// It uses this message type to test memberlist's GossipVerifyIncoming. Our own filter drops packets that don't begin with the encryption
// version, 1. The type of an indirect ping is also 1, so the packet gets past that filter.
func expectNoReplyToPlaintext(t *testing.T, to string) {
	t.Helper()
	udp, err := net.Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	self := udp.LocalAddr().(*net.UDPAddr)
	request := pack("SeqNo", 1, "Target", []byte(self.IP), "Port", self.Port, "Node", "stranger")
	if _, err := udp.Write(append([]byte{gossipIndirect}, request...)); err != nil {
		t.Fatal(err)
	}
	_ = udp.SetReadDeadline(time.Now().Add(time.Second))
	if n, err := udp.Read(make([]byte, 1400)); !isTimeout(err) {
		t.Errorf("the node answers an unencrypted message with %d bytes: %v", n, err)
	}
}

// TestSlowStrangersAtTheGossipPort: a sender without the gossip key changes nothing. The node reads little from each such sender, and
// serves only a few at a time.
//
//test:norace it sends floods
func TestSlowStrangersAtTheGossipPort(t *testing.T) {
	f := realFleet(t, 3, steady).start().ready()
	_, to := f.addressOf(f.nodes[1])
	key, foreign := f.born.keys.Keys[0].Key, noise(32)
	e := f.listen(t)
	f.gossips(t, e, "before")
	expectNoReplyToPlaintext(t, to)
	sighting := hint(t, "strange")
	full := packet(t, key, append([]byte{gossipUser}, sighting...))
	// A genuine message with another version, which the tag does not cover.
	turned := gossipStream(t, key, append([]byte{gossipUser}, sighting...))
	turned[5] = 0
	f.besiege(t, 48<<20, func() {
		udp, err := net.Dial("udp", to)
		if err != nil {
			t.Fatal(err)
		}
		defer udp.Close()
		packets := [][]byte{
			noise(1), noise(64), noise(1400), noise(60_000), append([]byte{gossipUser}, sighting...), {gossipEncrypt}, {12}, {244, 0}, {244, 255, 1},
			append([]byte{244, 3}, "abc"...),
			packet(t, foreign, append([]byte{gossipUser}, sighting...)), packet(t, foreign, bomb(t, gossipUser, 32<<20)),
			bomb(t, gossipUser, 32<<20), full[:len(full)-1], full[:20], full[:1], append([]byte{0}, full[1:]...),
		}
		for range 200 {
			for _, b := range packets {
				_, _ = udp.Write(b) // the system may have no room
			}
		}
		for name, b := range map[string][]byte{
			"noise": noise(1 << 16), "clear text": append([]byte{gossipPushPull}, pack("Nodes", 1<<20, "UserStateLen", 1<<30, "Join", false)...),
			"a label": {244, 200}, "another version": turned, "4 GiB": {gossipEncrypt, 255, 255, 255, 255},
			"another key": gossipStream(t, foreign, append([]byte{gossipUser}, sighting...)),
			"half":        gossipStream(t, key, append([]byte{gossipUser}, sighting...))[:30], "a bomb": bomb(t, gossipUser, 64<<20),
		} {
			conn := from(t, 4, to)
			_, _ = conn.Write(b)
			ends(t, name, conn)
		}
	})
	// Many connections send much. From each, the node reads no more than a description of all members may need.
	f.besiege(t, 64<<20, func() {
		var open []net.Conn
		block := noise(1 << 20)
		for i := range 60 {
			conn := from(t, byte(i%20+1), to)
			open = append(open, conn)
			go func() {
				_, _ = conn.Write([]byte{gossipEncrypt, 1, 0, 0, 0}) // 16 MiB
				for range 16 {
					if _, err := conn.Write(block); err != nil {
						return
					}
				}
			}()
		}
		for _, conn := range open {
			ends(t, "much", conn)
		}
	})
	f.besiege(t, 32<<20, func() {
		var open []net.Conn
		for i := range 5000 {
			open = append(open, from(t, byte(i%200+1), to))
		}
		f.gossips(t, e, "meanwhile")
		for _, conn := range open {
			ends(t, "idle", conn)
		}
	})
	for _, n := range f.nodes {
		if e.count(n.id, "strange") > 0 {
			t.Errorf("%s was told something by a stranger", n.id)
		}
	}
	f.gossips(t, e, "after")
}

// hint encodes a sighting as gossip carries it.
func hint(t *testing.T, vm string) []byte {
	t.Helper()
	b, err := proto.Marshal(&peerpb.Sighting{Vm: vm, Node: "n9", Phase: string(fsm.PhaseIncoming)})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestSlowStolenGossipKey: with the key, a stranger can lie for a while about which nodes are alive and where VMs are, since both are only
// hints. The memory of the process stays within the limits of this test, and no stranger becomes a member.
//
//test:norace it sends floods
func TestSlowStolenGossipKey(t *testing.T) {
	f := realFleet(t, 3, steady).start().ready()
	_, to := f.addressOf(f.nodes[1])
	key := f.born.keys.Keys[0].Key
	e := f.listen(t)
	f.gossips(t, e, "before")
	udp, err := net.Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	send := func(msg []byte) {
		t.Helper()
		if _, err := udp.Write(packet(t, key, msg)); err != nil {
			t.Fatal(err)
		}
	}
	alive := func(node, addr string, incarnation int) []byte {
		ip := net.ParseIP(addr).To4()
		return append([]byte{gossipAlive}, pack("Incarnation", incarnation, "Node", node, "Addr", []byte(ip), "Port", 9, "Meta",
			bytes.Repeat([]byte("m"), 4000), "Vsn", []byte{1, 5, 2, 0, 0, 0})...)
	}
	var nothing bytes.Buffer
	_ = lzw.NewWriter(&nothing, lzw.LSB, 8).Close()
	empty := append([]byte{gossipCompress}, pack("Algo", 0, "Buf", nothing.Bytes())...)
	bombs := 3
	if underRace {
		bombs = 0 // the race detector makes unpacking them very slow; runs without it test them
	}
	f.besiege(t, 256<<20, func() { // memberlist unpacks 40 MiB at most, one packet at a time; a buffer doubles as it grows
		for range bombs {
			send(bomb(t, gossipUser, 512<<20)[:60_000])
			send(bomb(t, gossipUser, 39<<20))
		}
		for range min(bombs, 2) {
			conn := from(t, 5, to)
			_, _ = conn.Write(gossipStream(t, key, bomb(t, gossipPushPull, 512<<20)))
			ends(t, "a bomb", conn)
		}
	})
	f.besiege(t, 256<<20, func() {
		for name, msg := range map[string][]byte{
			"2^20 nodes":         append([]byte{gossipPushPull}, pack("Nodes", 1<<20, "UserStateLen", 0, "Join", false)...),
			"2^31 nodes":         append([]byte{gossipPushPull}, pack("Nodes", 1<<31, "UserStateLen", 0, "Join", false)...),
			"-1 nodes":           append([]byte{gossipPushPull}, pack("Nodes", -1, "UserStateLen", 0, "Join", false)...),
			"a state of 20 MiB":  append([]byte{gossipPushPull}, pack("Nodes", 0, "UserStateLen", 20<<20, "Join", false)...),
			"a state of -1":      append([]byte{gossipPushPull}, pack("Nodes", 0, "UserStateLen", -1, "Join", false)...),
			"a message of 1 TiB": append([]byte{gossipUser}, pack("UserMsgLen", 1<<40)...),
			"a message of -1":    append([]byte{gossipUser}, pack("UserMsgLen", -1)...),
			"nothing":            {},
			"nothing, packed":    empty,
			"an unknown message": {99},
			"deep":               append([]byte{gossipPushPull}, bytes.Repeat([]byte{0x91}, 1<<19)...),
		} {
			conn := from(t, 5, to)
			_, _ = conn.Write(gossipStream(t, key, msg))
			ends(t, name, conn)
		}
		compound := []byte{gossipCompound, 255}
		for range 255 {
			compound = append(compound, 0xff, 0xff)
		}
		for range 100 {
			send(nil)
			send(empty)
			send(compound)
			send([]byte{gossipCompound})
			send(alive("stranger", "127.0.0.9", 1))
			send(alive(strings.Repeat("s", 5000), "127.0.0.9", 1))
		}
	})
	for _, n := range f.nodes {
		for _, m := range n.c.Members() {
			if m.ID != "n1" && m.ID != "n2" && m.ID != "n3" {
				t.Errorf("%s has a member %q", n.id, m.ID)
			}
		}
	}
	// A repeated hint is delivered only once, and a flood of hints takes only limited memory.
	f.besiege(t, 64<<20, func() {
		replay := packet(t, key, append([]byte{gossipUser}, hint(t, "replayed")...))
		for range 1000 {
			_, _ = udp.Write(replay)
		}
		f.gossips(t, e, "replays") // before the flood below, because a node forgets the hint then, and would report it again
		if n := e.count("n2", "replayed"); n != 1 {
			t.Errorf("a replayed hint was told %d times", n)
		}
		for i := range 20_000 {
			send(append([]byte{gossipUser}, hint(t, fmt.Sprintf("flood-%d-%s", i, strings.Repeat("x", 1000)))...))
		}
	})
	if e.count("n2", "flood") == 0 {
		t.Error("nothing of the flood arrived")
	}
	// A node that is reported dead announces that it is alive.
	for _, id := range []string{"n1", "n3"} {
		send(append([]byte{gossipDead}, pack("Incarnation", 1<<20, "Node", id, "From", "n2")...))
	}
	f.gossips(t, e, "after")
}
