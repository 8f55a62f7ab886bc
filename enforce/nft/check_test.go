package nft

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
)

// TestCheckAndHeal: Check finds whatever another program changes in our tables, with few elements and with many, and Heal undoes it.
func TestCheckAndHeal(t *testing.T) {
	many := addresses(wholeCheck + 700)
	for _, c := range []struct {
		name, script string
		few          bool // found only if there are few elements
	}{
		{name: "everything flushed", script: `flush ruleset`},
		{name: "a table deleted", script: `delete table inet palisade`},
		{name: "a table asleep", script: `add table inet palisade { flags dormant; }`},
		{name: "a rule deleted", script: `flush chain inet palisade prerouting`},
		{name: "a rule of ARP deleted", script: `flush chain arp palisade output`},
		{name: "a rule added", script: `insert rule bridge palisade prerouting accept`},
		{name: "a chain with a policy", script: "add chain inet palisade output { type filter hook output priority -500; policy drop; }"},
		{name: "the chain of a limit emptied", script: `flush chain inet palisade limit_in_b3_8000000bits`},
		{name: "a key of the first look deleted", script: `delete element bridge palisade any_taps { "vnet1" }`},
		{name: "a set emptied", script: "flush set bridge palisade a4_32"},
		{name: "an element deleted in one table", script: `delete element inet palisade a4_32 { 10.7.0.2 }`},
		{name: "an element deleted in both",
			script: "delete element inet palisade a4_32 { 10.7.0.2 }\ndelete element bridge palisade a4_32 { 10.7.0.2 }"},
		{name: "a jump turned round", script: "delete element inet palisade limit_out_taps { \"vnet1\" }\nadd element inet palisade limit_out_taps { \"vnet1\" : jump limit_out_b4_100packets }"},
		{name: "a set of another type",
			script: "flush chain inet palisade prerouting\nflush chain inet palisade postrouting\ndelete set inet palisade taps\nadd set inet palisade taps { type ipv4_addr; size 1024; }"},
		{name: "a set more", script: "add set inet palisade a4_32.2 { type ipv4_addr; size 2048; counter; }"},
		{name: "the log index deleted", script: `flush set inet palisade enforced`},
		{name: "an innocent added", script: `add element inet palisade a4_32 { 192.0.2.77 }`, few: true},
	} {
		for _, size := range []int{0, len(many)} {
			if c.few && size > 0 {
				continue
			}
			t.Run(fmt.Sprintf("%s among %d", c.name, size), func(t *testing.T) {
				t.Parallel()
				n := newNetNS(t)
				k := adopted(t, n, func(o *Options) { o.ExactSize = 4096 })
				present := slices.Concat(story(), kindStory(), many[:size])
				apply(t, k, 9, present, nil)
				check(t, k, true)
				n.RunInput(c.script, "nft", "-f", "-")
				k.rest = time.Time{}
				check(t, k, false)
				if err := k.Heal(t.Context()); err != nil {
					t.Fatal(err)
				}
				verify(t, k)
				check(t, k, true)
				if h := adopt(t, open(t, n)); len(h.Elements) != len(k.shadow) || h.Index != 9 {
					t.Errorf("%d elements at %d after healing, want %d at 9", len(h.Elements), h.Index, len(k.shadow))
				}
			})
		}
	}
}

func check(t *testing.T, k *Kernel, none bool) {
	t.Helper()
	d, err := k.Check(t.Context())
	if err != nil || d.None() != none {
		t.Fatalf("Check: %v, missing %d, unexpected %d, index %d, want %d, %q", err, len(d.Missing), len(d.Unexpected), d.Index,
			d.WantIndex, d.Problems)
	}
}

// TestCheckOfAQuietKernel: while nothing changes, a check only reads the generation of the kernel's rules. Changes by other programs to
// their own tables, and our own changes, do not count as a difference.
func TestCheckOfAQuietKernel(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	many := addresses(2 * wholeCheck)
	apply(t, k, 1, slices.Concat(story(), kindStory(), many), nil)
	k.rest = time.Time{} // the elements have just been read back
	check(t, k, true)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("the next look would compare everything again")
	}
	n.Run("nft", "add", "table", "inet", "other")
	apply(t, k, 2, nil, many[:500])
	k.rest = time.Now().Add(time.Hour) // on a busy machine the pause may be over
	check(t, k, true)
	if k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("the elements were asked for again before the pause was over")
	}
	k.rest = time.Time{}
	check(t, k, true)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("the elements were not asked for after the pause")
	}
}

