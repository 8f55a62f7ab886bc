package nft

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const (
	protocolTCP, protocolUDP = 6, 17
	explainRounds            = 25
	explainPackets           = 20
)

// TestSlowExplainIsWhatThePacketsMeet creates random blocks, and compares the explanation of each path with what happens to real datagrams,
// connections and HTTP requests.
func TestSlowExplainIsWhatThePacketsMeet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	h := newBlockBed(t)
	h.lists = openLists(t, h.Host.NS)
	for _, e := range []*endpoint{h.Blocked, h.Routed, h.Outside} {
		h.commit(fsm.BeginList{Upload: e.Name, Name: e.Name},
			fsm.AddListChunk{Upload: e.Name, Prefixes: fsm.AppendPacked(fsm.AppendPacked(nil, netip.PrefixFrom(e.V4, 32)),
				netip.PrefixFrom(e.V6, 128))},
			fsm.CommitList{Upload: e.Name})
	}
	stop := h.servePage()
	defer stop()
	seen := map[fsm.Verdict]int{}
	for range explainRounds {
		var ops []fsm.Op
		for range 1 + random.IntN(4) {
			ops = append(ops, randomBlock(random, h))
		}
		added := h.commit(ops...)
		h.compare(added, seen)
		h.lift(added)
		if t.Failed() {
			break
		}
	}
	t.Logf("verdicts %v", seen)
	if seen[fsm.VerdictPass] == 0 || seen[fsm.VerdictDrop] == 0 {
		t.Errorf("this was no test: %v", seen)
	}
}

func randomBlock(random *rand.Rand, h *blockBed) fsm.AddBlock {
	pick := func(n int) int { return random.IntN(n) }
	e := []*endpoint{h.Blocked, h.Routed, h.Outside}[pick(3)]
	b := fsm.AddBlock{
		Terms: fsm.Terms{Kind: []fsm.Kind{fsm.Drop, fsm.Reject, fsm.Redirect, fsm.Redirect, fsm.Limit, fsm.Ports}[pick(6)],
			Direction: anyDirection[pick(3)]},
		Force: true,
	}
	switch b.Kind {
	case fsm.Redirect:
		b.Direction = fsm.Both
	case fsm.Limit:
		b.Rate.Packets = 1
	case fsm.Ports:
		b.Ports = [][]fsm.PortRange{
			{{Protocol: protocolUDP, First: 6990, Last: 7010}}, {{Protocol: protocolUDP, First: 53, Last: 53}},
			{{Protocol: protocolTCP, First: 7001, Last: 7001}}, {{Protocol: protocolUDP}},
		}[pick(4)]
	default:
	}
	list := []fsm.Target{{Prefix: netip.PrefixFrom(e.V4, 32)}, {Prefix: netip.PrefixFrom(e.V6, 128)}}
	wide := 31 // a wider prefix around a guest would contain the host's address
	if e == h.Outside {
		wide = 25 + pick(7) // not around the host's own address in that network
	}
	if p, err := e.V4.Prefix(wide); err == nil {
		list = append(list, fsm.Target{Prefix: p})
	}
	if e != h.Outside {
		list = append(list, fsm.Target{VM: e.Name}, fsm.Target{Account: "acct-" + e.Name}, fsm.Target{VM: e.Name})
	}
	if b.Kind == fsm.Drop {
		list = append(list, fsm.Target{List: e.Name}, fsm.Target{List: e.Name})
	}
	b.Target = list[pick(len(list))]
	return b
}

func (h *blockBed) explain(from, to *endpoint, v6 bool, protocol uint8, port uint16) fsm.Explanation {
	p := fsm.Packet{Src: from.V4, Dst: to.V4, Protocol: protocol, DstPort: port}
	if v6 {
		p.Src, p.Dst = from.V6, to.V6
	}
	return enforce.Explain(h.store.View(), h.local, p)
}

// compare sends packets on every path, and fails the test if something else happens to them than Explain says.
func (h *blockBed) compare(added []*fsm.Block, seen map[fsm.Verdict]int) {
	h.t.Helper()
	var texts strings.Builder
	for _, b := range added {
		fmt.Fprintf(&texts, "%s %s %s of %s %v; ", b.ID, b.Kind, b.Direction, b.Target, b.Ports)
	}
	what := texts.String()
	flows := h.EveryPath()
	verdicts := map[*flow]fsm.Explanation{}
	for _, f := range flows {
		verdicts[f] = h.explain(f.From, f.To, f.V6, protocolUDP, port)
		f.Send(explainPackets)
	}
	for _, f := range flows {
		if verdicts[f].Verdict == fsm.VerdictPass {
			wait.Until(h.t, fmt.Sprintf("%s%v arrived", what, f), func() bool { return f.Lost() == 0 })
		}
	}
	for _, f := range flows {
		e := verdicts[f]
		seen[e.Verdict]++
		switch n := f.To.Received(f.ID); e.Verdict {
		case fsm.VerdictDrop, fsm.VerdictReject:
			if n > 0 {
				h.t.Errorf("%s%v is explained as %s (%s), %d packets passed", what, f, e.Verdict, e.Why, n)
			}
		case fsm.VerdictLimit:
			if n == explainPackets {
				h.t.Errorf("%s%v is explained as %s (%s), all packets passed", what, f, e.Verdict, e.Why)
			}
		case fsm.VerdictRedirect:
			h.t.Errorf("%s%v: datagrams are redirected", what, f)
		default:
		}
		h.compareTCP(what, f, seen)
	}
}

// compareTCP does the same with a connection and an HTTP request. It leaves out connections of which packets or answers would be dropped,
// because these end only after a timeout: compare tests drops with datagrams.
func (h *blockBed) compareTCP(what string, f *flow, seen map[fsm.Verdict]int) {
	h.t.Helper()
	back := h.explain(f.To, f.From, f.V6, protocolTCP, 40000)
	e := h.explain(f.From, f.To, f.V6, protocolTCP, 7001)
	switch {
	case e.Verdict == fsm.VerdictPass && back.Verdict == fsm.VerdictPass:
		if err := connect(f.From, f.To, f.V6, 7001); err != nil {
			h.t.Errorf("%sa connection, %v, is explained to pass: %v", what, f, err)
		}
	case e.Verdict == fsm.VerdictReject && (back.Verdict == fsm.VerdictPass || back.Verdict == fsm.VerdictReject):
		seen[e.Verdict]++
		err := connect(f.From, f.To, f.V6, 7001)
		if refused := errors.Is(err, unix.ECONNREFUSED) || f.From == h.Host && errors.Is(err, unix.EPERM); !refused {
			h.t.Errorf("%sa connection, %v, is explained to be rejected (%s): %v", what, f, e.Why, err)
		}
	}
	web := h.explain(f.From, f.To, f.V6, protocolTCP, 80)
	// Only requests of a guest's visitors are tested, not those of the node itself.
	if web.Verdict != fsm.VerdictRedirect || f.From == h.Host {
		return
	}
	for _, h := range slices.Concat(web.Holds, back.Holds) {
		// A limit of one packet a second is not enough for an HTTP request, and other blocks may drop the answers.
		if h.Kind != fsm.Redirect {
			return
		}
	}
	if slices.ContainsFunc(back.Holds, func(h fsm.ExplainedBlock) bool { return h.Direction == fsm.In }) {
		return
	}
	seen[web.Verdict]++
	if got, err := get(h.t.Context(), f.From, f.To, f.V6); err != nil || got != "suspended" {
		h.t.Errorf("%sa visit, %v, is explained to be redirected (%s): %q, %v", what, f, web.Why, got, err)
	}
}
