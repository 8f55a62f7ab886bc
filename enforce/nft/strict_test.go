package nft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowStrictest puts blocks of several kinds on one guest and on the prefix around it. The strictest one must apply, and after it is
// lifted the next one.
func TestSlowStrictest(t *testing.T) {
	h := newBlockBed(t)
	around := targets(h.Blocked)["prefix"]
	vm := fsm.Target{VM: h.Blocked.Name}
	limit := h.commit(blocks(around, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 50}}})...)
	redirect := h.commit(fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Redirect}})
	reject := h.commit(fsm.AddBlock{Target: fsm.Target{Account: "acct-" + h.Blocked.Name}, Terms: fsm.Terms{Kind: fsm.Reject}})
	ports := h.commit(fsm.AddBlock{Target: vm,
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 7001, Last: 7001}}}})
	drop := h.commit(blocks(around, fsm.AddBlock{})...)
	defer h.servePage()()

	refused := func(port int) bool {
		return errors.Is(connect(h.Innocent, h.Blocked, false, port), unix.ECONNREFUSED)
	}
	visited := func() bool {
		got, err := get(t.Context(), h.Outside, h.Blocked, false)
		return err == nil && got == "suspended"
	}
	state := func(what string, wantRefused7001, wantRefused80, wantPage, wantFlows bool) {
		t.Helper()
		verify(t, h.kernel)
		if got := refused(7001); got != wantRefused7001 {
			t.Errorf("%s: port 7001 is refused: %t", what, got)
		}
		if got := refused(80); got != wantRefused80 {
			t.Errorf("%s: port 80 is refused: %t", what, got)
		}
		if got := visited(); got != wantPage {
			t.Errorf("%s: visitors see the page: %t", what, got)
		}
		if !wantFlows {
			h.checkCut(what, towards(h.Blocked, fsm.Both))
		}
	}
	state("drop and all others", false, false, false, false)
	h.lift(drop)
	state("ports, reject, redirect and limit", false, true, false, false)
	h.lift(ports)
	state("reject, redirect and limit", true, true, false, false)
	h.lift(reject)
	state("redirect and limit", false, false, true, false)
	h.lift(redirect)
	if err := connect(h.Innocent, h.Blocked, false, 7001); err != nil {
		t.Errorf("limit alone: %v", err)
	}
	f := h.Flow(h.Innocent, h.Blocked, false)
	start := time.Now()
	f.Send(1000)
	allowed := 50 + int(50*time.Since(start).Seconds()) + 5
	if n := f.Arrived(t, 1); n > allowed {
		t.Errorf("limit alone: %d packets, want 1 to %d", n, allowed)
	}
	h.lift(limit)
	h.checkCut("all lifted", func(*flow) bool { return false })
}

// TestTwoLimits: with two limits on one guest, each packet must be within both.
func TestTwoLimits(t *testing.T) {
	h := newBlockBed(t)
	vm := fsm.Target{VM: h.Blocked.Name}
	wide := h.commit(fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 400}}})
	narrow := h.commit(fsm.AddBlock{Target: fsm.Target{Account: "acct-" + h.Blocked.Name},
		Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 50}}})
	measure := func(what string, rate int) {
		t.Helper()
		start := time.Now()
		f := h.Flow(h.Blocked, h.Outside, true)
		f.Send(2000)
		allowed := rate + int(float64(rate)*time.Since(start).Seconds()) + 5
		if n := f.Arrived(t, rate*9/10); n > allowed {
			t.Errorf("%s: %d packets, want %d to %d", what, n, rate, allowed)
		}
	}
	measure("both", 50)
	h.lift(narrow)
	wait.Until(t, "the bucket of the other is full again", func() bool {
		f := h.Flow(h.Blocked, h.Outside, true)
		f.Send(1)
		time.Sleep(10 * time.Millisecond)
		return f.To.Received(f.ID) == 1
	})
	time.Sleep(time.Second) // the bucket of the wide limit fills up: it has also paid for the packets that the narrow one let through
	measure("the wider", 400)
	h.lift(wide)
}

// TestLimitCountsOnce: a packet that was counted on a bridge is not counted again in the node's routing stack. Otherwise it would reduce
// the rate of routed packets.
func TestLimitCountsOnce(t *testing.T) {
	h := newBlockBed(t)
	for _, on := range []int{0, 1} {
		h.brNetfilter(on)
		list := as("limit_out_b1_200packets", prefix("10.7.0.2"), prefix("10.8.0.2"))
		apply(t, h.kernel, h.index, list, nil)
		for _, to := range []*endpoint{h.Innocent, h.Outside, h.Host} {
			h.Flow(h.Blocked, to, false).Send(500)
		}
		f := h.Flow(h.Routed, h.Outside, false)
		f.Send(150)
		wait.Until(t, "the routed guest has all of its own rate", func() bool { return f.Lost() == 0 })
		apply(t, h.kernel, h.index, nil, list)
	}
}

