package gate

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// gatedBed returns a node with a closed gate for vm-1.
func gatedBed(t *testing.T, rate uint64) *bed {
	t.Helper()
	b := newBed(t)
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: rate}}})
	b.reconcile()
	return b
}

// tick does what the agent does once a second.
func (b *bed) tick() {
	b.now = b.now.Add(time.Second)
	b.Count(b.t.Context())
	b.sync()
}

// remembers reports whether a set of vm-1 has an address.
func (b *bed) remembers(set string, a netip.Addr) bool {
	return strings.Contains(b.Host.NS.Run("nft", "list", "set", "bridge", "palisade_gate", set+suffix("vm-1")), " "+a.String()+" ")
}

// passes sends a burst of one-way UDP to vm-1, and waits for all of it.
func (b *bed) passes(from *testnet.Endpoint, v6 bool, packets int) {
	b.t.Helper()
	f := b.Flow(from, b.Blocked, v6)
	f.Send(1) // resolves the neighbours, whose queues are short
	f.Arrived(b.t, 1)
	f.Send(packets)
	f.Arrived(b.t, f.Sent)
}

// limits checks that a burst of one-way UDP to vm-1 is limited by a gate with the rate 1.
func (b *bed) limits(from *testnet.Endpoint) {
	b.t.Helper()
	dropped := func() int {
		sum, _ := b.Dropped(b.t.Context(), "gate"+suffix("vm-1"))
		return int(sum.Packets)
	}
	f, began, before := b.Flow(from, b.Blocked, false), time.Now(), dropped()
	f.Send(100)
	wait.Until(b.t, "each packet has arrived or was dropped", func() bool { return f.Lost() <= dropped()-before })
	if n := f.To.Received(f.ID); float64(n) > 4*(1+time.Since(began).Seconds()) {
		b.t.Errorf("%d packets from %s have passed", n, from.Name)
	}
}

func TestAGateStartsFromTheUsualLoad(t *testing.T) {
	b := gatedBed(t, 0)
	b.takeLoads(usage.LoadSamples(map[string]usage.Load{"vm-1": {Datagrams: 2000}}))
	b.tick()
	b.passes(b.Outside, false, 1000)
	b.restart()
	b.reconcile()
	b.passes(b.Innocent, false, 1000)
	b.Host.NS.ReloadRuleset() // nft must be able to load what it prints
}

func TestAllowedSourcesPassAGate(t *testing.T) {
	b := gatedBed(t, 1)
	network := netip.PrefixFrom(b.Outside.V4, 23).Masked()
	b.apply(fsm.PutProtected{Prefix: network})
	b.apply(fsm.GrantExemption{
		Subject: fsm.Target{Prefix: netip.PrefixFrom(b.Outside.V6, 128)}, From: fsm.Cause{Reason: fsm.ReasonAttack}, Duration: time.Hour,
	})
	b.sync()
	b.passes(b.Outside, false, 200)
	b.passes(b.Outside, true, 200)
	b.limits(b.Innocent)
	b.Host.NS.ReloadRuleset()
	b.apply(fsm.DeleteProtected{Prefix: network})
	b.sync()
	b.limits(b.Outside)
}

// TestAReturningClientNeedsNoRetry: a flood has used up the rate, and each connection has a new source port.
func TestAReturningClientNeedsNoRetry(t *testing.T) {
	b := gatedBed(t, 20)
	b.Blocked.Echoes(t, 443)
	testnet.Transfers(t, "the first visit", b.Innocent.Connects(t, b.Blocked.V4, 443))
	defer b.Outside.FloodSYN(t, b.Blocked.V4, 443)()
	wait.Until(t, "the drops count as a SYN flood", func() bool {
		b.tick()
		d, err := b.Discarded(t.Context(), "vm-1")
		return err == nil && d[0].SYNFloodShare > 0.5 && d[0].ClientShare == 0
	})
	for range 10 {
		testnet.Transfers(t, "another visit", b.Innocent.Connects(t, b.Blocked.V4, 443))
	}
	if b.remembers("tried_ip", b.Innocent.V4) || b.gated()["vm-1"].Widened != 0 {
		t.Errorf("the client has lost a packet, or the flood has widened the gate: %+v", b.gated())
	}
}

func TestTheFirstSourceOfAFloodIsForgotten(t *testing.T) {
	b := gatedBed(t, 10)
	b.passes(b.Innocent, false, 1)
	flood := b.Flow(b.Outside, b.Blocked, false)
	flood.Send(1000)
	wait.Until(t, "the flood's source is not a known sender", func() bool {
		flood.Send(200)
		return !b.remembers("senders_ip", b.Outside.V4)
	})
	if !b.remembers("senders_ip", b.Innocent.V4) {
		t.Error("the sender from before the flood is not known")
	}
}

func TestHandshakesWidenAGate(t *testing.T) {
	b := gatedBed(t, 0)
	b.Blocked.Echoes(t, 443)
	defer b.Outside.FloodSYN(t, b.Blocked.V4, 444)()
	wait.Until(t, "the gate is widened", func() bool {
		for range 70 {
			c := b.Innocent.Connects(t, b.Blocked.V4, 443)
			_, _ = c.Write([]byte{1})
			_, _ = c.Read(make([]byte, 1))
			c.Close()
		}
		b.tick()
		gate := b.gated()["vm-1"]
		return gate.settings().tcp.normal >= 140
	})
}

// TestAGateWorksWhenItsFlowsAreFull: a busy server has more connections in ten minutes than the set can hold.
func TestAGateWorksWhenItsFlowsAreFull(t *testing.T) {
	b := gatedBed(t, 1)
	for port := range 3 {
		b.Blocked.NS.Do(func() error {
			c, err := net.ListenUDP("udp4", &net.UDPAddr{Port: 100 + port})
			if err != nil {
				return err
			}
			for to := range uint16(setSize/3 + 1000) {
				_, _ = c.WriteToUDPAddrPort(nil, netip.AddrPortFrom(b.Host.V4, 20000+to))
			}
			return c.Close()
		})
	}
	answer := b.Flow(b.Blocked, b.Outside, false)
	answer.Send(1)
	answer.Arrived(t, 1)
	b.passes(b.Outside, false, 200)
}

func TestAGateLearnsTunnels(t *testing.T) {
	b := gatedBed(t, 1)
	open := func(from, to *testnet.Endpoint) (c net.Conn) {
		from.NS.Do(func() (err error) {
			c, err = net.Dial("ip4:47", to.V4.String())
			return err
		})
		t.Cleanup(func() { c.Close() })
		_ = c.SetDeadline(time.Now().Add(wait.Patience))
		return c
	}
	ends := []net.Conn{open(b.Blocked, b.Outside), open(b.Outside, b.Blocked)}
	for i := range 200 {
		fmt.Fprintf(ends[i%2], "%04d", i)
		if _, err := ends[1-i%2].Read(make([]byte, 100)); err != nil {
			t.Fatalf("packet %d: %v", i, err)
		}
	}
}