// TestCheckDuringTheRest: during the pause between two complete checks, each check asks for some hundred elements. So an emptied set is
// found at once.
func TestCheckDuringTheRest(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n, func(o *Options) { o.ExactSize = 1 << 15 })
	apply(t, k, 1, addresses(20*wholeCheck), nil)
	k.verifiedAt, k.rest = moment{}, time.Time{} // as if another program had changed rules
	check(t, k, true)
	k.rest = time.Now().Add(time.Hour) // TestTheRestIsReckoned checks its real length
	n.Run("nft", "flush", "set", "bridge", "palisade", "a4_32")
	if d, err := k.Check(t.Context()); err != nil || len(d.Missing) != sweepChunk {
		t.Errorf("%v, missing %d, want the %d that were asked for", err, len(d.Missing), sweepChunk)
	}
}

// TestTheRestIsReckoned: the pause depends on the number of elements and not on the measured time. So on a node with few blocks, all
// elements are checked again within a quarter of a second, even if a check took long.
func TestTheRestIsReckoned(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	all := addresses(2 * wholeCheck)
	few := all[:wholeCheck]
	for i, c := range []struct {
		present []enforce.Element
		most    time.Duration
	}{{few, 200 * time.Millisecond}, {all[wholeCheck:], 400 * time.Millisecond}} {
		apply(t, k, uint64(i+1), c.present, nil)
		k.verifiedAt, k.rest = moment{}, time.Time{}
		const busy = 150 * time.Millisecond
		k.mu.Lock() // like a busy host that gives this process no time
		var resumed time.Time
		time.AfterFunc(busy, func() { resumed = time.Now(); k.mu.Unlock() })
		check(t, k, true)
		// The pause began between the end of the delay and now.
		if shortest, longest := time.Until(k.rest), k.rest.Sub(resumed); shortest > c.most || longest < c.most/2 {
			t.Errorf("with %d elements the pause is between %s and %s, want up to %s", len(k.shadow), shortest, longest, c.most)
		}
	}
}

// TestCheckBesideChanges: elements that are added or removed during a check do not count as a difference.
func TestCheckBesideChanges(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	many := addresses(4 * wholeCheck)
	apply(t, k, 1, many, nil)
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		var err error
		for i := uint64(2); ctx.Err() == nil && err == nil; i += 2 {
			chunk := many[(i*37)%3900:][:50]
			err = k.Apply(context.WithoutCancel(ctx), enforce.Delta{Index: i, Remove: chunk})
			if err == nil {
				err = k.Apply(context.WithoutCancel(ctx), enforce.Delta{Index: i + 1, Add: chunk})
			}
		}
		failed <- err
	}()
	for range 10 {
		k.mu.Lock()
		k.rest = time.Time{}
		k.mu.Unlock()
		check(t, k, true)
	}
	cancel()
	if err := <-failed; err != nil {
		t.Error(err)
	}
	verify(t, k)
}

// TestHealAfterAFailure: if healing fails, the next call repeats it, even if the index marker was lost as well.
func TestHealAfterAFailure(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	apply(t, k, 7, story(), nil)
	n.Run("nft", "flush", "ruleset")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := k.Heal(ctx); err == nil {
		t.Fatal("healed with a context that had ended")
	}
	check(t, k, true) // Check reports nothing while a failed change waits to be repeated
	if err := k.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	verify(t, k)
	if h := adopt(t, open(t, n)); h.Index != 7 || len(h.Elements) != len(story()) {
		t.Errorf("%d elements at %d", len(h.Elements), h.Index)
	}
}

