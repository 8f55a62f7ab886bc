package nft

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// listState is a replicated state with lists.
type listState struct {
	t     interface{ Fatal(args ...any) }
	store *fsm.Store
	index uint64
}

func newListState(t interface{ Fatal(args ...any) }) *listState {
	return &listState{t: t, store: fsm.NewStore()}
}

func (s *listState) do(op fsm.Op) fsm.Result {
	s.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(1_700_000_000, 0), Actor: "test", Op: op})
	if err != nil {
		s.t.Fatal(err)
	}
	r, err := s.store.ApplyBatch([]fsm.Entry{{Index: s.index, Data: data}})
	if err != nil {
		s.t.Fatal(err)
	}
	return r[0]
}

func (s *listState) put(name string, list []netip.Prefix) {
	var b fsm.PrefixSetBuilder
	for _, p := range list {
		b.Add(p)
	}
	set, _ := b.Set()
	id := fmt.Sprint("u", s.index)
	s.do(fsm.BeginList{Upload: id, Name: name})
	seq := uint32(0)
	for part := range set.Packed(1 << 20) {
		s.do(fsm.AddListChunk{Upload: id, Sequence: seq, Prefixes: part})
		seq++
	}
	if r := s.do(fsm.CommitList{Upload: id, Force: true}); r.Err != nil {
		s.t.Fatal(r.Err)
	}
}

func listBlock(name string, d fsm.Direction) fsm.AddBlock {
	if d == enforce.NewOnly {
		return fsm.AddBlock{Target: fsm.Target{List: name}, Terms: fsm.Terms{NewOnly: true}, Force: true}
	}
	return fsm.AddBlock{Target: fsm.Target{List: name}, Terms: fsm.Terms{Direction: d}, Force: true}
}

func (s *listState) block(name string, d fsm.Direction) string {
	r := s.do(listBlock(name, d))
	if r.Err != nil {
		s.t.Fatal(r.Err)
	}
	return r.Block.ID
}

func (s *listState) compiled(guards ...netip.Prefix) *enforce.Lists {
	return enforce.CompileLists(s.store.View(), enforce.Local{Guards: guards})
}

func (s *listState) change(guards ...netip.Prefix) ListChange {
	return ListChange{Lists: s.compiled(guards...), Index: s.index, Remove: true}
}

func openLists(t testing.TB, n netNS, change ...func(*Options)) *Lists {
	t.Helper()
	o := Options{NetNS: n.FD, Logger: testLogger(t.Output())}
	for _, c := range change {
		c(&o)
	}
	k, err := OpenLists(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Close() })
	return k
}

