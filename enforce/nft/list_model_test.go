package nft

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/listlayout"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/proptest"
)

// countedContext ends after a number of calls of Err, and so interrupts the function that uses it.
type countedContext struct {
	context.Context

	left atomic.Int64
}

func (c *countedContext) Err() error {
	if c.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// TestSlowListsAgainstModel changes lists, blocks and protected prefixes, restarts processes and interrupts them. Then it compares the sets
// that the rules use with what must be dropped.
//
//test:norace it would take too long with the race detector
func TestSlowListsAgainstModel(t *testing.T) {
	n := newNetNS(t)
	address := rapid.Custom(func(t *rapid.T) netip.Prefix {
		a := netip.AddrFrom4([4]byte{10, 0, 0, byte(rapid.IntRange(0, 63).Draw(t, "a"))})
		bits := rapid.SampledFrom([]int{24, 28, 30, 32, 32, 32}).Draw(t, "bits")
		if rapid.IntRange(0, 3).Draw(t, "family") == 0 {
			a, bits = netip.AddrFrom16([16]byte{0x20, 1, 15: a.As4()[3]}), bits+96
		}
		p, _ := a.Prefix(bits)
		return p
	})
	several := rapid.SliceOfN(address, 0, 20)
	name := rapid.SampledFrom([]string{"l1", "l2"})
	proptest.Check(t, func(rt *rapid.T) {
		_, _ = n.Try("", "nft", "flush", "ruleset")
		s := newListState(rt)
		open := func() *Lists {
			return openLists(t, n, func(o *Options) { o.ChunkElements = rapid.SampledFrom([]int{3, 7, 1000}).Draw(rt, "chunk") })
		}
		k := open()
		var guards []netip.Prefix
		previous := map[enforce.ListElement]bool{} // certainly in force
		before := &enforce.Lists{}                 // the last content that was loaded completely
		exact := func(rt *rapid.T) {
			c := s.change(guards...)
			if err := k.Bring(t.Context(), c); err != nil {
				rt.Fatal(err)
			}
			want := elementsOf(c.Lists)
			for f, got := range inKernel(rt, n) {
				if !maps.Equal(got, want) {
					rt.Fatalf("%s: the kernel has\n%v\nwant\n%v", f, got, want)
				}
			}
			previous, before = want, c.Lists
		}
		rt.Repeat(map[string]func(*rapid.T){
			"put": func(rt *rapid.T) { s.put(name.Draw(rt, "name"), several.Draw(rt, "list")) },
			"hold": func(rt *rapid.T) {
				d := rapid.SampledFrom([]fsm.Direction{fsm.In, fsm.Out, fsm.Both, enforce.NewOnly}).Draw(rt, "direction")
				s.do(listBlock(name.Draw(rt, "name"), d))
			},
			"lift": func(rt *rapid.T) {
				if all := slices.Collect(s.store.View().OpenOnLists()); len(all) > 0 {
					s.do(fsm.LiftBlock{ID: rapid.SampledFrom(all).Draw(rt, "block").ID})
				}
			},
			"guard": func(rt *rapid.T) { guards = several.Draw(rt, "guards") },
			"bring": exact,
			"sweep": func(rt *rapid.T) {
				if err := k.Sweep(t.Context()); err != nil {
					rt.Fatal(err)
				}
			},
			"only add": func(rt *rapid.T) {
				guarded := func(e enforce.ListElement, _ bool) bool { return slices.ContainsFunc(guards, e.Prefix.Overlaps) }
				if err := k.Release(t.Context(), guards); err != nil {
					rt.Fatal(err)
				}
				maps.DeleteFunc(previous, guarded)
				c := s.change(guards...)
				c.Remove = false
				if err := k.Bring(t.Context(), c); err != nil {
					rt.Fatal(err)
				}
				for f, got := range inKernel(rt, n) {
					for e := range maps.Keys(previous) {
						if !got[e] {
							rt.Fatalf("%s: %v was removed, although the change may only add", f, e)
						}
					}
					for e := range c.Lists.All() {
						if !got[e] {
							rt.Fatalf("%s: %v was not added", f, e)
						}
					}
					for e := range got {
						if guarded(e, true) {
							rt.Fatalf("%s: %v is still dropped, although it overlaps a protected prefix", f, e)
						}
					}
				}
				maps.Copy(previous, elementsOf(c.Lists))
			},
			"a table is gone": func(rt *rapid.T) {
				_, _ = n.Try("", "nft", "delete", "table", rapid.SampledFrom([]string{"bridge", "inet"}).Draw(rt, "family"), "palisade_lists")
				_ = k.Close()
				k = open()
				if err := k.Release(t.Context(), guards); err != nil {
					rt.Fatal(err)
				}
				exact(rt)
			},
			"restart": func(rt *rapid.T) {
				_ = k.Close()
				k = open()
			},
			"interrupt": func(rt *rapid.T) {
				c := s.change(guards...)
				ctx := &countedContext{Context: t.Context()}
				ctx.left.Store(rapid.Int64Range(0, 60).Draw(rt, "looks"))
				if k.Bring(ctx, c) == nil {
					previous, before = elementsOf(c.Lists), c.Lists
					return
				}
				marker, all := inKernelLoosely(rt, n)
				for f, got := range all {
					for _, l := range []*enforce.Lists{before, c.Lists} {
						if marker.Hash == l.Hash() && !maps.Equal(got, elementsOf(l)) {
							rt.Fatalf("%s: the marker claims a content that is not there", f)
						}
					}
					for e := range maps.Keys(previous) {
						if c.Lists.Contains(e) && !got[e] {
							rt.Fatalf("%s: %v is in the old and the new content, but was removed", f, e)
						}
					}
				}
				maps.DeleteFunc(previous, func(e enforce.ListElement, _ bool) bool { return !c.Lists.Contains(e) })
			},
		})
		exact(rt)
		_ = k.Close()
	})
}

// inKernelLoosely is like inKernel, but for use after an interrupted change: a table may lack one of the sets.
func inKernelLoosely(t interface{ Fatal(args ...any) }, n netNS) (listlayout.Marker, map[nfnetlink.Family]map[enforce.ListElement]bool) {
	in, all := readKernel(t, n)
	if problems := listlayout.Declare(ruleset.ListTables(), in.Used, in.Coarse...).Problems(in.Tables); in.Exists() && len(problems) > 0 {
		t.Fatal(fmt.Sprintf("rules look into something else: %q", problems))
	}
	return in.Marker, all
}