// TestReadingOnceIsEnough: while other rules change all the time, for example because a list is loaded, correct tables are read only once.
// If there is a difference, they are read again.
func TestReadingOnceIsEnough(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	for wrong := range ruleset.ReadAttempts + 1 {
		readings := 0
		d, err := k.compare(t.Context(), nftset.BlockSet, func(r ruleset.Ruleset) Difference {
			n.Run("nft", "add", "table", "ip", fmt.Sprintf("other%d_%d", wrong, readings))
			d := k.compareAll(r)
			if readings++; readings <= wrong {
				d.Problems = append(d.Problems, "a table changed between two parts of the answer")
			}
			return d
		})
		if err != nil || readings != min(wrong+1, ruleset.ReadAttempts) || d.None() != (wrong < ruleset.ReadAttempts) {
			t.Errorf("with a difference in the first %d readings: %d readings, last difference %v, error %v", wrong, readings, d, err)
		}
	}
}

// TestDescribe: the description has everything in our tables, and names what is missing.
func TestDescribe(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	apply(t, k, 9, slices.Concat(story(), kindStory(), addresses(describedElements)), nil)
	describe := func() string {
		var out strings.Builder
		if err := k.Describe(t.Context(), &out); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	text := describe()
	for _, want := range []string{
		"table bridge palisade, flags 0x0\n", "  chain prerouting, filter, hook 0, priority -500, policy 1: ",
		"  chain limit_in_b3_8000000bits: ",
		"  set a4_25: room for 64, ", " elements at log index 9\n", "\n  10.0.0.1\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not say %q", want)
		}
	}
	if lines := strings.Count(text, "\n"); lines > describedElements+200 {
		t.Errorf("%d lines", lines)
	}
	n.Run("nft", "delete", "table", "inet", "palisade")
	if text := describe(); !strings.Contains(text, "table inet palisade is missing\n") {
		t.Errorf("a table that is gone:\n%.300s", text)
	}
}

// TestOwnChangesAreNotLookedAt: a check does not read again what this process has changed and read back. Changes by other programs in
// between are found.
func TestOwnChangesAreNotLookedAt(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n, func(o *Options) { o.ExactSize = 4096 })
	many := addresses(2 * wholeCheck)
	apply(t, k, 1, many, nil)
	check(t, k, true)
	for i, e := range many[:100] {
		apply(t, k, uint64(i+2), nil, []enforce.Element{e})
	}
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("after a hundred changes of our own, the next check would compare everything")
	}
	apply(t, k, 150, many[:100], many[1000:]) // in several transactions
	apply(t, k, 151, many[1000:], nil)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("after a large change of our own, the next check would compare everything")
	}
	apply(t, k, 151, elements(prefix("10.7.0.2")), nil)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("after an addition at the same log index, the next check would compare everything")
	}
	n.Run("nft", "delete", "element", "bridge", "palisade", "a4_32", "{", many[500].Prefix.Addr().String(), "}")
	apply(t, k, 200, nil, many[100:101])
	k.rest = time.Time{}
	check(t, k, false)
}

// TestASetThatGrewIsNotLookedAt: the copies were read back, so a check need not ask for all elements again.
func TestASetThatGrewIsNotLookedAt(t *testing.T) {
	k := adopted(t, newNetNS(t), func(o *Options) { o.ExactSize = 64 })
	many := addresses(200)
	apply(t, k, 1, many[:60], nil)
	check(t, k, true)
	apply(t, k, 2, many[60:], nil)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("after a set has grown, the next check would compare everything")
	}
}

// TestListsThatLoadAreNotLookedAt: the transactions of a list that is loading must not cause checks of all other tables. Changes by other
// programs at the same time are found, in the tables of blocks and of lists.
func TestListsThatLoadAreNotLookedAt(t *testing.T) {
	n, changes := newNetNS(t), NewChanges()
	shared := func(o *Options) { o.Changes = changes }
	k, lists, s := adopted(t, n, shared), openLists(t, n, shared), newListState(t)
	apply(t, k, 1, story(), nil)
	check(t, k, true)
	before := momentOf(t, k)
	s.put("many", sparsePrefixes(20_000))
	s.block("many", fsm.Both)
	bring(t, lists, s.change())
	now := momentOf(t, k)
	if transactions, looks := now.generation-before.generation, now.generation-before.generation-(now.made-before.made); transactions < 80 ||
		looks > 6 {
		t.Errorf("while a list loads in %d transactions, checks could compare everything up to %d times", transactions, looks)
	}
	check(t, k, true)
	if err := lists.Check(t.Context()); err != nil {
		t.Error(err)
	}

	n.Run("nft", "flush", "table", "bridge", "palisade")
	s.put("many", sparsePrefixes(10_000))
	bring(t, lists, s.change())
	check(t, k, false)
	if err := k.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := lists.Check(t.Context()); err != nil {
		t.Error(err)
	}

	n.Run("nft", "flush", "table", "bridge", "palisade_lists")
	apply(t, k, s.index, addresses(10), nil)
	if err := lists.Check(t.Context()); err == nil {
		t.Error("Check did not notice that the rules of lists were deleted")
	}
}