func bring(t testing.TB, k *Lists, c ListChange) {
	t.Helper()
	if err := k.Bring(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// inKernel returns the content of the sets that the rules of each table use.
func inKernel(t interface{ Fatal(args ...any) }, n netNS) map[nfnetlink.Family]map[enforce.ListElement]bool {
	in, all := readKernel(t, n)
	if problems := in.Problems(ruleset.ListTables()); in.Exists() && len(problems) > 0 {
		t.Fatal(fmt.Sprintf("the tables are not as they should be: %q", problems))
	}
	return all
}

func readKernel(t interface{ Fatal(args ...any) }, n netNS) (listlayout.Found, map[nfnetlink.Family]map[enforce.ListElement]bool) {
	k, err := OpenLists(Options{NetNS: n.FD})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = k.Close() }()
	in, _, err := k.find(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	all := map[nfnetlink.Family]map[enforce.ListElement]bool{}
	for _, f := range []nfnetlink.Family{ruleset.Bridge, ruleset.Inet} {
		all[f] = map[enforce.ListElement]bool{}
		for _, s := range in.Used {
			err := k.wire.Elements(context.Background(), f, k.opts.Table, s.Name, func(e nfnetlink.Element) {
				a, _ := netip.AddrFromSlice(e.Key[:s.Base.Base.KeyLen()])
				p := netip.PrefixFrom(a, int(s.Base.Base.Bits))
				if p != p.Masked() {
					t.Fatal("a set has a prefix with bits set beyond its length, which matches no packet: " + p.String())
				}
				all[f][enforce.ListElement{Direction: s.Base.Direction, Prefix: p}] = true
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return in, all
}

func elementsOf(l *enforce.Lists) map[enforce.ListElement]bool {
	all := map[enforce.ListElement]bool{}
	for e := range l.All() {
		all[e] = true
	}
	return all
}

func TestListPackets(t *testing.T) {
	b := newTestbed(t)
	k := openLists(t, b.Host.NS)
	s := newListState(t)
	// rule reports whether the packets of a flow must be dropped.
	type rule func(f *flow) (dropped bool)
	check := func(what string, dropped rule) {
		t.Helper()
		flows := b.EveryPath()
		for _, f := range flows {
			f.Send(20)
		}
		for _, f := range flows {
			if !dropped(f) {
				wait.Until(t, what+": all of "+f.String()+" arrived", func() bool { return f.Lost() == 0 })
			}
		}
		for _, f := range flows {
			if n := f.To.Received(f.ID); dropped(f) && n > 0 {
				t.Errorf("%s: %v: %d packets leaked", what, f, n)
			}
		}
	}
	from := func(e *endpoint, f *flow) bool { return f.From == e }
	to := func(e *endpoint, f *flow) bool { return f.To == e }
	p := netip.MustParsePrefix

	// Prefixes of several lengths: around the outside host, the address of the bridged guest, and one that no packet matches.
	s.put("feed", []netip.Prefix{p("10.9.0.128/25"), p("fd09::8000/113"), p("10.7.0.2/32"), p("fd07::2/128"), p("198.51.100.0/24")})
	id := s.block("feed", fsm.Out)
	bring(t, k, s.change())
	check("out", func(f *flow) bool { return from(b.Outside, f) || from(b.Blocked, f) })
	s.do(fsm.LiftBlock{ID: id})
	id = s.block("feed", fsm.In)
	bring(t, k, s.change())
	check("in", func(f *flow) bool { return to(b.Outside, f) || to(b.Blocked, f) })
	second := s.block("feed", fsm.Out)
	bring(t, k, s.change())
	either := func(f *flow) bool {
		return from(b.Outside, f) || from(b.Blocked, f) || to(b.Outside, f) || to(b.Blocked, f)
	}
	check("in and out by two holds", either)
	s.do(fsm.LiftBlock{ID: second})
	s.do(fsm.LiftBlock{ID: id})
	bring(t, k, s.change())
	check("lifted", func(*flow) bool { return false })

	// A protected address inside a listed prefix is not blocked. The rest of the prefix is.
	s.put("wide", []netip.Prefix{p("10.7.0.0/16"), p("fd07::/32")})
	s.block("wide", fsm.Both)
	guards := []netip.Prefix{p("10.7.0.5/32"), p("fd07::5/128"), p("10.7.0.1/32"), p("fd07::1/128")}
	bring(t, k, s.change(guards...))
	check("guards in a listed prefix", func(f *flow) bool { return from(b.Blocked, f) || to(b.Blocked, f) })

	// For IPv6, sets of so many prefix lengths do not fit into one rule. The guest is listed by its own address, and then by the prefix around
	// it.
	s.do(fsm.LiftBlock{ID: "b4"})
	var every []netip.Prefix
	for bits := 9; bits <= 32; bits++ {
		every = append(every, netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(20 + bits)}), bits))
	}
	for bits := 17; bits <= 128; bits++ {
		every = append(every, netip.PrefixFrom(netip.AddrFrom16([16]byte{0x20, byte(bits)}), bits))
	}
	for name, guest := range map[string][]netip.Prefix{
		"longest": {p("10.7.0.2/32"), p("fd07::2/128")}, "wider": {p("10.7.0.2/31"), p("fd07::2/127")},
	} {
		s.put("every", append(slices.Clone(every), guest...))
		ids := []string{s.block("every", fsm.Both), s.block("every", fsm.Out)}
		bring(t, k, s.change(guards...))
		check("every length, the guest by the "+name, func(f *flow) bool { return from(b.Blocked, f) || to(b.Blocked, f) })
		// These flows go to high ports, so they pass as replies, unless another block drops them.
		s.do(fsm.LiftBlock{ID: ids[0]})
		newOnly := s.block("every", enforce.NewOnly)
		bring(t, k, s.change(guards...))
		check("new only and out, by the "+name, func(f *flow) bool { return from(b.Blocked, f) })
		s.do(fsm.LiftBlock{ID: ids[1]})
		bring(t, k, s.change(guards...))
		check("new only, by the "+name, func(*flow) bool { return false })
		s.put("receiver", []netip.Prefix{p("10.9.0.128/25"), p("fd09::8000/113")})
		receiver := s.block("receiver", fsm.In)
		bring(t, k, s.change(guards...))
		check("new only, to a listed receiver", func(f *flow) bool { return to(b.Outside, f) })
		s.do(fsm.LiftBlock{ID: receiver})
		s.do(fsm.LiftBlock{ID: newOnly})
	}
}

// TestListHits: dropped packets are counted by address and direction, each once on its way through the node. Changes by another program to
// the counting sets are undone.
func TestListHits(t *testing.T) {
	b := newTestbed(t)
	k := openLists(t, b.Host.NS)
	s := newListState(t)
	s.put("feed", []netip.Prefix{netip.MustParsePrefix("10.7.0.0/29"), netip.MustParsePrefix("fd07::/125")})
	s.block("feed", fsm.Out)
	guards := []netip.Prefix{netip.PrefixFrom(b.Innocent.V4, 32), netip.PrefixFrom(b.Innocent.V6, 128), netip.MustParsePrefix("10.7.0.1/32"),
		netip.MustParsePrefix("fd07::1/128")}
	bring(t, k, s.change(guards...))
	sum := map[netip.Addr]uint64{}
	read := func() {
		t.Helper()
		hits, err := k.Hits(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range hits {
			if !h.Source || h.Bytes < 28*h.Packets {
				t.Errorf("%+v", h)
			}
			sum[h.Address] += h.Packets
		}
	}
	blocked := func(f *flow) bool { return f.From == b.Blocked }
	for round := 1; round <= 3; round++ {
		want := map[netip.Addr]uint64{}
		for _, f := range b.EveryPath() {
			f.Send(20)
			if blocked(f) && f.V6 {
				want[b.Blocked.V6] += 20
			} else if blocked(f) {
				want[b.Blocked.V4] += 20
			}
		}
		clear(sum)
		for addr, n := range want {
			wait.Until(t, fmt.Sprintf("round %d: %d packets from %s are counted", round, n, addr),
				func() bool { read(); return sum[addr] >= n })
		}
		if read(); sum[b.Blocked.V4] != want[b.Blocked.V4] || len(want) != 2 {
			t.Errorf("counted %v, want %v", sum, want)
		}
		for addr := range sum {
			if addr != b.Blocked.V4 && addr != b.Blocked.V6 {
				t.Errorf("%d packets of %s, which is not dropped", sum[addr], addr)
			}
		}
		// Another program empties the sets, or replaces them.
		b.Host.NS.Run("nft", "flush", "set", "bridge", "palisade_lists", "hits_source_4")
		read()
		if round == 2 {
			b.Host.NS.RunInput("flush chain inet palisade_lists hit_source_6\ndelete set inet palisade_lists hits_source_6\nadd set inet palisade_lists hits_source_6 { type ipv4_addr; }\n", "nft", "-f", "-")
			if err := k.Check(t.Context()); err == nil {
				t.Fatal("Check found no fault after another program had replaced a counting set")
			}
			bring(t, k, s.change(guards...))
		}
	}
}

// TestMoreHitsThanAreCounted: if the counting sets are full, further packets are still dropped.
func TestMoreHitsThanAreCounted(t *testing.T) {
	b := newTestbed(t)
	k := openLists(t, b.Host.NS)
	s := newListState(t)
	s.put("feed", []netip.Prefix{netip.MustParsePrefix("50.0.0.0/8"), netip.PrefixFrom(b.Blocked.V4, 32)})
	s.block("feed", fsm.Out)
	bring(t, k, s.change())
	var socket int
	b.Blocked.NS.Do(func() (err error) { socket, err = packetSocket("eth0"); return err })
	defer func() { _ = unix.Close(socket) }()
	for i := range listlayout.HitsSize + 1000 {
		packet := ip4(0, make([]byte, 26))
		copy(packet[12:], []byte{50, 0, byte(i >> 8), byte(i)})
		if _, err := unix.Write(socket, frame(0, packet, 0x0800)); err != nil {
			t.Fatal(err)
		}
	}
	flows := b.EveryPath()
	for _, f := range flows {
		f.Send(20)
	}
	for _, f := range flows {
		if f.From == b.Blocked && !f.V6 {
			continue
		}
		wait.Until(t, "all of "+f.String()+" arrived", func() bool { return f.Lost() == 0 })
	}
	for _, f := range flows {
		if f.From == b.Blocked && !f.V6 && f.To.Received(f.ID) > 0 {
			t.Errorf("%v leaked", f)
		}
	}
	hits, err := k.Hits(t.Context())
	if err != nil || len(hits) < listlayout.HitsSize/2 || len(hits) > listlayout.HitsSize+16 {
		t.Errorf("%d addresses are counted, %v", len(hits), err)
	}
}
