package nft

import (
	"net/netip"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// TestSweep: the old content of a large list is freed in small steps while the new content is in force and may change. If the process ends
// before that, the next process deletes the rest with its first Bring.
func TestSweep(t *testing.T) {
	n, s := newNetNS(t), newListState(t)
	k := openLists(t, n)
	replace := func(net byte) {
		t.Helper()
		var list []netip.Prefix
		for i := range 2 * smallSet {
			list = append(list, netip.PrefixFrom(netip.AddrFrom4([4]byte{net, byte(i >> 7), byte(i << 1)}), 32),
				netip.PrefixFrom(netip.AddrFrom4([4]byte{net + 1, byte(i >> 8), byte(i)}), 24))
		}
		s.put("feed", list)
		s.put("other", list[len(list)/4:]) // an entry that is in both lists is in the set only once
		bring(t, k, s.change())
	}
	left := func() int {
		t.Helper()
		in, _, err := k.find(t.Context())
		if problems := in.Problems(k.families); err != nil || len(problems) > 0 {
			t.Fatalf("the tables are not as they should be: %q, %v", problems, err)
		}
		return len(in.Unused)
	}
	sweep := func() {
		t.Helper()
		if err := k.Sweep(t.Context()); err != nil {
			t.Error(err)
		}
	}
	replace(20)
	s.block("feed", fsm.Both)
	s.block("other", fsm.Both)
	before := momentOfLists(t, k)
	replace(22)
	if now := momentOfLists(t, k); now.made-before.made < 40 || now.made-before.made >= now.generation-before.generation {
		t.Errorf("%d of %d transactions count as read back, want 40 or more but not all", now.made-before.made, now.generation-before.generation)
	}
	before = momentOfLists(t, k)
	replace(24)
	if got := left(); got != 4 {
		t.Errorf("%d sets wait to be swept, want 4", got)
	}
	swept := make(chan error, 1)
	go func() { swept <- k.Sweep(t.Context()) }()
	replace(26)
	if err := k.Check(t.Context()); err != nil {
		t.Errorf("Check during a sweep: %v", err)
	}
	if err := <-swept; err != nil {
		t.Error(err)
	}
	if got := left(); got != 4 {
		t.Errorf("%d sets wait to be swept, want the 4 that were replaced last", got)
	}
	sweep()
	if got := left(); got != 0 {
		t.Errorf("%d sets are left", got)
	}
	if now := momentOfLists(t, k); now.generation-before.generation < 200 {
		t.Errorf("the old sets were swept in %d transactions, want at least 200", now.generation-before.generation)
	}
	if err := k.Check(t.Context()); err != nil {
		t.Errorf("Check after a sweep: %v", err)
	}
	sweep() // nothing is left to do

	replace(28)
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	k = openLists(t, n)
	before = momentOfLists(t, k)
	bring(t, k, s.change())
	if got, now := left(), momentOfLists(t, k); got != 0 || now.generation-before.generation > 5 {
		t.Errorf("restart with the same lists: %d unused sets, %d transactions, want 0 and at most 5", got, now.generation-before.generation)
	}

	replace(30)
	n.Run("nft", "flush", "ruleset")
	if err := k.Sweep(t.Context()); err == nil {
		t.Error("Sweep returns no error for sets that another program has deleted")
	}
	replace(32)
	sweep()
	if got := left(); got != 0 {
		t.Errorf("%d sets are left after another program was there", got)
	}
	for _, all := range inKernel(t, n) {
		if len(all) != 4*smallSet {
			t.Errorf("%d elements are held, want %d", len(all), 4*smallSet)
		}
	}
}

func momentOfLists(t *testing.T, k *Lists) moment {
	t.Helper()
	now, err := k.now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return now
}