// TestNothingIsReadTwiceAtTheStart checks that Adopt counts as the first check of the kernel: the next one reads the elements only if
// another program has changed rules since.
func TestNothingIsReadTwiceAtTheStart(t *testing.T) {
	n := newNetNS(t)
	apply(t, adopted(t, n), 1, addresses(wholeCheck), nil)
	k := adopted(t, n)
	if !k.verifiedAt.undisturbed(momentOf(t, k)) {
		t.Error("the kernel was not verified by Adopt")
	}
	n.Run("nft", "flush", "set", "bridge", "palisade", "a4_32")
	k.rest = time.Time{}
	if d, err := k.Check(t.Context()); err != nil || d.None() {
		t.Errorf("after a flush: %+v, %v", d, err)
	}
}

// TestASetGrowsBeforeItIsFull: a set that is nearly full is replaced by a larger one while nothing else changes. Otherwise a block would
// have to wait for that.
func TestASetGrowsBeforeItIsFull(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n, func(o *Options) { o.ExactSize = 64 })
	apply(t, k, 1, addresses(60), nil)
	check(t, k, true)
	set := k.sets[nftset.ID{Family: ruleset.Bridge, Base: nftset.Base{Kind: nftset.IPv4, Bits: 32}}]
	if check(t, k, true); k.sets[nftset.ID{Family: ruleset.Bridge, Base: nftset.Base{Kind: nftset.IPv4, Bits: 32}}] != set {
		t.Error("it grew while blocks came in")
	}
	k.used = time.Time{}
	check(t, k, true)
	if now := k.sets[nftset.ID{Family: ruleset.Bridge, Base: nftset.Base{Kind: nftset.IPv4, Bits: 32}}]; now.Size != 2*set.Size ||
		now.Count != 60 {
		t.Errorf("after a quiet time it has %d elements and room for %d", now.Count, now.Size)
	}
	verify(t, k)
}

// suspensions returns the elements that suspend the VMs with the numbers from first to before last.
func suspensions(first, last int) (list []enforce.Element) {
	for i := first; i < last; i++ {
		for _, e := range []enforce.Element{
			{MAC: fsm.MAC{2, 0, 0, 0, byte(i >> 8), byte(i)}},
			{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}), 32)},
		} {
			e.Treatment = "redirect_out"
			list = append(list, e)
		}
	}
	return list
}

// TestAWaveMeetsNoFullLargeSet: urgent blocks wait while sets are copied. So 5,000 suspensions that come in batches may only make sets grow
// that have few elements, whatever was in force before.
func TestAWaveMeetsNoFullLargeSet(t *testing.T) {
	const wave, batch, few = 5_000, 250, 256
	for name, c := range map[string]struct {
		before    int
		firstSize uint32 // of the process that has added those
		quiet     bool   // the sets have had time to grow since
	}{
		"empty":            {},
		"after a boot":     {before: 1_000},
		"after an upgrade": {before: 1_000, firstSize: 4_096, quiet: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetNS(t)
			k := adopted(t, n, func(o *Options) { o.ExactSize, o.TapSize = 0, c.firstSize })
			apply(t, k, 1, suspensions(0, c.before), nil)
			k = adopted(t, n, func(o *Options) { o.ExactSize, o.TapSize = 0, 0 })
			if c.quiet {
				noError(t, k.resize(t.Context()))
			}
			for i := c.before; i < c.before+wave; i += batch {
				sets := maps.Clone(k.sets)
				noError(t, k.Apply(t.Context(), enforce.Delta{Index: k.index + 1, Add: suspensions(i, i+batch)}))
				for id, old := range sets {
					if k.sets[id].Generation != old.Generation && old.Count > few {
						t.Errorf("set %s %s was copied with %d elements", id.Family, old.Name, old.Count)
					}
				}
			}
		})
	}
}
