package nft

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/replay"
)

var fastPathSeeds = flag.Uint64("fast-path-seeds", 12, "how many random states TestFastPathChangesNothing tries")

func randomElements(r *rand.Rand) []enforce.Element {
	list := as("bridge_525400000701", tap("vnet1"), tap("vnet2"), tap("eth0"))
	for range 1 + r.IntN(6) {
		network := enforce.Element{Prefix: replay.Prefix(r)}
		target := replay.Pick(r, tap(replay.Pick(r, replay.Ports()...)), mac(replay.MAC(r)), network, network, network)
		list = append(list, as(replay.Pick[enforce.Treatment](r, "", "in", "out", "reject_in", "reject_out", "redirect_in", "redirect_out",
			"ports_out_b1_6.25_17.60-80", "ports_in_b2_6.443", "limit_in_b3_1000000packets"), target)...)
	}
	if r.IntN(2) == 0 {
		guest := elements(prefix("10.7.0.2"), prefix("fd08::2"))
		list = slices.Concat(list, as("redirect_in", guest...), as("redirect_out", guest...), as("page_8081", guest...),
			as("here", mac(replay.MAC(r))))
	}
	seen := map[enforce.Element]bool{}
	return slices.DeleteFunc(list, func(e enforce.Element) bool {
		twice := seen[e]
		seen[e] = true
		return twice
	})
}

// randomList returns a random list, padded with prefixes that match no frame. They have so many lengths that the rules use coarse sets.
func randomList(r *rand.Rand) (list []netip.Prefix) {
	for _, p := range []string{"45.1.1.1", "45.2.0.0/24", "45.3.0.0/22", "46.0.0.0/12", "2a00:2::/64", "2a00:3::/48", "2a01::/28"} {
		list = append(list, prefix(p).Prefix)
	}
	return append(list, replay.Prefix(r), replay.Prefix(r))
}

// statelessNAT changes addresses between the first and the last of our hooks.
const statelessNAT = `table inet admin {
	chain before { type filter hook prerouting priority -300; th dport 443 ip daddr set 10.8.0.2; th dport 443 ip6 daddr set fd08::2; }
	chain after { type filter hook postrouting priority 100; th sport 67 ip saddr set 192.0.2.1; th sport 67 ip6 saddr set 2001:db8::1; }
}`

// deleteFastPath deletes the rules by which the base chains of a table accept packets early.
func deleteFastPath(t *testing.T, n netNS, table string) {
	t.Helper()
	var script strings.Builder
	for _, family := range []string{"bridge", "inet"} {
		var chain string
		for line := range strings.Lines(n.Run("nft", "-a", "list", "table", family, table)) {
			if rest, found := strings.CutPrefix(line, "\tchain "); found {
				chain = strings.Fields(rest)[0]
			}
			_, handle, accepts := strings.Cut(line, " accept # ")
			if accepts && slices.Contains([]string{"prerouting", "output", "postrouting"}, chain) {
				fmt.Fprintf(&script, "delete rule %s %s %s %s", family, table, chain, handle)
			}
		}
	}
	if script.Len() == 0 {
		t.Fatal("there is no fast path in", table)
	}
	n.RunInput(script.String(), "nft", "-f", "-")
}

func TestFastPathChangesNothing(t *testing.T) {
	n := replay.New(t)
	k := adopted(t, n.Namespace)
	lists := openLists(t, n.Namespace)
	n.RunInput(statelessNAT, "nft", "-f", "-")
	state := newListState(t)
	var passed, dropped uint64
	for seed := range *fastPathSeeds {
		t.Log("seed", seed)
		r := rand.New(rand.NewPCG(seed, 0))
		list, frames := randomElements(r), replay.Frames(t, r, 2000)
		n.Netfilter(r.IntN(2) == 0)
		apply(t, k, 2*seed+1, list, nil)
		state.put("feed", randomList(r))
		listed := state.block("feed", replay.Pick(r, fsm.In, fsm.Out, fsm.Both))
		bring(t, lists, state.change())
		noError(t, lists.Sweep(t.Context()))
		if rules := n.Run("nft", "list", "chain", "inet", "palisade_lists", "postrouting"); !strings.Contains(rules, "@coarse_") {
			t.Fatalf("the rules use no coarse set:\n%s", rules)
		}
		got := n.Replay(frames)
		once, err := k.Counters(t.Context(), list)
		noError(t, err)
		deleteFastPath(t, n.Namespace, "palisade")
		deleteFastPath(t, n.Namespace, "palisade_lists")
		replay.Compare(t, frames, got, n.Replay(frames))
		twice, err := k.Counters(t.Context(), list)
		noError(t, err)
		for e, c := range once {
			dropped += c.Packets
			if twice[e] != c.Plus(c) {
				t.Errorf("%v has counted %v with the fast path, and %v in both runs", e, c, twice[e])
			}
		}
		passed += uint64(len(slices.DeleteFunc(got, func(result string) bool { return result == "" })))
		noError(t, k.Heal(t.Context()))
		if lists.Check(t.Context()) == nil {
			t.Fatal("the driver of lists misses no rule")
		}
		state.do(fsm.LiftBlock{ID: listed})
		apply(t, k, 2*seed+2, nil, list)
	}
	if min(passed, dropped) < 100**fastPathSeeds {
		t.Errorf("only %d frames have passed, and %d were dropped", passed, dropped)
	}
}
