package enforce_test

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestABlockStopsEveryPacketOfOneThatItCovers takes the verdicts from Explain, which test/matrix compares with real packets.
func TestABlockStopsEveryPacketOfOneThatItCovers(t *testing.T) {
	const private = "10.0.0.10"
	s := fsmtest.NewForForms(t)
	addresses := []netip.Addr{netip.MustParseAddr(fsmtest.FormAddress), netip.MustParseAddr(private)}
	nics := []fsm.NIC{{Tap: "tap0", MAC: fsm.MAC{2, 0, 0, 0, 0, 1}, Addresses: addresses}}
	s.Apply(fsm.ObserveVM{ID: fsmtest.FormVM, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, NICs: nics})
	s.Apply(fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8")}.Put())
	s.Apply(fsm.PutProtected{Prefix: netip.MustParsePrefix("198.51.100.99/32")})
	local := enforce.Local{Node: "n1", PagePort: 8081}
	local.NICs = local.NICs.With(fsmtest.FormVM, nics)
	packets := packetsOf(addresses[0], "198.51.100.7", "198.51.100.200", "198.51.100.99", "192.0.2.1", "169.254.0.1")
	packets = append(packets, packetsOf(addresses[1], "10.0.0.11")...)

	var blocks []*fsm.Block
	var verdicts [][]fsm.Verdict // for each block and packet
	random := rand.New(rand.NewPCG(1, 0))
	for _, f := range fsmtest.Forms(t) {
		if f.Add.Target.Prefix.IsValid() { // the VM has another address
			continue
		}
		for _, op := range append(variants(random, f.Add), f.Add) {
			command := fsm.Command{Time: time.Now(), Actor: "test", Op: op, Format: fsm.Format}
			if res, _ := s.View().Try(command); res.Err == nil {
				view, of := s.View().After(command), []fsm.Verdict(nil)
				for _, p := range packets {
					of = append(of, enforce.Explain(view, local, p).Verdict)
				}
				blocks, verdicts = append(blocks, res.Block), append(verdicts, of)
			}
		}
	}

	covering := map[fsm.Shape]bool{}
	for i, a := range blocks {
		for j, b := range blocks {
			if a.Target.List != b.Target.List { // the others all apply to the VM
				continue
			}
			covers, overlaps := a.Covers(&b.Terms), a.Overlaps(&b.Terms)
			if i == j && !covers || covers && !overlaps || overlaps != b.Overlaps(&a.Terms) {
				t.Fatalf("%+v and %+v: covers %t, overlaps %t", a.Terms, b.Terms, covers, overlaps)
			}
			covering[a.Shape()] = covering[a.Shape()] || covers
			for k, p := range packets {
				byA, byB := strictness(verdicts[i][k]), strictness(verdicts[j][k])
				if covers && byA < byB || !overlaps && byA == stopped && byB == stopped {
					t.Fatalf("%+v: %s by %+v, and %s by %+v; covers %t, overlaps %t",
						p, verdicts[i][k], a.Terms, verdicts[j][k], b.Terms, covers, overlaps)
				}
			}
		}
	}
	for _, shape := range fsm.Shapes() {
		if !covering[shape] {
			t.Errorf("no block of the shape %s was compared", shape)
		}
	}
}

const stopped = 2

func strictness(v fsm.Verdict) int {
	switch v {
	case fsm.VerdictPass:
		return 0
	case fsm.VerdictLimit:
		return 1
	default:
		return stopped
	}
}

// variants returns copies of a request with random ports and senders. It returns none if the request has neither.
func variants(random *rand.Rand, op fsm.AddBlock) (all []fsm.AddBlock) {
	ports := []fsm.PortRange{
		{Protocol: 6}, {Protocol: 6, First: 22, Last: 22}, {Protocol: 6, First: 22, Last: 24}, {Protocol: 6, First: 25, Last: 1024},
		{Protocol: 6, First: 24, Last: 25}, {Protocol: 17, First: 22, Last: 25}, {Protocol: 1},
	}
	prefixes := []string{"198.51.100.0/26", "198.51.100.128/25", "198.51.100.7/32", "192.0.2.0/24", "10.0.0.0/8"}
	for i := 0; i < 2 && (len(op.Ports) > 0 || op.IsFilter()); i++ {
		variant, senders := op, &fsm.Senders{}
		variant.Ports = nil
		for range 1 + random.IntN(3) {
			if len(op.Ports) > 0 {
				variant.Ports = append(variant.Ports, ports[random.IntN(len(ports))])
			}
			senders.Prefixes = append(senders.Prefixes, netip.MustParsePrefix(prefixes[random.IntN(len(prefixes))]))
		}
		if op.From != nil {
			variant.From = senders
		} else if op.ExceptFrom != nil {
			variant.ExceptFrom = senders
		}
		all = append(all, variant)
	}
	return all
}

// packetsOf returns requests and replies in both directions, between an address of the VM and some others.
func packetsOf(vm netip.Addr, others ...string) (all []fsm.Packet) {
	for _, other := range others {
		for _, p := range []fsm.Packet{
			{Protocol: 6, DstPort: 22}, {Protocol: 6, DstPort: 23}, {Protocol: 6, DstPort: 25}, {Protocol: 6, DstPort: 80},
			{Protocol: 6, DstPort: 1024, Reply: true}, {Protocol: 6, DstPort: 8080}, {Protocol: 17, DstPort: 22}, {Protocol: 17, DstPort: 5000},
			{Protocol: 1},
		} {
			p.Src, p.Dst = vm, netip.MustParseAddr(other)
			all = append(all, p)
			p.Src, p.Dst = p.Dst, p.Src
			all = append(all, p)
		}
	}
	return all
}
