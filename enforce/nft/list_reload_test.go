package nft

import (
	"bufio"
	"fmt"
	"maps"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowListReplacedUnderLoad replaces the content of lists, partly and completely, while packets flow on all paths. One guest is in
// every content, and another one in none.
func TestSlowListReplacedUnderLoad(t *testing.T) {
	b := newTestbed(t)
	k := openLists(t, b.Host.NS)
	s := newListState(t)
	own := []netip.Prefix{netip.MustParsePrefix("10.7.0.2/32"), netip.MustParsePrefix("fd07::/125")}
	guard := []netip.Prefix{netip.MustParsePrefix("fd07::1/128"), netip.MustParsePrefix("fd07::5/128")}
	many := func(net byte, n int) []netip.Prefix {
		list := slices.Clone(own)
		for i := range n {
			list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{net, byte(i >> 15), byte(i >> 7), byte(i << 1)}), 32))
			if i%10 == 0 {
				list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{net + 1, byte(i >> 8), byte(i), 0}), 24))
			}
		}
		return list
	}
	s.put("feed", own)
	s.block("feed", fsm.Both)
	bring(t, k, s.change(guard...))
	var blocked, innocent []*flow
	for _, f := range b.EveryPath() {
		if f.From == b.Blocked || f.To == b.Blocked {
			blocked = append(blocked, f)
		} else {
			innocent = append(innocent, f)
		}
	}
	stop := testnet.Flood(append(slices.Clone(blocked), innocent...)...)
	for i := range 6 {
		s.put("feed", many(byte(20+10*i), 12_000)) // the content differs so much that it is loaded into new sets
		bring(t, k, s.change(guard...))
		s.put("feed", many(byte(20+10*i), 11_900)) // changed in place
		bring(t, k, s.change(guard...))
		reopened := openLists(t, b.Host.NS) // by a new process, with another content
		s.put("feed", many(byte(22+10*i), 6000))
		bring(t, reopened, s.change(guard...))
		_ = k.Close()
		k = reopened
		s.put("feed", own)
		bring(t, k, s.change(guard...))
	}
	stop()
	for _, f := range blocked {
		if n := f.To.Received(f.ID); n > 0 {
			t.Errorf("%v: %d of %d packets leaked", f, n, f.Sent)
		}
	}
	for _, f := range innocent {
		wait.Until(t, "all of "+f.String()+" arrived", func() bool { return f.Lost() == 0 })
	}
}

func TestSlowListsRestart(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	var list []netip.Prefix
	for i := range 5_000 { // several transactions
		list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 15), byte(i >> 7), byte(i << 1)}), 32-i%2))
	}
	s.put("feed", list)
	s.block("feed", fsm.Both)
	k := openLists(t, n)
	bring(t, k, s.change())
	before := n.Run("nft", "list", "sets", "bridge")
	_ = k.Close()

	k = openLists(t, n)
	if index, err := k.Index(t.Context()); err != nil || index != s.index {
		t.Fatalf("the tables in the kernel record log index %d (%v), want %d", index, err, s.index)
	}
	bring(t, k, s.change())
	if after := n.Run("nft", "list", "sets", "bridge"); after != before {
		t.Error("a restart with an unchanged content loaded it again")
	}
	if err := k.Check(t.Context()); err != nil {
		t.Errorf("an intact kernel was found to be changed: %v", err)
	}
	for _, c := range []struct {
		what string
		nft  string
	}{
		{"a set is flushed", "flush set inet palisade_lists both_a4_32"},
		{"rules are flushed", "flush chain bridge palisade_lists prerouting"},
		{"a table is gone", "delete table bridge palisade_lists"},
		{"the other table is gone", "delete table inet palisade_lists"},
		{"a table sleeps", "add table inet palisade_lists { flags dormant; }"},
		{"everything is flushed", "flush ruleset"},
		{"the marker is flushed", "flush set inet palisade_lists enforced"},
		{"the set has another type", "delete table inet palisade_lists; add table inet palisade_lists; add set inet palisade_lists both_a4_32 { type ipv6_addr; }; add set inet palisade_lists enforced { type ipv4_addr; }; add chain inet palisade_lists prerouting { type filter hook prerouting priority 7; policy accept; }"},
	} {
		n.RunInput(strings.ReplaceAll(c.nft, "; add ", "\nadd "), "nft", "-f", "-")
		_, _ = k.Hits(t.Context()) // fails, because the tables were deleted
		if err := k.Check(t.Context()); err == nil {
			t.Errorf("%s: not noticed", c.what)
		}
		bring(t, k, s.change())
		want := elementsOf(s.compiled())
		for f, got := range inKernel(t, n) {
			if !maps.Equal(got, want) {
				t.Fatalf("%s: %s holds %d elements afterwards, want %d", c.what, f, len(got), len(want))
			}
		}
	}
	s.do(fsm.LiftBlock{ID: "b1"})
	bring(t, k, s.change())
	for f, got := range inKernel(t, n) {
		if len(got) > 0 {
			t.Errorf("table %s still has %d elements after the only block was lifted", f, len(got))
		}
	}
	if err := k.Bring(t.Context(), ListChange{Lists: s.compiled(), Index: 1}); err == nil {
		t.Error("the kernel went back to an older index")
	}
}

