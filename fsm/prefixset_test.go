package fsm

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

// slowSet is a set of prefixes as a sorted slice without nested ones.
type slowSet []netip.Prefix

func slowly(list []netip.Prefix) slowSet {
	list = slices.Clone(list)
	slices.SortFunc(list, comparePrefix)
	var out slowSet
	for _, p := range list {
		// A prefix that is inside another one comes directly after it, before all others.
		if len(out) == 0 || !out[len(out)-1].Overlaps(p) {
			out = append(out, p)
		}
	}
	return out
}

func (s slowSet) patch(add, remove []netip.Prefix) slowSet {
	left := slices.Clone(s)
	for _, r := range remove {
		var next slowSet
		for _, p := range left {
			next = append(next, without(p, r)...)
		}
		left = next
	}
	return slowly(append(left, add...))
}

// without returns what remains of p without r. It halves p until each part is either inside r or outside it.
func without(p, r netip.Prefix) []netip.Prefix {
	switch {
	case !p.Overlaps(r):
		return []netip.Prefix{p}
	case r.Bits() <= p.Bits():
		return nil
	}
	low, high := halves(p)
	return append(without(low, r), without(high, r)...)
}

// crowded returns random prefixes that often are equal, nested or adjacent.
func crowded(families ...int) *rapid.Generator[netip.Prefix] {
	return rapid.Custom(func(t *rapid.T) netip.Prefix {
		if rapid.SampledFrom(families).Draw(t, "family") == 4 {
			var b [4]byte
			binary.BigEndian.PutUint32(b[:], 10<<24|uint32(rapid.IntRange(0, 8191).Draw(t, "address")))
			p, _ := netip.AddrFrom4(b).Prefix(rapid.SampledFrom([]int{20, 24, 28, 31, 32, 32, 32}).Draw(t, "bits"))
			return p
		}
		b := [16]byte{0x20, 0x01}
		binary.BigEndian.PutUint16(b[14:], uint16(rapid.IntRange(0, 4095).Draw(t, "address")))
		p, _ := netip.AddrFrom16(b).Prefix(rapid.SampledFrom([]int{116, 120, 127, 128, 128}).Draw(t, "bits"))
		return p
	})
}

// many returns n random addresses. With thousands of them, a set has several blocks.
func many(n int, seed uint64) []netip.Prefix {
	r := rand.New(rand.NewPCG(seed, 0))
	var list []netip.Prefix
	for range n {
		a := [4]byte{10, 0, byte(r.UintN(32)), byte(r.Uint32())}
		list = append(list, netip.PrefixFrom(netip.AddrFrom4(a), 32))
	}
	return list
}

func setOf(list []netip.Prefix) PrefixSet {
	var b PrefixSetBuilder
	for _, p := range list {
		b.Add(p)
	}
	s, _ := b.Set()
	return s
}

func same(t *rapid.T, what string, got PrefixSet, want slowSet) {
	if list := slices.Collect(got.All()); !slices.Equal(list, want) {
		t.Fatalf("%s:\n got %v\nwant %v", what, list, want)
	}
	if got.Len() != len(want) {
		t.Fatalf("%s: Len is %d, want %d", what, got.Len(), len(want))
	}
	if h := setOf(want).Hash(); got.Hash() != h {
		t.Fatalf("%s: the hash of a set depends on how it was made", what)
	}
}

