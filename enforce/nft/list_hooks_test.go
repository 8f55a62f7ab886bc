package nft

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func expectListHooks(t *testing.T, n netNS, when, want string) {
	t.Helper()
	in, _ := readKernel(t, n)
	var hooks []string
	for family, table := range in.Tables {
		for name, chain := range table.Chains {
			if chain.Type != "" {
				hooks = append(hooks, fmt.Sprintf("%s %s", family, name))
			}
		}
	}
	slices.Sort(hooks)
	if got := strings.Join(hooks, ", "); got != want {
		t.Errorf("%s: the hooks are %q, want %q", when, got, want)
	}
}

func TestListsRegisterOnlyHooksWithRules(t *testing.T) {
	const forSources = "bridge prerouting, inet postrouting, inet prerouting"
	h, s := newBlockBed(t), newListState(t)
	n := h.Host.NS
	k := openLists(t, n)
	s.put("feed", []netip.Prefix{netip.PrefixFrom(h.Blocked.V4, 32), netip.PrefixFrom(h.Blocked.V6, 128)})
	out := s.block("feed", fsm.Out)
	bring(t, k, s.change())
	expectListHooks(t, n, "one direction", forSources)
	h.checkCut("one direction", towards(h.Blocked, fsm.Out))

	n.Run("nft", "add chain inet palisade_lists output { type filter hook output priority -500; }") // as release 0.6 leaves it
	k = openLists(t, n)
	bring(t, k, s.change())
	expectListHooks(t, n, "after an upgrade", forSources)

	in := s.block("feed", fsm.In)
	bring(t, k, s.change())
	expectListHooks(t, n, "both directions", "bridge output, bridge prerouting, inet output, inet postrouting, inet prerouting")
	h.checkCut("both directions", towards(h.Blocked, fsm.Both))

	s.do(fsm.LiftBlock{ID: in})
	s.do(fsm.LiftBlock{ID: out})
	bring(t, k, s.change())
	expectListHooks(t, n, "no list is blocked", "")
}
