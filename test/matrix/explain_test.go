package matrix_test

import (
	"encoding/json"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/feature/allvms"
	"github.com/palisade/palisade/feature/filters"
	"github.com/palisade/palisade/feature/gate"
	"github.com/palisade/palisade/feature/quota"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/node/links"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// TestExplainAgreesWithPacketsForEveryShape puts one block of each shape into the kernel, and compares what explain and a capture of
// flows say with what arrives. Shapes that all VMs can have are tried there too, because another feature enforces them.
func TestExplainAgreesWithPacketsForEveryShape(t *testing.T) {
	b := newBed(t)
	b.set(environment{})
	f := newFleet(t, b)
	sync := enforceFeatures(t, b, f)
	topologies := slices.DeleteFunc(slices.Clone(b.topologies), func(p *topology) bool { return p.program })
	var blocked, outsiders []netip.Prefix
	for _, p := range topologies {
		blocked = append(blocked, whole(p.blocked.v4), whole(p.blocked.v6))
		outsiders = append(outsiders, whole(p.others[outside].v4), whole(p.others[outside].v6))
	}
	f.list("blocked", blocked)
	f.list("outsiders", outsiders)

	for _, shape := range fsm.Shapes() {
		terms := sampleOf(shape)
		if terms.Shape() != shape {
			t.Fatalf("the sample of %s has the shape %s", shape, terms.Shape())
		}
		// For the shapes that care, the bed's IPv4 traffic is private and its IPv6 traffic public.
		f.commit(nil, fsm.Network{Prefix: netip.MustParsePrefix("10.0.0.0/8"), Shared: !terms.SparesPrivateTraffic()}.Put())
		var onEach []fsm.Op
		for _, p := range topologies {
			target := fsm.Target{VM: vmID(p, "blocked")}
			if terms.IsFilter() {
				target = fsm.Target{ToVM: target.VM}
			}
			onEach = append(onEach, fsm.AddBlock{Target: target, Terms: terms, Force: true})
		}
		tried := 0
		for _, ops := range [][]fsm.Op{
			onEach,
			{fsm.AddBlock{Target: fsm.Target{List: "blocked"}, Terms: terms, Force: true}},
			{fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: terms, Force: true}},
		} {
			if res, _ := f.store.View().Try(fsm.Command{Time: time.Now(), Actor: "test", Op: ops[0], Format: fsm.Format}); res.Err != nil {
				continue // the shape is not for this target
			}
			tried++
			blocks := f.commit(f.nodes, ops...)
			sync()
			compareWithExplain(t, b, f, topologies, blocks[0])
			f.lift(blocks)
		}
		if tried == 0 {
			t.Errorf("no target takes the sample of %s", shape)
		}
	}
}

func sampleOf(shape fsm.Shape) fsm.Terms {
	ports := []fsm.PortRange{{Protocol: protoTCP, First: 22, Last: 22}, {Protocol: protoUDP, First: 50, Last: 60}}
	rate, senders := fsm.Rate{Packets: 1}, &fsm.Senders{List: "outsiders"}
	switch shape {
	case fsm.ShapeDrop:
	case fsm.ShapeReject:
		return fsm.Terms{Kind: fsm.Reject, Direction: fsm.In}
	case fsm.ShapeRedirect:
		return fsm.Terms{Kind: fsm.Redirect}
	case fsm.ShapeNewOnly:
		return fsm.Terms{NewOnly: true}
	case fsm.ShapePorts:
		return fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: ports}
	case fsm.ShapePublicPorts:
		return fsm.Terms{Kind: fsm.Ports, Ports: ports, PublicOnly: true}
	case fsm.ShapeLimit:
		return fsm.Terms{Kind: fsm.Limit, Direction: fsm.In, Rate: rate}
	case fsm.ShapePublicLimit:
		return fsm.Terms{Kind: fsm.Limit, Direction: fsm.In, Rate: rate, PublicOnly: true}
	case fsm.ShapeGate:
		return fsm.Terms{Kind: fsm.Gate, Rate: rate}
	case fsm.ShapeKeepOut:
		return fsm.Terms{From: senders}
	case fsm.ShapeKeepOutNew:
		return fsm.Terms{From: senders, NewOnly: true}
	case fsm.ShapeKeepOutPorts:
		return fsm.Terms{Kind: fsm.Ports, Ports: ports, From: senders}
	case fsm.ShapeAllowOnly:
		return fsm.Terms{Kind: fsm.Ports, Ports: ports, ExceptFrom: senders}
	}
	return fsm.Terms{}
}