//test:norace it would take too long with the race detector
func TestPrefixSetIsASet(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		draw := func(name string, limit int) []netip.Prefix {
			return rapid.SliceOfN(crowded(4, 6), 0, limit).Draw(t, name)
		}
		list := append(draw("list", 200), many(rapid.IntRange(0, 4000).Draw(t, "many"), rapid.Uint64().Draw(t, "seed"))...)
		s, want := setOf(list), slowly(list)
		same(t, "built", s, want)
		for range rapid.IntRange(1, 4).Draw(t, "patches") {
			add, remove := draw("add", 30), draw("remove", 30)
			old, wasList := s, slices.Collect(s.All())
			s = s.Patch(setOf(add), setOf(remove))
			want = want.patch(add, remove)
			same(t, "patched", s, want)
			if !slices.Equal(slices.Collect(old.All()), wasList) {
				t.Fatal("a patch changed the set that it was made from")
			}
			left := slices.Clone(wasList)
			for p, added := range Diff(old, s) {
				if added {
					left = append(left, p)
				} else if i := slices.Index(left, p); i >= 0 {
					left = slices.Delete(left, i, i+1)
				} else {
					t.Fatalf("the difference removes %s, which is not there", p)
				}
			}
			slices.SortFunc(left, comparePrefix)
			if !slices.Equal(left, want) {
				t.Fatal("the difference does not lead from the old set to the new")
			}
		}
		for _, p := range draw("asked", 30) {
			i := slices.IndexFunc(want, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Overlaps(p) })
			around, ok := s.Covering(p)
			if ok != (i >= 0) || ok && around != want[i] {
				t.Fatalf("Covering(%s) = %s, %t", p, around, ok)
			}
			var inside []netip.Prefix
			for _, o := range want {
				if o.Bits() >= p.Bits() && o.Overlaps(p) {
					inside = append(inside, o)
				}
			}
			if got := slices.Collect(s.Within(p)); !slices.Equal(got, inside) {
				t.Fatalf("Within(%s) = %v, want %v", p, got, inside)
			}
		}
		var read PrefixSet
		for part := range s.Packed(rapid.IntRange(1, 400).Draw(t, "part")) {
			longer, err := read.appendPacked(part)
			if err != nil {
				t.Fatal(err)
			}
			if read.Len() > 0 && read.Hash() != setOf(want[:read.Len()]).Hash() {
				t.Fatal("an addition changed the set that it was made from")
			}
			read = longer
		}
		same(t, "packed and read back", read, want)
	})
}

// sparse returns a set of n random addresses.
func sparse(n int, seed uint64) PrefixSet {
	r := rand.New(rand.NewPCG(seed, 0))
	var b PrefixSetBuilder
	for range n {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], 0x0b000000+r.Uint32()%0xc0000000)
		b.Add(netip.PrefixFrom(netip.AddrFrom4(a), 32))
	}
	s, _ := b.Set()
	return s
}

// TestPatchSharesBlocks: a change must not cost as much as building the whole set, so nearly all blocks of the old set are used again.
func TestPatchSharesBlocks(t *testing.T) {
	s := sparse(200_000, 1)
	p := s.Patch(setOf([]netip.Prefix{netip.MustParsePrefix("77.1.2.3/32")}), setOf([]netip.Prefix{netip.MustParsePrefix("99.0.0.0/16")}))
	known := map[*prefixBlock]bool{}
	for b := range s.eachBlock() {
		known[b] = true
	}
	added := 0
	for b := range p.eachBlock() {
		if !known[b] {
			added++
		}
	}
	if added == 0 || added > 5 {
		t.Errorf("a patch of two entries made %d new blocks of %d", added, len(p.v4))
	}
	// The same content that was built in another way shares no blocks, but is equal.
	for e := range Diff(setOf(slices.Collect(s.All())), s) {
		t.Fatalf("equal sets differ in %s", e)
	}
}

// TestPrefixSetBuilderCopiesNothing: a million prefixes are collected without copying earlier ones, because the garbage collector, and with
// it the whole process, would wait for the end of a large copy.
//
//test:norace it would take too long with the race detector
func TestPrefixSetBuilderCopiesNothing(t *testing.T) {
	const entries = 1_000_000
	var b PrefixSetBuilder
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range uint32(entries) {
		b.Add(netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 32))
	}
	runtime.ReadMemStats(&after)
	if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(entries*8*5/4); got > limit {
		t.Errorf("it took %d bytes, want at most %d", got, limit)
	}
	if s, merged := b.Set(); s.Len() != entries || merged != 0 {
		t.Errorf("%d prefixes, %d merged", s.Len(), merged)
	}
}

