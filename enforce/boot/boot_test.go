package boot_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/boot"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

func prefix(s string) enforce.Element { return enforce.Element{Prefix: netip.MustParsePrefix(s)} }

func set(list ...enforce.Element) map[enforce.Element]struct{} {
	m := make(map[enforce.Element]struct{})
	for _, e := range list {
		m[e] = struct{}{}
	}
	return m
}

// elements returns elements of every kind and with every treatment.
func elements() *rapid.Generator[enforce.Element] {
	treatments := []enforce.Treatment{"", "in", "reject_out", "limit_in_b17_8000bits", "ports_out_b17_6.25_17.53-60", "page_8079", "here"}
	return rapid.Custom(func(t *rapid.T) enforce.Element {
		e := enforce.Element{Treatment: rapid.SampledFrom(treatments).Draw(t, "treatment")}
		switch rapid.IntRange(0, 4).Draw(t, "kind") {
		case 0:
			e.Tap = rapid.StringMatching(`vnet[0-9]{1,3}`).Draw(t, "tap")
		case 1:
			e.MAC = fsm.MAC{2, 0, 0, 0, rapid.Byte().Draw(t, "b"), 1}
		case 2:
			e.Prefix = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, rapid.Byte().Draw(t, "b"), rapid.Byte().Draw(t, "b")}),
				rapid.IntRange(8, 32).Draw(t, "bits")).Masked()
		case 3:
			e.Prefix = netip.PrefixFrom(netip.AddrFrom16([16]byte{0xfd, 15: rapid.Byte().Draw(t, "b")}),
				rapid.IntRange(16, 128).Draw(t, "bits")).Masked()
		default:
			e.Treatment = "limit_out_b3_9packets"
		}
		return e
	})
}

// After random changes, ReadBlocks returns the elements that are present at the end.
func TestBlocksAreReadBack(t *testing.T) {
	n := 0
	proptest.Check(t, func(rt *rapid.T) {
		n++
		dir := filepath.Join(t.TempDir(), strconv.Itoa(n))
		w := boot.NewBlocksWriter(dir)
		present := set(rapid.SliceOf(elements()).Draw(rt, "held")...)
		index := uint64(1)
		for range rapid.IntRange(1, 6).Draw(rt, "writes") {
			index += 3
			if w.Full() || rapid.Bool().Draw(rt, "anew") {
				if err := w.Begin(boot.Blocks{Index: index, Elements: present}); err != nil {
					rt.Fatal(err)
				}
				continue
			}
			d := enforce.Delta{Index: index}
			for _, e := range rapid.SliceOf(elements()).Draw(rt, "change") {
				if _, there := present[e]; there {
					d.Remove = append(d.Remove, e)
					delete(present, e)
				} else {
					d.Add = append(d.Add, e)
					present[e] = struct{}{}
				}
			}
			// The same element may have been drawn twice, but the two lists of a Delta are disjoint.
			d.Add = kept(d.Add, present)
			d.Remove = gone(d.Remove, present)
			if err := w.Append(d); err != nil {
				rt.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			rt.Fatal(err)
		}
		got, err := boot.ReadBlocks(dir)
		if err != nil || got.Damaged != nil || got.Unknown != 0 || got.Index != index || !maps.Equal(got.Elements, present) {
			rt.Fatalf("read index %d with %d elements (%v, %v), want index %d with %d", got.Index, len(got.Elements),
				got.Damaged, err, index, len(present))
		}
	})
}

func TestPackedElementsStayTheSame(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		if e := elements().Draw(t, "element"); boot.Pack(e).Element() != e {
			t.Fatalf("%v became %v", e, boot.Pack(e).Element())
		}
	})
}

func kept(list []enforce.Element, present map[enforce.Element]struct{}) (out []enforce.Element) {
	for _, e := range list {
		if _, ok := present[e]; ok {
			out = append(out, e)
		}
	}
	return out
}

func gone(list []enforce.Element, present map[enforce.Element]struct{}) (out []enforce.Element) {
	for _, e := range list {
		if _, ok := present[e]; !ok {
			out = append(out, e)
		}
	}
	return out
}