// enforceFeatures opens the tables of all features that enforce blocks on the first node. The result writes the present state into them.
func enforceFeatures(t *testing.T, b *bed, f *fleet) (sync func()) {
	tables, monitor := nft.NewTables(nft.Options{NetNS: b.n1.fd}), links.New(slog.New(slog.DiscardHandler))
	t.Cleanup(func() { _ = tables.Close() })
	var all []struct {
		Ifindex        int
		Ifname, Master string
		Linkinfo       struct {
			Kind       string `json:"info_kind"`
			MasterKind string `json:"info_slave_kind"`
		}
	}
	if err := json.Unmarshal([]byte(b.n1.run("", "ip", "-details", "-json", "link")), &all); err != nil {
		t.Fatal(err)
	}
	index := map[string]int{}
	for _, l := range all {
		index[l.Ifname] = l.Ifindex
	}
	var present []links.Link // features must know which veths are the node's own, and which are bridged
	for _, l := range all {
		present = append(present, links.Link{
			Index: l.Ifindex, Name: l.Ifname, Kind: l.Linkinfo.Kind, Master: index[l.Master], MasterKind: l.Linkinfo.MasterKind,
		})
	}
	monitor.Set(present...)
	clock := time.Now()
	now := func() time.Time { return clock }
	node := featuretest.Node(apitest.New(t), feature.Node{DataDir: t.TempDir(), Now: now})
	var restrictions []restrict.Any
	for _, made := range []feature.Feature{allvms.New(), filters.New(), gate.New(), quota.New()} {
		for _, r := range made.New(node).Restrictions {
			featuretest.Open(t, r, restrict.Options{Kernel: tables.Open(r.Names().Table), Links: monitor, Now: now})
			restrictions = append(restrictions, r)
		}
	}
	local := f.nodes[0].local
	local.Reported = true
	return func() {
		for range 2 { // a gate closes after it has learned
			for _, r := range restrictions {
				featuretest.Sync(t, r, restrict.Change{View: f.store.View(), Reset: true, CaughtUp: true, Local: local})
			}
			clock = clock.Add(time.Minute)
		}
	}
}

// probe is a message, and the same as a question for explain.
type probe struct {
	message
	question fsm.Packet
}

func compareWithExplain(t *testing.T, b *bed, f *fleet, topologies []*topology, block *fsm.Block) {
	t.Helper()
	const burst = 20 // more than the lowest limit lets pass at once
	probes := []probe{
		{segment(22, syn, false), fsm.Packet{Protocol: protoTCP, DstPort: 22}},
		{segment(8080, syn, false), fsm.Packet{Protocol: protoTCP, DstPort: 8080}},
		{segment(40000, ack, true), fsm.Packet{Protocol: protoTCP, DstPort: 40000, Reply: true}},
		{datagram(4000, 53, false), fsm.Packet{Protocol: protoUDP, SrcPort: 4000, DstPort: 53}},
		{datagram(4001, 2000, true), fsm.Packet{Protocol: protoUDP, SrcPort: 4001, DstPort: 2000}},
	}
	var shots []shot
	for _, v6 := range []bool{false, true} {
		for _, probe := range probes {
			list, _ := cells(topologies, environment{}, []kind{wrapping{v6: v6}.kind(probe.message)})
			for _, c := range slices.DeleteFunc(list, func(c cell) bool { return c.role == far }) { // only the first node is asked
				from, to := c.ends(c.topology.blocked)
				p := probe.question
				p.Src, p.Dst = from.v4, to.v4
				if v6 {
					p.Src, p.Dst = from.v6, to.v6
				}
				shots = append(shots, shot{cell: c, packet: p, explained: enforce.Explain(f.store.View(), f.nodes[0].local, p)})
			}
		}
	}
	sent := 1
	if block.Rate.Packets > 0 {
		sent = burst
	}
	finishCaptures := b.captureFlows(topologies)
	b.fire(shots, sent)
	compareWithFlows(t, block, shots, sent, finishCaptures(f))
	verdicts, wrong := map[fsm.Verdict]int{}, 0
	for _, s := range shots {
		verdicts[s.explained.Verdict]++
		if agrees(s.explained.Verdict, sent, s.arrived) {
			continue
		}
		wrong++
		if wrong <= 10 {
			t.Errorf("%s on %s, %v: %d of %d packets arrived, but explain says %s (%s)",
				block.Shape(), block.Target, s.cell, s.arrived, sent, s.explained.Verdict, s.explained.Why)
		}
	}
	t.Logf("%s on %s: %v, %d wrong", block.Shape(), block.Target, verdicts, wrong)
	if verdicts[fsm.VerdictPass] == len(shots) {
		t.Errorf("%s on %s has stopped nothing", block.Shape(), block.Target)
	}
}

func agrees(v fsm.Verdict, sent, arrived int) bool {
	switch v {
	case fsm.VerdictPass:
		return arrived == sent
	case fsm.VerdictLimit:
		return arrived < sent
	case fsm.VerdictDrop, fsm.VerdictReject, fsm.VerdictRedirect:
		return arrived == 0
	case fsm.VerdictUnknown:
	}
	return false
}

// shot is a cell, with what explain says of its packet, and how many copies of that have arrived.
type shot struct {
	cell      cell
	packet    fsm.Packet
	explained fsm.Explanation
	arrived   int
}

// fire sends the packet of each shot several times, from or to the blocked guest, and counts those that arrive.
func (b *bed) fire(shots []shot, times int) {
	const atOnce = 200 // as many as walk sends
	onOneCPU(b.t, func() {
		for part := range slices.Chunk(shots, atOnce/times) {
			first := b.shots + 1
			for _, s := range part {
				b.shots++
				for range times {
					b.send(s.cell, s.cell.topology.blocked, b.shots)
				}
			}
			b.settle()
			for i := range part {
				part[i].arrived = b.received(part[i].cell, part[i].cell.topology.blocked, first+uint32(i))
			}
		}
	})
}
