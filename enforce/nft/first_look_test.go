package nft

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/internal/testpacket"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// aMinuteLater lets a check delete the sets that were kept empty.
func aMinuteLater(t *testing.T, k *Kernel) {
	t.Helper()
	for _, s := range k.sets {
		s.Changed = s.Changed.Add(-keepEmptyFor - time.Second)
	}
	for range 2 { // the first check may have to read the tables
		k.rest = time.Time{}
		if d, err := k.Check(t.Context()); err != nil || !d.None() {
			t.Fatalf("check: %+v, %v", d, err)
		}
	}
	verify(t, k)
}

func TestOnlyWhatIsBlockedCostsHooksAndLookups(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	costs := func(when string, hooks, lookups int) {
		t.Helper()
		rules := n.Run("nft", "list", "table", "bridge", "palisade") + n.Run("nft", "list", "table", "inet", "palisade")
		if h, l := strings.Count(rules, " hook "), strings.Count(rules, "!= @any_"); h != hooks || l != lookups {
			t.Errorf("%s: %d hooks and %d lookups of the first look, want %d and %d:\n%s", when, h, l, hooks, lookups, rules)
		}
	}
	apply(t, k, 1, testpacket.Elements(), nil)
	costs("with the canary alone", 2, 0)
	apply(t, k, 2, elements(prefix("10.7.0.2")), nil)
	costs("with an address", 5, 8)
	apply(t, k, 3, nil, elements(prefix("10.7.0.2")))
	costs("just after the lift", 5, 8)
	if !adopt(t, open(t, n)).Intact {
		t.Error("a new agent takes the empty sets for damage")
	}
	aMinuteLater(t, k)
	costs("a minute after the lift", 2, 0)
}

// expectDropped sends packets on every path, and checks that exactly those of one endpoint are dropped.
func expectDropped(t *testing.T, b *testbed, what string, blocked *endpoint) {
	t.Helper()
	flows := b.EveryPath()
	for _, f := range flows {
		f.Send(5)
	}
	for _, f := range flows {
		if f.From != blocked && f.To != blocked {
			wait.Until(t, what+": all of "+f.String()+" arrived", func() bool { return f.Lost() == 0 })
		}
	}
	for _, f := range flows {
		if n := f.To.Received(f.ID); n > 0 && (f.From == blocked || f.To == blocked) {
			t.Errorf("%s: %v: %d packets leaked", what, f, n)
		}
	}
}

func TestManyAddressesAreNotCopiedForTheFirstLook(t *testing.T) {
	b := newTestbed(t)
	k := adopted(t, b.Host.NS, func(o *Options) { o.ExactSize = 0 })
	apply(t, k, 1, elements(prefix("10.7.0.2"), prefix("fd07::2")), nil)
	apply(t, k, 2, addresses(nftset.FirstSize), nil)
	if copies := b.Host.NS.Run("nft", "list", "set", "bridge", "palisade", "any_a4_32"); strings.Contains(copies, "elements") {
		t.Errorf("copies are left: %.300s", copies)
	}
	aMinuteLater(t, k)
	expectDropped(t, b, "beside many addresses", b.Blocked)
}

func TestSlowAnInterruptedGrowthIsFinishedByTheNextCheck(t *testing.T) {
	const nearlyFull = nftset.FirstSize/4*3 + 1
	grow := func(steps int64) (k *Kernel, left int64, err error) {
		k = adopted(t, newNetNS(t), func(o *Options) { o.ExactSize = 0 })
		apply(t, k, 1, addresses(nearlyFull), nil)
		k.used = time.Time{}
		ctx := &countedContext{Context: t.Context()}
		ctx.left.Store(steps)
		err = k.resize(ctx)
		return k, ctx.left.Load(), err
	}
	const plenty = 1 << 30
	_, left, err := grow(plenty)
	noError(t, err)
	k, _, err := grow(plenty - left - 8) // while the copies are deleted
	if err == nil {
		t.Fatal("the growth was not interrupted")
	}
	aMinuteLater(t, k)
	if len(k.any) != 0 {
		t.Errorf("the driver still counts %d copies", len(k.any))
	}
}

func TestCoarseSetsHideNoListedPrefix(t *testing.T) {
	b := newTestbed(t)
	n, s := b.Host.NS, newListState(t)
	k := openLists(t, n)
	put := func(more ...string) {
		var list []netip.Prefix
		for _, p := range append(more, "45.1.1.1", "45.2.0.0/24", "45.3.0.0/22", "46.0.0.0/12", "48.0.0.0/8", "2a00:2::/64", "2a00:3::/48",
			"2a01::/28") {
			list = append(list, prefix(p).Prefix)
		}
		s.put("feed", list)
	}
	sweep := func() {
		t.Helper()
		noError(t, k.Sweep(t.Context()))
		noError(t, k.Check(t.Context()))
		if rules := n.Run("nft", "list", "chain", "bridge", "palisade_lists", "prerouting"); strings.Count(rules, "@coarse_") != 4 {
			t.Fatalf("the rules do not use both coarse sets:\n%s", rules)
		}
	}
	put()
	s.block("feed", fsm.Both)
	bring(t, k, s.change())
	sweep()
	for _, guest := range [][]string{{"10.7.0.2", "fd07::2"}, {"10.7.0.2/31", "fd07::2/127", "10.7.0.64/26"}} {
		put(guest...)
		bring(t, k, s.change())
		expectDropped(t, b, "before Sweep", b.Blocked)
		sweep()
		expectDropped(t, b, "after Sweep", b.Blocked)
	}

	put("10.9.0.128/25", "fd09::8000/113")
	bring(t, k, s.change())
	expectDropped(t, b, "prefixes outside the old coarse sets", b.Outside)
	sweep()
	expectDropped(t, b, "prefixes in the new coarse sets", b.Outside)

	k = openLists(t, n)
	bring(t, k, s.change())
	if len(k.coarse) != 2 {
		t.Errorf("a new agent has adopted the coarse sets %v", k.coarse)
	}
	for _, damage := range []string{"flush set inet palisade_lists coarse_a4_20", "flush ruleset\n" + n.Run("nft", "list", "ruleset")} {
		n.RunInput(damage, "nft", "-f", "-")
		if k.Check(t.Context()) == nil {
			t.Fatalf("not noticed: %.50s", damage)
		}
		bring(t, k, s.change())
		sweep()
		expectDropped(t, b, "after a repair", b.Outside)
	}
}
