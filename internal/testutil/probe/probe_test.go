package probe_test

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// run runs a command that must succeed.
func run(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

// pair makes two connected namespaces.
func pair(t *testing.T) (a, b probe.End) {
	t.Helper()
	testenv.NeedRoot(t)
	ends := [2]probe.End{}
	for i := range ends {
		ns := fmt.Sprintf("probe%d-%d", os.Getpid(), i)
		run(t, "ip", "netns", "add", ns)
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", ns).Run() })
		ends[i] = probe.End{Netns: ns, Addr: netip.AddrFrom4([4]byte{10, 99, 0, byte(i + 1)})}
	}
	run(t, "ip", "link", "add", "eth0", "netns", ends[0].Netns, "type", "veth", "peer", "name", "eth0", "netns", ends[1].Netns)
	for _, e := range ends {
		run(t, "ip", "-n", e.Netns, "addr", "add", e.Addr.String()+"/24", "dev", "eth0")
		run(t, "ip", "-n", e.Netns, "link", "set", "eth0", "up")
		run(t, "ip", "-n", e.Netns, "link", "set", "lo", "up")
	}
	return ends[0], ends[1]
}

func build(t *testing.T) *probe.Probe {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "probe")
	run(t, "go", "build", "-o", bin, "./cmd/probe")
	return &probe.Probe{Binary: bin, Stderr: os.Stderr}
}

// mesh returns a mesh that is closed with the test.
func mesh(t *testing.T, p *probe.Probe) *probe.Mesh {
	t.Helper()
	m := p.Mesh()
	t.Cleanup(func() { _ = m.Close() }) // its processes were ended with the test's context
	return m
}

func TestTheOracleSeesWhatPassesAndWhatDoesNot(t *testing.T) {
	testenv.NeedRoot(t)
	p := build(t)
	a, b := pair(t)
	udp, err := mesh(t, p).UDP(t.Context(), "a-b", a, b, 1000)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := p.TCP(t.Context(), "a-b tcp", a, b, 9001, 200)
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, udp, func(r probe.Report) bool { return len(r.Received) > 100 })
	waitFor(t, tcp, func(r probe.Report) bool { return r.Records > 20 })

	// Cut the connection in the receiver's kernel. From now on no packet may be counted, and all must be reported as lost.
	run(t, "ip", "netns", "exec", b.Netns, "nft",
		"add table inet cut; add chain inet cut in { type filter hook prerouting priority 0; policy drop; }")
	cut := time.Now()
	before, err := udp.Report()
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, udp, func(r probe.Report) bool { return r.Sent > before.Sent+200 })
	r, err := udp.Report()
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Lost()) < 150 {
		t.Errorf("only %d of %d packets count as lost behind a cut wire", len(r.Lost()), r.Sent)
	}
	if n := r.Between(cut.Add(50*time.Millisecond), time.Now()); n != 0 {
		t.Errorf("%d packets arrived after the cut", n)
	}
	run(t, "ip", "netns", "exec", b.Netns, "nft", "delete table inet cut")
	healed := time.Now()
	waitFor(t, udp, func(r probe.Report) bool { return r.After(healed) > 100 })
	final, err := udp.Stop(time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if got := uint64(len(final.Received) + len(final.Lost())); got != final.Sent {
		t.Errorf("%d received and %d lost of %d sent", len(final.Received), len(final.Lost()), final.Sent)
	}
	if r, err := tcp.Stop(10 * time.Second); err != nil || r.Err != "" || r.Records != r.Sent {
		t.Errorf("TCP over a healed wire: %+v, %v", r, err)
	}
}

// echoes starts an echo service at UDP port 7 that runs until the test ends.
func echoes(t *testing.T, at probe.End) {
	t.Helper()
	var conn *net.UDPConn
	if err := (nstest.NS{Name: at.Netns}).Do(func() (err error) {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr, 7)))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		var b [128]byte
		for {
			n, from, err := conn.ReadFromUDPAddrPort(b[:])
			if err != nil {
				return
			}
			_, _ = conn.WriteToUDPAddrPort(b[:n], from)
		}
	}()
}

func TestAnUndisturbedFlowLosesNothing(t *testing.T) {
	m := mesh(t, build(t))
	a, b := pair(t)
	echoes(t, b)
	udp, err := m.UDP(t.Context(), "a-b", a, b, 5000)
	if err != nil {
		t.Fatal(err)
	}
	echo, err := m.Echo(t.Context(), "echo", a, netip.AddrPortFrom(b.Addr, 7), 1000)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []*probe.Flow{udp, echo} {
		waitFor(t, f, func(r probe.Report) bool { return r.Sent > 2000 })
		r, err := f.Stop(wait.Patience)
		if err != nil {
			t.Fatal(err)
		}
		if lost := r.Lost(); len(lost) != 0 {
			t.Errorf("%s lost %d of %d packets", f.Name, len(lost), r.Sent)
		}
	}
}