// TestSlowLimitInBits: the rate in bits counts the bytes of the network layer.
func TestSlowLimitInBits(t *testing.T) {
	h := newBlockBed(t)
	const rate = 50_000 // bytes a second
	for _, e := range []*endpoint{h.Blocked, h.Routed} {
		for _, v6 := range []bool{false, true} {
			for _, out := range []bool{true, false} {
				f := h.Flow(h.Outside, e, v6)
				if out {
					f = h.Flow(e, h.Outside, v6)
				}
				added := h.commit(fsm.AddBlock{Target: fsm.Target{VM: e.Name}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 8 * rate}}})
				size := 20 + 8 + 16
				if v6 {
					size += 20
				}
				start := time.Now()
				f.Send(6000)
				took := time.Since(start).Seconds()
				minBytes, maxBytes := rate+nftrule.SlackBytes, rate+nftrule.SlackBytes+int(rate*took)+2*size
				if got := f.Arrived(t, minBytes*95/100/size) * size; got > maxBytes {
					t.Errorf("%v: %d bytes in %.2f s, want %d to %d", f, got, took, minBytes, maxBytes)
				}
				h.lift(added)
			}
		}
	}
}

// frame returns an Ethernet frame from one guest of the bridge to another, with this number of VLAN tags before the IP packet.
func frame(tags int, ip []byte, protocol uint16) []byte {
	dst, src := mac("52:54:00:00:00:03").MAC, mac("52:54:00:00:00:02").MAC
	b := append(append([]byte{}, dst[:]...), src[:]...)
	for range tags {
		b = append(b, 0x81, 0x00, 0x00, 0x05)
	}
	return append(binary.BigEndian.AppendUint16(b, protocol), ip...)
}

func udp(port uint16) []byte {
	b := binary.BigEndian.AppendUint16(nil, 4000)
	b = binary.BigEndian.AppendUint16(b, port)
	b = binary.BigEndian.AppendUint16(b, 8+16)
	return append(append(b, 0, 0), "palisade-ports--"...)
}

func ip4(fragment uint16, payload []byte) []byte {
	b := []byte{0x45, 0, 0, byte(20 + len(payload)), 0, 9, byte(fragment >> 8), byte(fragment), 64, 17, 0, 0, 10, 7, 0, 2, 10, 7, 0, 5}
	return append(b, payload...)
}

func ip6(next byte, payload []byte) []byte {
	b := []byte{0x60, 0, 0, 0, 0, byte(len(payload)), next, 64}
	src, dst := prefix("fd07::2").Prefix.Addr().As16(), prefix("fd07::5").Prefix.Addr().As16()
	return slices.Concat(b, src[:], dst[:], payload)
}

