package nft

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
)

// reloads returns what precedes a saved ruleset in its file, for the two ways in which administrators load it.
func reloads() map[string]string {
	return map[string]string{"after a flush": "flush ruleset\n", "on top": ""}
}

func switchPort(n netNS) []Device {
	n.Run("ip", "link", "add", "port0", "index", "70", "type", "veth", "peer", "name", "port1")
	return []Device{{Name: "port0", Index: 70, Path: Switched}}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestCopiedBlocks: nft loads all kinds of blocks as it prints them, and a running driver replaces the copy.
func TestCopiedBlocks(t *testing.T) {
	for name, prelude := range reloads() {
		t.Run(name, func(t *testing.T) {
			n := newNetNS(t)
			k := adopted(t, n)
			if prelude != "" { // a table of devices can't be loaded on top of itself
				noError(t, k.SetDevices(t.Context(), switchPort(n)))
			}
			apply(t, k, 5, slices.Concat(story(), kindStory(), addresses(2*wholeCheck)), nil)
			saved := n.Run("nft", "list", "ruleset")
			apply(t, k, 5, elements(tap("later")), kindStory())
			n.RunInput(prelude+saved, "nft", "-f", "-")
			if d, err := k.Check(t.Context()); err != nil || d.None() {
				t.Fatalf("the copy was not noticed: %v", err)
			}
			noError(t, k.Heal(t.Context()))
			verify(t, k)
			if h := adopt(t, open(t, n)); !h.Intact || h.Index != 5 {
				t.Errorf("after the repair: intact %t, index %d", h.Intact, h.Index)
			}
		})
	}
}

// TestCopiedLaterIndex: a copy gives way although it has a later log index, and a table that the driver did not have.
func TestCopiedLaterIndex(t *testing.T) {
	source := newNetNS(t)
	old := adopted(t, source)
	noError(t, old.SetDevices(t.Context(), switchPort(source)))
	apply(t, old, 99, elements(tap("stale")), nil)
	for name, prelude := range reloads() {
		n := newNetNS(t)
		switchPort(n)
		k := adopted(t, n)
		apply(t, k, 5, story(), nil)
		n.RunInput(prelude+source.Run("nft", "list", "ruleset"), "nft", "-f", "-")
		noError(t, k.Heal(t.Context()))
		verify(t, k)
		if strings.Contains(n.Run("nft", "list", "ruleset"), "stale") {
			t.Errorf("%s: the copy's interface is still blocked", name)
		}
	}
}

// TestCopiedLists: nft loads lists as it prints them, and a running driver replaces the copy, also if it had no tables.
func TestCopiedLists(t *testing.T) {
	start := func(index uint64, devices bool, entries ...string) (netNS, *Lists, ListChange) {
		n := newNetNS(t)
		k, err := OpenLists(Options{NetNS: n.FD})
		noError(t, err)
		t.Cleanup(func() { _ = k.Close() })
		if port := switchPort(n); devices {
			noError(t, k.SetDevices(t.Context(), port))
		}
		c := ListChange{Lists: &enforce.Lists{}, Index: index, Remove: true}
		if len(entries) > 0 {
			var list []netip.Prefix
			for _, e := range entries {
				list = append(list, prefix(e).Prefix)
			}
			s := newListState(t)
			s.put("bad", list)
			s.block("bad", fsm.Both)
			s.block("bad", enforce.NewOnly)
			c.Lists = s.compiled()
		}
		noError(t, k.Bring(t.Context(), c))
		return n, k, c
	}
	source, _, _ := start(99, true, "45.1.1.1", "45.2.0.0/24", "45.3.0.0/22", "2a00:1::1", "2a00:2::/64", "2a00:3::/48")
	source.Run("nft", "add element inet palisade_lists hits_source_4 { 45.2.0.7 }")
	saved := source.Run("nft", "list", "ruleset")
	for name, prelude := range reloads() {
		for _, entries := range [][]string{nil, {"45.9.9.9"}} {
			n, k, c := start(5, prelude != "", entries...)
			n.RunInput(prelude+saved, "nft", "-f", "-")
			if k.Check(t.Context()) == nil {
				t.Fatalf("%s, with %v: the copy was not noticed", name, entries)
			}
			noError(t, k.Bring(t.Context(), c))
			noError(t, k.Check(t.Context()))
			if got := n.Run("nft", "list", "ruleset"); strings.Contains(got, "45.1.1.1") || !strings.Contains(got, strings.Join(entries, "")) {
				t.Errorf("%s, with %v:\n%s", name, entries, got)
			}
		}
	}
}