// TestRepairOfOneTableKeepsTheOther: another program deletes one of two tables. Packets that only this table sees pass until it is loaded
// again, but the other table stays in force.
func TestRepairOfOneTableKeepsTheOther(t *testing.T) {
	b := newTestbed(t)
	k := openLists(t, b.Host.NS)
	s := newListState(t)
	var list []netip.Prefix
	for _, e := range []*endpoint{b.Routed, b.Blocked} {
		list = append(list, netip.PrefixFrom(e.V4, 32), netip.PrefixFrom(e.V6, 127).Masked())
	}
	for i := range 20_000 {
		list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 8), byte(i)}), 24-i%2).Masked())
	}
	s.put("feed", list)
	s.block("feed", fsm.Both)
	bring(t, k, s.change())
	for _, c := range []struct {
		what     string
		nft      string
		from, to *endpoint // packets between these two meet the table that is left
	}{
		{"the table of bridges is gone", "delete table bridge palisade_lists", b.Routed, b.Outside},
		{"the table of the node's own stack is gone", "delete table inet palisade_lists", b.Blocked, b.Innocent},
		{"a set of bridges has another type",
			"delete table bridge palisade_lists\nadd table bridge palisade_lists\nadd set bridge palisade_lists both_a4_32 { type ipv6_addr; }",
			b.Routed, b.Outside},
	} {
		var flows []*flow
		for _, v6 := range []bool{false, true} {
			flows = append(flows, b.Flow(c.from, c.to, v6), b.Flow(c.to, c.from, v6))
		}
		stop := testnet.Flood(flows...)
		b.Host.NS.RunInput(c.nft+"\n", "nft", "-f", "-")
		if err := k.Check(t.Context()); err == nil {
			t.Errorf("%s: not noticed", c.what)
		}
		bring(t, k, s.change())
		stop()
		for _, f := range flows {
			if n := f.To.Received(f.ID); n > 0 {
				t.Errorf("%s: %v: %d of %d packets leaked", c.what, f, n, f.Sent)
			}
		}
		want := elementsOf(s.compiled())
		for f, got := range inKernel(t, b.Host.NS) {
			if !maps.Equal(got, want) {
				t.Errorf("%s: %s holds %d elements afterwards, want %d", c.what, f, len(got), len(want))
			}
		}
	}
}

// TestSlowUrgentBlockDuringALoad checks that blocks get into the kernel while a list is loaded, and not only after it.
func TestSlowUrgentBlockDuringALoad(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	var list []netip.Prefix
	for i := range 200_000 {
		list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 15), byte(i >> 7), byte(i << 1)}), 32))
	}
	s.put("feed", list)
	s.block("feed", fsm.Both)
	k, urgent := openLists(t, n), adopted(t, n)
	loaded := make(chan error, 1)
	go func() { loaded <- k.Bring(t.Context(), s.change()) }()
	var waits []time.Duration
	for i := uint64(1); ; i++ {
		select {
		case err := <-loaded:
			if err != nil {
				t.Fatal(err)
			}
			slices.Sort(waits)
			median, worst := waits[len(waits)/2], waits[len(waits)-1]
			t.Logf("%d blocks during the load: median %s, worst %s", len(waits), median, worst)
			if len(waits) < 10 { // about a hundred are usual, because a block waits for only one of the list's transactions
				t.Errorf("only %d blocks got into the kernel while a list was loaded", len(waits))
			}
			return
		default:
		}
		begin := time.Now()
		apply(t, urgent, i, elements(prefix(fmt.Sprintf("192.0.2.%d", i%250))), nil)
		waits = append(waits, time.Since(begin))
	}
}

// TestSlowLargeSetsAreCreatedOneByOne: the kernel clears the memory of a new set while nobody else can change rules. So a transaction
// creates at most one large set.
func TestSlowLargeSetsAreCreatedOneByOne(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	var list []netip.Prefix
	for i := range 40_000 {
		list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 13), byte(i >> 5), byte(i << 3)}), 29+i%4))
	}
	s.put("feed", list)
	s.block("feed", fsm.Both)
	k := openLists(t, n)
	monitor := exec.Command("nsenter", "--net="+n.Path(), "nft", "monitor")
	out, err := monitor.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := monitor.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = monitor.Process.Kill(), monitor.Wait() })
	news := bufio.NewScanner(out)
	listens := make(chan bool)
	go func() { listens <- news.Scan() }()
	for heard := false; !heard; { // nft monitor does not report changes from before it listens
		n.Run("nft", "add", "table", "ip", "x")
		n.Run("nft", "delete", "table", "ip", "x")
		select {
		case heard = <-listens:
			if !heard {
				t.Fatal("nft monitor ended")
			}
		case <-time.After(10 * time.Millisecond):
		}
	}
	loaded := make(chan error, 1)
	go func() {
		loaded <- k.Bring(t.Context(), s.change())
		n.Run("nft", "add", "table", "ip", "over")
	}()
	sets, largest := 0, 0
	for here := 0; news.Scan() && !strings.Contains(news.Text(), "over"); {
		switch line := news.Text(); {
		case strings.HasPrefix(line, "# new generation"):
			here = 0
		case strings.HasPrefix(line, "add set") && strings.Contains(line, " both_a4_"):
			sets++
			here++
			largest = max(largest, here)
		}
	}
	if err := <-loaded; err != nil || sets != 4 || largest != 1 { // prefixes of two lengths, in two tables
		t.Errorf("the kernel got %d large sets, want 4, and up to %d in one transaction, want 1; error: %v", sets, largest, err)
	}
}