// TestPortsCanBeRead: a blocked port is found behind a VLAN tag and behind extension headers. Packets whose port can't be read are dropped,
// and those with other ports pass.
func TestPortsCanBeRead(t *testing.T) {
	h := newBlockBed(t)
	h.brNetfilter(0) // br_netfilter would drop these packets, because they have no checksums
	var out, in int
	h.Blocked.NS.Do(func() (err error) { out, err = packetSocket("eth0"); return err })
	h.Innocent.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(out); _ = unix.Close(in) })
	const v4, v6 = 0x0800, 0x86dd
	options := []byte{17, 0, 1, 4, 0, 0, 0, 0} // a destination options header, then UDP
	fragment := func(offset uint16, more byte) []byte {
		return []byte{17, 0, byte(offset >> 8), byte(offset) | more, 0, 0, 0, 9}
	}
	for _, c := range []struct {
		name  string
		frame []byte
		pass  bool
	}{
		{"another port", frame(0, ip4(0, udp(7001)), v4), true},
		{"the port", frame(0, ip4(0, udp(7000)), v4), false},
		{"another port behind a tag", frame(1, ip4(0, udp(7001)), v4), true},
		{"the port behind a tag", frame(1, ip4(0, udp(7000)), v4), false},
		{"the port behind two tags", frame(2, ip4(0, udp(7000)), v4), false},
		{"another port behind three tags", frame(3, ip4(0, udp(7001)), v4), false}, // newer kernels read ports behind two
		{"the port in a first fragment", frame(0, ip4(0x2000, udp(7000)), v4), false},
		{"a later fragment", frame(0, ip4(3, udp(7000)), v4), true},
		{"another port over IPv6", frame(0, ip6(17, udp(7001)), v6), true},
		{"the port over IPv6", frame(0, ip6(17, udp(7000)), v6), false},
		{"another port behind options", frame(0, ip6(60, slices.Concat(options, udp(7001))), v6), true},
		{"the port behind options", frame(0, ip6(60, slices.Concat(options, udp(7000))), v6), false},
		{"the port in a first IPv6 fragment", frame(0, ip6(44, slices.Concat(fragment(0, 1), udp(7000))), v6), false},
		{"a later IPv6 fragment", frame(0, ip6(44, slices.Concat(fragment(64, 1), udp(7000))), v6), true},
		{"options cut short", frame(0, ip6(60, options[:4]), v6), false},
		{"options cut short by a fragment",
			frame(0, ip6(44, slices.Concat([]byte{60, 0, 0, 1, 0, 0, 0, 9}, []byte{17, 4, 1, 4, 0, 0, 0, 0})), v6), false},
		{"no room for ports", frame(0, ip4(0, []byte{1, 2}), v4), false},
		{"another protocol", frame(0, slices.Concat(ip4(0, udp(7000))[:9], []byte{253}, ip4(0, udp(7000))[10:]), v4), true},
	} {
		arrives := func(expected bool) bool {
			_, _ = unix.Write(out, c.frame)
			return countEnding(in, c.frame, 1, expected) > 0
		}
		if !arrives(true) {
			t.Fatalf("%s: the frame is lost although nothing is blocked", c.name)
		}
		added := h.commit(fsm.AddBlock{Target: fsm.Target{VM: h.Blocked.Name},
			Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: []fsm.PortRange{{Protocol: 17, First: 7000, Last: 7000}}}})
		if got := arrives(c.pass); got != c.pass {
			t.Errorf("%s: passes %t, want %t", c.name, got, c.pass)
		}
		h.lift(added)
	}
}

// countEnding counts frames with the same end as the given one, because the kernel may have removed a VLAN tag.
func countEnding(socket int, frame []byte, limit int, expected bool) int {
	end := frame[max(len(frame)-40, 14):]
	return countMatching(socket, limit, expected, func(got []byte) bool {
		return bytes.HasPrefix(got, frame[:6]) && bytes.HasSuffix(got, end)
	})
}

// TestSlowRedirectCutsConnections: a redirect ends existing connections of visitors to the guest, also those that the kernel tracks.
func TestSlowRedirectCutsConnections(t *testing.T) {
	h := newBlockBed(t)
	h.Host.NS.RunInput("table inet other { chain c { type filter hook forward priority 0; ct state established accept; }; }", "nft", "-f", "-")
	for _, e := range []*endpoint{h.Blocked, h.Routed} {
		for name, target := range targets(e) {
			s := newStreamAt(t, h.Outside, e, 80)
			wait.Until(t, "the connection lives", func() bool { return s.back.Load() > 1000 })
			added := h.commit(blocks(target, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}})...)
			there := s.there.Load()
			time.Sleep(700 * time.Millisecond)        // TCP sends lost data again after 200 ms, and 400 ms later
			if n := s.there.Load() - there; n > 100 { // at most the packets that were already on their way
				t.Errorf("%s, redirected by its %s, received %d more bytes on an old connection, want at most 100", e.Name, name, n)
			}
			h.lift(added)
			s.end()
		}
	}
}

// TestSlowNeighboursOfTheRejected: a rejected or redirected guest still answers ARP and neighbour discovery. A dropped one does not.
func TestSlowNeighboursOfTheRejected(t *testing.T) {
	h := newBlockBed(t)
	found := func() bool {
		for _, a := range []string{h.Blocked.V4.String(), h.Blocked.V6.String()} {
			h.Innocent.NS.Run("ip", "neigh", "del", a, "dev", "eth0")
			_ = connect(h.Innocent, h.Blocked, a == h.Blocked.V6.String(), 7002)
			out := h.Innocent.NS.Run("ip", "neigh", "show", a, "dev", "eth0")
			if !strings.Contains(out, "52:54:00:00:00:02") {
				return false
			}
		}
		return true
	}
	restore := func() {
		for _, a := range []string{h.Blocked.V4.String(), h.Blocked.V6.String()} {
			h.Innocent.NS.Run("ip", "neigh", "replace", a, "lladdr", "52:54:00:00:00:02", "dev", "eth0", "nud", "permanent")
		}
	}
	for kind, want := range map[fsm.Kind]bool{fsm.Reject: true, fsm.Redirect: true, fsm.Drop: false} {
		added := h.commit(fsm.AddBlock{Target: fsm.Target{VM: h.Blocked.Name}, Terms: fsm.Terms{Kind: kind}})
		if got := found(); got != want {
			t.Errorf("%s: found by its neighbour: %t", kind, got)
		}
		restore()
		h.lift(added)
	}
}