func waitFor(t *testing.T, f *probe.Flow, ok func(probe.Report) bool) {
	t.Helper()
	wait.Succeeds(t, f.Name, func() error {
		r, err := f.Report()
		if err != nil {
			t.Fatal(err)
		}
		if ok(r) {
			return nil
		}
		return fmt.Errorf("sent %d, received %d, records %d %s", r.Sent, len(r.Received), r.Records, r.Err)
	})
}

func TestRecordsComeBackOverTCPAfterASilence(t *testing.T) {
	m := mesh(t, build(t))
	a, b := pair(t)
	const port = 7007
	serve := func(conn net.Conn, err error) {
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { _ = conn.Close() })
		go func() { _, _ = io.Copy(conn, conn) }()
	}
	at := net.TCPAddrFromAddrPort(netip.AddrPortFrom(b.Addr, port))
	var l *net.TCPListener
	if err := (nstest.NS{Name: b.Netns}).Do(func() (err error) { l, err = net.ListenTCP("tcp", at); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() { serve(l.Accept()) }()
	out, err := m.Talk(t.Context(), "out", a, b.Addr, probe.Records{Rate: 100, Port: port, Bytes: 20_000})
	if err != nil {
		t.Fatal(err)
	}
	in, err := m.Talk(t.Context(), "in", a, b.Addr, probe.Records{Rate: 100, Port: port, Accept: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := (nstest.NS{Name: b.Netns}).Do(func() error {
		serve(net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(netip.AddrPortFrom(a.Addr, port))))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	for _, f := range []*probe.Flow{out, in} {
		waitFor(t, f, func(r probe.Report) bool { return len(r.Received) > 20 })
	}
	cut := time.Now()
	run(t, "ip", "netns", "exec", b.Netns, "nft",
		"add table inet cut; add chain inet cut in { type filter hook prerouting priority 0; policy drop; }")
	time.Sleep(300 * time.Millisecond) // the silence that is to be measured
	run(t, "ip", "netns", "exec", b.Netns, "nft", "delete table inet cut")
	for _, f := range []*probe.Flow{out, in} {
		waitFor(t, f, func(r probe.Report) bool { return r.After(cut.Add(time.Second)) > 20 })
		r, err := f.Stop(10 * time.Second)
		if err != nil || r.Err != "" || len(r.Lost()) != 0 {
			t.Errorf("%s lost %d of %d records, %q, %v", f.Name, len(r.Lost()), r.Sent, r.Err, err)
		}
		if silence := r.Silence(began, time.Now()); silence < 250*time.Millisecond {
			t.Errorf("%s was silent for %v at most, although nothing passed for 300 ms", f.Name, silence)
		}
	}
}

func TestAMeshCountsEachFlowByItself(t *testing.T) {
	m := mesh(t, build(t))
	a, b := pair(t)
	var flows []*probe.Flow
	for _, ends := range [][2]probe.End{{a, b}, {b, a}, {a, b}} {
		f, err := m.UDP(t.Context(), "", ends[0], ends[1], 1000)
		if err != nil {
			t.Fatal(err)
		}
		flows = append(flows, f)
	}
	for _, f := range flows {
		waitFor(t, f, func(r probe.Report) bool { return len(r.Received) > 100 })
	}
	run(t, "ip", "netns", "exec", b.Netns, "nft",
		"add table inet cut; add chain inet cut in { type filter hook prerouting priority 0; policy drop; }")
	before, err := flows[0].Report()
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, flows[0], func(r probe.Report) bool { return r.Sent > before.Sent+200 })
	if r, err := flows[0].Stop(0); err != nil || len(r.Lost()) < 150 || uint64(len(r.Received)+len(r.Lost())) != r.Sent {
		t.Errorf("%d received and %d lost of %d sent behind a cut wire, %v", len(r.Received), len(r.Lost()), r.Sent, err)
	}
	if r, err := flows[1].Stop(wait.Patience); err != nil || len(r.Lost()) != 0 {
		t.Errorf("%d of %d packets lost in the direction that is not cut, %v", len(r.Lost()), r.Sent, err)
	}
	run(t, "ip", "netns", "exec", b.Netns, "nft", "delete table inet cut")
	healed := time.Now()
	waitFor(t, flows[2], func(r probe.Report) bool { return r.After(healed) > 10 })
}