// TestPrefixSetBoundsBlocks: blocks have a maximum size even if no entry would begin a new one.
//
//test:norace it would take too long with the race detector
func TestPrefixSetBoundsBlocks(t *testing.T) {
	var b PrefixSetBuilder
	for i := uint32(0); b.v4.n < 5000; i++ {
		var a [4]byte
		binary.BigEndian.PutUint32(a[:], 10<<24+i)
		if p := netip.PrefixFrom(netip.AddrFrom4(a), 32); !startsBlock(packPrefix(p)) {
			b.Add(p)
		}
	}
	s, _ := b.Set()
	for _, block := range s.v4 {
		if block.len() > maxBlockEntries {
			t.Fatalf("a block has %d entries", block.len())
		}
	}
	list := slices.Collect(s.All())
	for _, i := range []int{0, 1, maxBlockEntries, 3000} {
		one := setOf(list[i : i+1])
		if got, want := s.Patch(PrefixSet{}, one), setOf(slices.Delete(slices.Clone(list), i, i+1)); got.Hash() != want.Hash() {
			t.Errorf("without entry %d: the blocks depend on how the set was made", i)
		}
		if s.Patch(PrefixSet{}, one).Patch(one, PrefixSet{}).Hash() != s.Hash() {
			t.Errorf("entry %d taken out and put back gives another hash", i)
		}
	}
}

//test:norace it would take too long with the race detector
func TestPrefixSetIsSmall(t *testing.T) {
	const n = 1_000_000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	s := sparse(n, 2)
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&after)
	perEntry := float64(after.HeapAlloc-before.HeapAlloc) / float64(s.Len())
	t.Logf("%.2f bytes an entry", perEntry)
	if perEntry > 8 {
		t.Errorf("%.2f bytes an IPv4 entry, want at most 8", perEntry)
	}
	runtime.KeepAlive(s)
}

func FuzzAppendPacked(f *testing.F) {
	f.Add([]byte{32, 10, 0, 0, 1, 24, 10, 0, 1, 0}, []byte{255, 0x20, 1, 15: 0, 16: 1})
	f.Add([]byte{24, 10, 0, 0, 1}, []byte{127, 15: 0, 16: 0})
	f.Fuzz(func(t *testing.T, a, b []byte) {
		s, err := PrefixSet{}.appendPacked(a)
		if err != nil {
			return
		}
		longer, err := s.appendPacked(b)
		if err != nil {
			return
		}
		whole, err := PrefixSet{}.appendPacked(slices.Concat(a, b))
		if err != nil || whole.Hash() != longer.Hash() {
			t.Fatalf("entries that are appended in two parts give another set than all at once (%v)", err)
		}
		var packed []byte
		for p := range longer.All() {
			if CheckPrefix("", p) != nil {
				t.Fatalf("%s was accepted, although a list can't have it", p)
			}
			packed = AppendPacked(packed, p)
		}
		if !slices.Equal(packed, slices.Concat(a, b)) {
			t.Fatal("what is read is not what was written")
		}
	})
}

// TestExceptions: if an address is in an entry and in an exception, the longer prefix decides.
func TestExceptions(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		known := map[netip.Prefix]bool{}
		var b PrefixSetBuilder
		var except []netip.Prefix
		for _, e := range rapid.SliceOfN(crowded(4, 6), 0, 40).Draw(t, "entries") {
			if _, twice := known[e]; twice {
				continue
			}
			known[e] = rapid.Bool().Draw(t, "except")
			if known[e] {
				except = append(except, e)
			} else {
				b.Add(e)
			}
		}
		set, _ := b.SetExcept(except)
		for e := range known {
			for _, a := range []netip.Addr{e.Addr(), e.Addr().Next()} {
				listed := false
				for bits := range a.BitLen() + 1 {
					around, _ := a.Prefix(bits)
					if except, ok := known[around]; ok {
						listed = !except
					}
				}
				if set.Overlaps(netip.PrefixFrom(a, a.BitLen())) != listed {
					t.Fatalf("%s: listed is %v, want %v; %v", a, !listed, listed, known)
				}
			}
		}
	})
}