// TestElsewhere: if a redirected guest runs on another node, this node lets requests to the guest pass, and the answers that the other node
// gives. If the guest runs here, its own answers are dropped.
func TestElsewhere(t *testing.T) {
	h := newBlockBed(t)
	h.brNetfilter(0)
	target := targets(h.Blocked)["address"]
	here := h.local.NICs
	h.local.NICs = here.Without(h.Blocked.Name)
	defer serveText(h.t, h.Blocked, 80, "served there")()
	added := h.commit(blocks(target, fsm.AddBlock{Terms: fsm.Terms{Kind: fsm.Redirect}})...)
	// The guest's port of the bridge stands for the port that leads to the other node. The server behind it answers as that node would.
	if got, err := get(t.Context(), h.Innocent, h.Blocked, false); err != nil || got != "served there" {
		t.Errorf("a guest elsewhere: %q, %v", got, err)
	}
	h.brNetfilter(1) // the routing hooks also see frames that only pass the bridge
	if got, err := get(t.Context(), h.Innocent, h.Blocked, false); err != nil || got != "served there" {
		t.Errorf("a guest elsewhere, with br_netfilter: %q", got)
	}
	h.brNetfilter(0)
	h.checkCut("a guest elsewhere", towards(h.Blocked, fsm.Both))
	h.local.NICs = here // the guest has arrived at this node
	h.commit(fsm.DeclareVM{ID: "tick"})
	if got, err := get(t.Context(), h.Innocent, h.Blocked, false); err == nil {
		t.Errorf("a guest that is here answers %q", got)
	}
	var out, in int
	h.Blocked.NS.Do(func() (err error) { out, err = packetSocket("eth0"); return err })
	h.Innocent.NS.Do(func() (err error) { in, err = packetSocket("eth0"); return err })
	t.Cleanup(func() { _ = unix.Close(out); _ = unix.Close(in) })
	answer := append([]byte{0, 80, 16, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0x50, 0x10, 1, 0, 0, 0, 0, 0}, "from the guest"...)
	packet := ip4(0, answer)
	packet[9] = 6                            // TCP
	for _, source := range []byte{2, 0x99} { // the guest's own hardware address, and a forged one
		answer := frame(0, packet, 0x0800)
		answer[11] = source
		_, _ = unix.Write(out, answer)
		if countEnding(in, answer, 1, false) > 0 {
			t.Errorf("an answer of a guest that is here passes from 52:54:00:00:00:%02x", source)
		}
	}
	h.lift(added)
}

// TestProtectedVM: a protected VM loses no packets because of blocks on its account or on the network around it, or because another VM uses
// its hardware address.
func TestProtectedVM(t *testing.T) {
	h := newBlockBed(t)
	h.commit(fsm.DeclareVM{ID: h.Innocent.Name, Owner: "acct-" + h.Blocked.Name})
	for _, kind := range []fsm.Kind{fsm.Drop, fsm.Reject, fsm.Redirect} {
		var ops []fsm.Op
		for _, target := range []fsm.Target{
			{Account: "acct-" + h.Blocked.Name},
			{Prefix: prefix("10.7.0.4/30").Prefix},
			{Prefix: prefix("fd07::4/126").Prefix},
		} {
			ops = append(ops, fsm.AddBlock{Target: target, Terms: fsm.Terms{Kind: kind}, Force: true})
		}
		added := h.commit(ops...)
		h.commit(fsm.PutProtected{VM: h.Innocent.Name})
		h.checkCut("a guarded VM among those held: "+string(kind), towards(h.Blocked, fsm.Both))
		h.lift(added)
		h.commit(fsm.DeleteProtected{VM: h.Innocent.Name})
	}
	h.commit(fsm.PutProtected{VM: h.Innocent.Name})
	h.local.NICs = h.local.NICs.With("thief", h.local.NICs.Get(h.Innocent.Name))
	thief := h.commit(fsm.DeclareVM{ID: "thief"}, fsm.AddBlock{Target: fsm.Target{VM: "thief"}})
	h.checkCut("a thief of its name held", func(*flow) bool { return false })
	h.lift(thief)
	h.local.NICs = h.local.NICs.Without("thief")
	h.commit(fsm.DeleteProtected{VM: h.Innocent.Name})
	added := h.commit(fsm.AddBlock{Target: fsm.Target{Account: "acct-" + h.Blocked.Name}})
	h.checkCut("not guarded any more", func(f *flow) bool {
		return towards(h.Blocked, fsm.Both)(f) || towards(h.Innocent, fsm.Both)(f)
	})
	h.lift(added)
}