// If a file is cut off or changed anywhere, ReadBlocks returns what the kernel contained at one log index, or reports the damage. It never
// mixes the elements of two indexes.
func TestDamageIsNoticed(t *testing.T) {
	dir := t.TempDir()
	w := boot.NewBlocksWriter(dir)
	present := set(prefix("10.0.0.1/32"), prefix("10.0.0.2/32"))
	states := map[uint64]map[enforce.Element]struct{}{1: maps.Clone(present)}
	if err := w.Begin(boot.Blocks{Index: 1, Elements: present}); err != nil {
		t.Fatal(err)
	}
	for i := range uint64(3) {
		d := enforce.Delta{Index: i + 2, Add: []enforce.Element{prefix(fmt.Sprintf("10.1.0.%d/32", i))},
			Remove: []enforce.Element{prefix(fmt.Sprintf("10.0.0.%d/32", i+1))}}
		if err := w.Append(d); err != nil {
			t.Fatal(err)
		}
		present[d.Add[0]] = struct{}{}
		delete(present, d.Remove[0])
		states[d.Index] = maps.Clone(present)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "blocks.1")
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lengths := map[int]bool{} // offsets of the bytes with the lengths of frames
	for at := 0; at < len(whole); at += 8 + int(binary.LittleEndian.Uint32(whole[at:])) {
		for i := range 4 {
			lengths[at+i] = true
		}
	}
	look := func(what string, content []byte, torn bool) {
		t.Helper()
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := boot.ReadBlocks(dir)
		var damaged *boot.DamagedError
		switch {
		case errors.As(err, &damaged):
			if len(damaged.Files) != 1 || damaged.Files[0] != file {
				t.Errorf("%s: %v names the wrong files", what, err)
			}
		case err != nil:
			t.Errorf("%s: %v", what, err)
		case !maps.Equal(got.Elements, states[got.Index]):
			t.Errorf("%s: at index %d it reads %v", what, got.Index, got.Elements)
		case !torn && got.Damaged == nil:
			t.Errorf("%s: ReadBlocks returns index %d and reports no damage", what, got.Index)
		}
	}
	for n := range whole {
		look(fmt.Sprintf("cut off at %d", n), whole[:n], true)
	}
	for n := range whole {
		bad := bytes.Clone(whole)
		bad[n] ^= 0x41
		look(fmt.Sprintf("byte %d changed", n), bad, lengths[n]) // a length that is too large looks like a write that a crash cut off
	}
}

// If the newest file is damaged, the previous one is used. At most two files are kept.
func TestTheGenerationBefore(t *testing.T) {
	dir := t.TempDir()
	if _, err := boot.ReadBlocks(dir); !errors.Is(err, boot.ErrNone) {
		t.Fatalf("an empty directory: %v", err)
	}
	w := boot.NewBlocksWriter(dir)
	for i := range uint64(4) {
		if err := w.Begin(boot.Blocks{Index: i + 1, Elements: set(prefix(fmt.Sprintf("10.0.0.%d/32", i)))}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Append(enforce.Delta{Index: 9, Add: []enforce.Element{prefix("10.9.0.0/16")}}); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(names) != 2 {
		t.Errorf("the files are %v, %v", names, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "blocks.4"), []byte("rubbish"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := boot.ReadBlocks(dir)
	if err != nil || got.Index != 3 || got.Damaged == nil || !strings.Contains(got.Damaged.Error(), "blocks.4") {
		t.Errorf("read index %d, damage %v, error %v", got.Index, got.Damaged, err)
	}
	if err := os.Truncate(filepath.Join(dir, "blocks.3"), 0); err != nil {
		t.Fatal(err)
	}
	var damaged *boot.DamagedError
	if _, err := boot.ReadBlocks(dir); !errors.As(err, &damaged) || len(damaged.Files) != 2 {
		t.Errorf("both damaged: %v", err)
	}
}

// The file does not grow without limit.
func TestAFullFileIsWrittenAnew(t *testing.T) {
	w := boot.NewBlocksWriter(t.TempDir())
	if err := w.Begin(boot.Blocks{Index: 1}); err != nil {
		t.Fatal(err)
	}
	changes := 0
	for ; !w.Full(); changes++ {
		if changes > 1_000_000 {
			t.Fatal("it is never full")
		}
		d := enforce.Delta{Index: uint64(changes + 2)}
		for i := range 1000 {
			d.Add = append(d.Add, prefix(fmt.Sprintf("10.%d.%d.0/24", changes%250, i%250)))
		}
		if err := w.Append(d); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Begin(boot.Blocks{Index: 99}); err != nil || w.Full() {
		t.Errorf("begun anew: full %t, %v", w.Full(), err)
	}
	_ = w.Close()
}

func FuzzReadBlocks(f *testing.F) {
	dir := f.TempDir()
	w := boot.NewBlocksWriter(dir)
	err := errors.Join(w.Begin(boot.Blocks{Index: 7, Elements: set(prefix("10.0.0.0/8"), enforce.Element{Tap: "vnet0"},
		enforce.Element{MAC: fsm.MAC{2}, Treatment: "in"})}),
		w.Append(enforce.Delta{Index: 8, Remove: []enforce.Element{prefix("10.0.0.0/8")}}), w.Close())
	seed, rerr := os.ReadFile(filepath.Join(dir, "blocks.1"))
	if err != nil || rerr != nil {
		f.Fatal(err, rerr)
	}
	f.Add(seed)
	f.Add([]byte{})
	dir = f.TempDir()
	f.Fuzz(func(t *testing.T, content []byte) {
		for _, kind := range []string{"blocks.1", "lists.1"} {
			if err := os.WriteFile(filepath.Join(dir, kind), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := boot.ReadBlocks(dir); err == nil {
			for e := range got.Elements {
				if _, ok := e.Treatment.Terms(); !ok {
					t.Errorf("the treatment of %v is not known", e)
				}
			}
		}
		_, _ = boot.ReadLists(dir, nil)
	})
}
