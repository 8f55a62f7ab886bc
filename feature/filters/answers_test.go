package filters

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func tcpPorts(first, last uint16) fsm.PortRange {
	return fsm.PortRange{Protocol: 6, First: first, Last: last}
}

func (b *bed) awaitDrops(block *fsm.Block, cause func()) {
	b.t.Helper()
	before := b.receipt(block).Packets
	wait.Until(b.t, "the filter drops a packet", func() bool { cause(); return b.receipt(block).Packets > before })
}

func TestTheVMsOwnConnectionsPassARangeOfPorts(t *testing.T) {
	const single, inRange = 43389, 41000
	b := newBed(t)
	b.Outside.Echoes(t, 443)
	b.Blocked.Echoes(t, single)
	b.Blocked.Echoes(t, inRange)
	b.Blocked.NS.Run("sysctl", "-qw", "net.ipv4.ip_local_port_range=44000 48000")
	intruder := b.Outside.Connects(t, b.Blocked.V4, single)
	b.block(fsm.Target{ToAccount: "ann"}, allowOnly(b.Routed, tcpPorts(45000, 45000), tcpPorts(44000, 44999)))
	keptOut := fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{tcpPorts(44000, 49000)}, From: sendersAt(b.Outside)}
	b.block(fsm.Target{ToVM: "bridged"}, keptOut)
	block := b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Routed, tcpPorts(40000, 49000), tcpPorts(single, single)))
	for _, to := range []netip.Addr{b.Outside.V4, b.Outside.V6} {
		testnet.Transfers(t, "the VM's own connection", b.Blocked.Connects(t, to, 443))
	}

	b.awaitDrops(block, func() { _, _ = intruder.Write([]byte("x")) })
	_ = intruder.Close()
	syns := b.Blocked.CountSYN(t, inRange)
	b.awaitDrops(block, func() {
		b.Outside.NS.Do(func() error {
			if c, err := net.DialTimeout("tcp", netip.AddrPortFrom(b.Blocked.V4, inRange).String(), 20*time.Millisecond); err == nil {
				_ = c.Close()
			}
			return nil
		})
	})
	if n := syns(); n != 0 {
		t.Errorf("%d requests of a stranger have reached the range", n)
	}

	for port, want := range map[uint16]fsm.Verdict{single: fsm.VerdictDrop, inRange: fsm.VerdictPass, 45000: fsm.VerdictPass} {
		p := fsm.Packet{Src: b.Outside.V4, Dst: b.Blocked.V4, Protocol: 6, SrcPort: 443, DstPort: port, Reply: true}
		if e := enforce.Explain(b.fleet.View(), featuretest.Current(nil, b.nics).Local, p); e.Verdict != want {
			t.Errorf("a reply to port %d is explained as %s: %s", port, e.Verdict, e.Why)
		}
	}
}

func listenUDP(t *testing.T, e *testnet.Endpoint, port int) (c *net.UDPConn) {
	t.Helper()
	e.NS.Do(func() (err error) {
		c, err = net.ListenUDP("udp", &net.UDPAddr{Port: port})
		return err
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestAnswersOfDHCPAndNTPPass(t *testing.T) {
	const ntpRequest, ntpAnswer = 0x23, 0x24
	b := newBed(t)
	b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Routed, fsm.PortRange{Protocol: 17, First: 1, Last: 1023}))
	pass := func(from, to int, address netip.Addr, first ...byte) {
		t.Helper()
		server, client := listenUDP(t, b.Innocent, from), listenUDP(t, b.Blocked, to)
		for _, content := range first {
			_, _ = server.WriteToUDPAddrPort([]byte{content}, netip.AddrPortFrom(address, uint16(to)))
		}
		got := make([]byte, 1)
		_ = client.SetDeadline(time.Now().Add(wait.Patience))
		if _, err := client.Read(got); err != nil || got[0] != first[len(first)-1] {
			t.Errorf("from port %d to %d, the first datagram has %#x; error %v", from, to, got, err)
		}
	}
	pass(123, 123, b.Blocked.V4, ntpRequest, ntpAnswer)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Innocent)})
	pass(67, 68, b.Blocked.V4, 2)
	pass(547, 546, b.Blocked.V6, 7)
	b.Host.NS.ReloadRuleset()
}

func TestOnlyTheNodesOwnDNSServerAnswersThroughAClosedRange(t *testing.T) {
	b := newBed(t)
	b.masquerade()
	b.Host.StartDNS(t)
	b.Blocked.NS.Run("sysctl", "-qw", "net.ipv4.ip_local_port_range=40000 49000")
	block := b.block(fsm.Target{ToVM: "bridged"}, allowOnly(b.Routed, fsm.PortRange{Protocol: 17, First: 40000, Last: 49000}))
	b.Blocked.Resolves(t, b.Host)
	stranger := listenUDP(t, b.Outside, 53)
	b.awaitDrops(block, func() { _, _ = stranger.WriteToUDPAddrPort([]byte{1}, netip.AddrPortFrom(b.Blocked.V4, 45000)) })
}

func TestTooBigFromAKeptOutRouterPasses(t *testing.T) {
	b := newBed(t)
	b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: sendersAt(b.Outside)})
	b.CheckTooBig(t, "its sender is kept out", b.Blocked)
}
