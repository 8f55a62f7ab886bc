package nft

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// A node that has not caught up with the log may need to reach protected addresses that an earlier process has blocked. Release unblocks
// them.
func TestListsReleaseProtectedPrefixes(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	p := netip.MustParsePrefix
	s.put("feed", []netip.Prefix{p("192.0.2.0/29"), p("198.51.100.7/32"), p("203.0.113.0/24")})
	s.block("feed", fsm.Out)
	bring(t, openLists(t, n), s.change())
	k := openLists(t, n)
	if err := k.Release(t.Context(), []netip.Prefix{p("192.0.2.1/32"), p("198.51.100.7/32"), p("10.0.0.0/8")}); err != nil {
		t.Fatal(err)
	}
	want := map[enforce.ListElement]bool{}
	for _, s := range []string{"192.0.2.0/32", "192.0.2.2/31", "192.0.2.4/30", "203.0.113.0/24"} {
		want[enforce.ListElement{Direction: fsm.Out, Prefix: p(s)}] = true
	}
	for f, got := range inKernel(t, n) {
		if !maps.Equal(got, want) {
			t.Errorf("%s holds %v, want %v", f, got, want)
		}
	}
	// At the end, the kernel has what the state says.
	bring(t, k, s.change(p("192.0.2.1/32")))
	for f, got := range inKernel(t, n) {
		if want := elementsOf(s.compiled(p("192.0.2.1/32"))); !maps.Equal(got, want) {
			t.Errorf("%s holds %v, want %v", f, got, want)
		}
	}
}

// TestListsReleaseNeighbours: several protected prefixes are inside one entry, and one is wider than an entry.
func TestListsReleaseNeighbours(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	p := netip.MustParsePrefix
	s.put("feed", []netip.Prefix{p("192.0.2.0/29"), p("198.51.100.7/32"), p("198.51.100.8/32"), p("203.0.113.0/24")})
	s.block("feed", fsm.Out)
	bring(t, openLists(t, n), s.change())
	k := openLists(t, n)
	for _, step := range []struct {
		guards []string
		want   []string
	}{
		{[]string{"192.0.2.4/32", "192.0.2.1/32"}, []string{"192.0.2.0/32", "192.0.2.2/31", "192.0.2.5/32", "192.0.2.6/31", "198.51.100.7/32",
			"198.51.100.8/32", "203.0.113.0/24"}},
		{[]string{"192.0.2.4/32", "192.0.2.1/32", "192.0.2.7/32"}, []string{"192.0.2.0/32", "192.0.2.2/31", "192.0.2.5/32", "192.0.2.6/32",
			"198.51.100.7/32", "198.51.100.8/32", "203.0.113.0/24"}},
		{[]string{"192.0.2.0/24", "198.51.100.0/29"}, []string{"198.51.100.8/32", "203.0.113.0/24"}},
	} {
		var guards []netip.Prefix
		for _, g := range step.guards {
			guards = append(guards, p(g))
		}
		if err := k.Release(t.Context(), guards); err != nil {
			t.Fatal(err)
		}
		want := map[enforce.ListElement]bool{}
		for _, s := range step.want {
			want[enforce.ListElement{Direction: fsm.Out, Prefix: p(s)}] = true
		}
		for f, got := range inKernel(t, n) {
			if !maps.Equal(got, want) {
				t.Errorf("%v: %s holds %v, want %v", guards, f, got, want)
			}
		}
	}
}

// TestListsReleaseWhatWasBrought: a newly protected prefix is unblocked at once, even while the node may not remove anything else, and no
// matter which process has loaded the list. At the end, the kernel has what the state says.
func TestListsReleaseWhatWasBrought(t *testing.T) {
	n := newNetNS(t)
	s := newListState(t)
	p := netip.MustParsePrefix
	s.put("old", []netip.Prefix{p("192.0.2.0/30")})
	old := s.block("old", fsm.Both)
	bring(t, openLists(t, n), s.change())
	s.do(fsm.LiftBlock{ID: old})
	s.put("feed", []netip.Prefix{p("192.0.2.0/31"), p("203.0.113.0/31")})
	s.block("feed", fsm.Both)
	k := openLists(t, n)
	grow := func(guards ...netip.Prefix) {
		t.Helper()
		if err := k.Release(t.Context(), guards); err != nil {
			t.Fatal(err)
		}
		c := s.change(guards...)
		c.Remove = false
		bring(t, k, c)
	}
	check := func(list ...string) {
		t.Helper()
		want := map[enforce.ListElement]bool{}
		for _, s := range list {
			want[enforce.ListElement{Direction: fsm.Both, Prefix: p(s)}] = true
		}
		for f, got := range inKernel(t, n) {
			if !maps.Equal(got, want) {
				t.Errorf("%s holds %v, want %v", f, got, want)
			}
		}
	}
	grow()
	if !k.Leftover() {
		t.Error("Leftover does not report the elements that an earlier process has left")
	}
	feed := []string{"192.0.2.0/32", "192.0.2.1/32", "203.0.113.0/32", "203.0.113.1/32"}
	check(append(feed, "192.0.2.0/30")...)
	grow(p("192.0.2.1/32"), p("203.0.113.1/32"))
	check("192.0.2.0/32", "192.0.2.2/31", "203.0.113.0/32")
	grow()
	check(append(feed, "192.0.2.2/31")...)
	bring(t, k, s.change())
	check(feed...)
	k = openLists(t, n)
	if grow(); k.Leftover() {
		t.Error("Leftover returns true, although the earlier process has left only what the state requires")
	}
}
