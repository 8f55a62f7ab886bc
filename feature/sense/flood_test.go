package sense

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gopacket/gopacket/pcapgo"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// ownNetwork gives the calling test a network namespace of its own: it runs the test again in a child process with a new namespace. It
// returns true in the child, and false in the parent, where the test has nothing more to do.
func ownNetwork(t *testing.T) bool {
	t.Helper()
	const inside = "PALISADE_TEST_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		return true
	}
	testenv.NeedRoot(t)
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), inside+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

func run(t testing.TB, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

// receiver makes a guest behind tap0: a network namespace with the address 10.0.0.2. It returns how many packets have come to its UDP port
// 9000. The guest sends back what comes to its TCP port 9001.
func receiver(t *testing.T) func() int64 {
	t.Helper()
	run(t, "ip", "link", "add", "tap0", "type", "veth", "peer", "name", "eth0")
	run(t, "ip", "addr", "add", "10.0.0.1/24", "dev", "tap0")
	run(t, "ip", "link", "set", "tap0", "up")
	guest := testnet.NewNamespace(t)
	run(t, "ip", "link", "set", "eth0", "netns", guest.Path())
	guest.RunInput("addr add 10.0.0.2/24 dev eth0\nlink set eth0 up\nroute add default via 10.0.0.1\n", "ip", "-batch", "-")
	var c net.PacketConn
	var echo net.Listener
	guest.Do(func() (err error) {
		if c, err = net.ListenPacket("udp4", "10.0.0.2:9000"); err != nil {
			return err
		}
		echo, err = net.Listen("tcp4", "10.0.0.2:9001")
		return err
	})
	t.Cleanup(func() { _, _ = c.Close(), echo.Close() })
	go func() {
		for c, err := echo.Accept(); err == nil; c, err = echo.Accept() {
			go func() { _, _ = io.Copy(c, c) }()
		}
	}()
	raw, err := c.(*net.UDPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) { // on a busy machine, many packets wait
		if err := unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	var got atomic.Int64
	go func() {
		for b := make([]byte, 2000); ; got.Add(1) {
			if _, _, err := c.ReadFrom(b); err != nil {
				return
			}
		}
	}()
	return got.Load
}

// load sends packets to the guest until enough returns true, at most 40,000 within 20 s. It returns how many it sent. arrived returns how
// many have come to the guest since the test began. load waits while too many are under way, because a busy machine would drop them.
func load(t *testing.T, fromPort int, arrived func() int64, enough func() bool) (sent int64) {
	t.Helper()
	c, err := net.DialUDP("udp4", &net.UDPAddr{IP: net.IPv4(10, 0, 0, 1), Port: fromPort}, &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 9000})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	before := arrived()
	pace := time.Tick(10 * time.Millisecond)
	wait.Until(t, "the flood is noticed, or all of it is sent", func() bool {
		<-pace
		if sent-(arrived()-before) > 400 {
			return enough()
		}
		for range 40 {
			if _, err := c.Write(make([]byte, 400)); err != nil {
				t.Fatal(err)
			}
			sent++
		}
		return sent >= 40_000 || enough()
	})
	return sent
}

// start runs the whole feature on a node with the given guests until the test ends.
func start(t *testing.T, fleet *apitest.Fleet, guests map[string][]fsm.NIC) feature.Parts {
	t.Helper()
	parts := New().New(featuretest.Node(fleet, feature.Node{
		ID: "n1", Log: slog.New(slog.NewTextHandler(t.Output(), nil)), DataDir: t.TempDir(),
		Guests: func() iter.Seq2[string, []fsm.NIC] { return maps.All(guests) },
	}))
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	for _, l := range parts.Loops {
		go func() { ended <- l.Run(ctx) }()
	}
	t.Cleanup(func() {
		stop()
		for range parts.Loops {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
	return parts
}

// TestAFloodIsNamed runs the whole feature on a node with one guest. Packets from port 53 look like answers of a DNS server that the guest
// never asked: a reflected flood. The same packets from another port are a UDP flood.
func TestAFloodIsNamed(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	received := receiver(t)
	fleet := apitest.New(t)
	fleet.RunVM("vm-1", "web", "n1", "10.0.0.2")
	fleet.Apply(fsm.PutObject{Kind: kindThresholds.Name(), ID: ofFleet, Data: `{"udp_flood": 500, "reflection": 500}`})
	parts := start(t, fleet, map[string][]fsm.NIC{"vm-1": {{Tap: "tap0"}}})
	var sent int64
	// The reflection comes first. If it followed the UDP flood at once, the detector would change the kind of the flood's incident instead of
	// beginning a second one.
	for _, flood := range []struct {
		port int
		kind string
	}{{53, "reflection"}, {40_000, "udp_flood"}} {
		port, kind := flood.port, flood.kind
		var record Record
		var id string
		seen := func() bool {
			for o := range fleet.View().Objects(incident.Object) {
				var r Record
				if json.Unmarshal([]byte(o.Data), &r) == nil && r.Kind == kind && r.Seen != nil {
					record, id = r, o.ID
				}
			}
			return record.Seen != nil
		}
		sent += load(t, port, received, seen)
		if !seen() {
			t.Fatalf("no incident %s with packets after %d packets", kind, sent)
		}
		if s := record.Seen; s.Summary == nil || s.Packets == 0 || s.Sources[0].Of != "10.0.0.1" ||
			s.FromPorts[0].Of != fmt.Sprint("UDP ", port) ||
			s.ToPorts[0].Of != "UDP 9000" {
			t.Errorf("%s: seen %+v %+v", kind, s, s.Summary)
		}
		answer := askPackets.Answer(&fsm.Report{Answers: ask(t, parts.Answers, id)})
		if answer == nil {
			t.Fatal("the node does not give the packets")
		}
		checkPcap(t, *answer, record.Seen.Packets)
	}
	wait.Reached(func() bool { return received() >= sent })
	if got := received(); got != sent {
		t.Errorf("%d packets were sent, %d arrived", sent, got)
	}
	if all := newestFirst(fleet.View(), ""); len(all) != 2 {
		t.Errorf("%d incidents, want one for each flood: %+v", len(all), all)
	}
}

// containers creates the interface venet0 and simulates containers behind it, with the addresses 10.0.0.2 to 10.0.0.254. Packets to them
// can be read from the returned file, and packets written to the file come from them.
func containers(t *testing.T) *os.File {
	t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	request, err := unix.NewIfreq(venet)
	if err != nil {
		t.Fatal(err)
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		t.Fatal(err)
	}
	behind := os.NewFile(uintptr(fd), venet)
	t.Cleanup(func() { _ = behind.Close() })
	for _, args := range []string{"link set lo up", "addr add 10.0.0.1/32 dev lo", "link set venet0 up",
		"route add 10.0.0.0/24 dev venet0 src 10.0.0.1"} {
		run(t, "ip", strings.Fields(args)...)
	}
	return behind
}

// TestAFloodOfAContainer: one of two containers behind venet0, an interface without Ethernet headers, is flooded. Only this container has
// an incident, with a look at its packets, although the other one has traffic, too.
func TestAFloodOfAContainer(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	behind := containers(t)
	var arrived [256]atomic.Int64 // by the last byte of the address
	go func() {
		for b := make([]byte, 2000); ; {
			n, err := behind.Read(b)
			if err != nil {
				return
			}
			if n > 20 && b[0]>>4 == 4 {
				arrived[b[19]].Add(1)
			}
		}
	}()
	fleet := apitest.New(t)
	fleet.RunVM("ct-2", "flooded", "n1", "10.0.0.2")
	fleet.RunVM("ct-3", "other", "n1", "10.0.0.3")
	fleet.Apply(fsm.PutObject{Kind: kindThresholds.Name(), ID: ofFleet, Data: `{"reflection": 500}`})
	parts := start(t, fleet, map[string][]fsm.NIC{"ct-2": {{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.2")}}},
		"ct-3": {{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.3")}}}})
	other, err := net.Dial("udp4", "10.0.0.3:9000")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	var record Record
	sent := load(t, 53, arrived[2].Load, func() bool {
		_, _ = other.Write([]byte("hello"))
		for o := range fleet.View().Objects(incident.Object) {
			if json.Unmarshal([]byte(o.Data), &record) == nil && record.Seen != nil {
				return true
			}
		}
		return false
	})
	if all := newestFirst(fleet.View(), ""); len(all) != 1 || all[0].VM != "ct-2" || all[0].Kind != "reflection" {
		t.Fatalf("after %d packets: %+v", sent, all)
	}
	if s := record.Seen; s.Summary == nil || len(s.Destinations) != 1 || s.Destinations[0].Of != "10.0.0.2" ||
		s.FromPorts[0].Of != "UDP 53" || s.Length != 442 {
		t.Errorf("seen %+v %+v", s, s.Summary)
	}
	wait.Reached(func() bool { return arrived[2].Load() >= sent })
	if n := arrived[2].Load(); n != sent {
		t.Errorf("%d packets were sent, %d arrived", sent, n)
	}
	topic, body := string(askTop), []byte(`{"Order": "packets", "Most": 9}`)
	answer, err := parts.Answers[topic](t.Context(), body)
	var top topAnswer
	if err != nil || json.Unmarshal(answer, &top) != nil || len(top.Guests) != 2 || top.Guests[0].VM != "ct-2" || len(top.Blind) != 0 {
		t.Errorf("%v: %s", err, answer)
	}
}

func ask(t *testing.T, answers map[string]fsm.Answerer, id string) map[string][]byte {
	t.Helper()
	out := map[string][]byte{}
	for topic, body := range askPackets.Ask(id).Questions {
		var err error
		if out[topic], err = answers[topic](t.Context(), body); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func checkPcap(t *testing.T, data []byte, packets int) {
	t.Helper()
	r, err := pcapgo.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for {
		_, info, err := r.ReadPacketData()
		if err != nil {
			break
		}
		if n++; info.Length != 442 { // with the headers of UDP, IP and Ethernet
			t.Errorf("a packet has %d bytes", info.Length)
		}
	}
	if n != packets {
		t.Errorf("the file has %d packets, want %d", n, packets)
	}
}
