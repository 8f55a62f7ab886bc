package nft

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// as returns elements with a treatment. If the treatment has a chain, the element of the chain is added.
func as(t enforce.Treatment, list ...enforce.Element) []enforce.Element {
	list = slices.Clone(list)
	for i := range list {
		list[i].Treatment = t
	}
	if terms, _ := t.Terms(); terms.Chained() {
		list = append(list, enforce.Element{Treatment: t})
	}
	return list
}

// kindStory returns elements with every kind of treatment. Some taps and addresses have two treatments of the same kind.
func kindStory() []enforce.Element {
	guest := elements(tap("vnet1"), mac("52:54:00:00:00:02"), prefix("10.7.0.2"), prefix("fd07::2"))
	return slices.Concat(
		as("in", guest...),
		as("out", prefix("10.9.0.128/25")),
		as("reject_in", guest...),
		as("reject_out", prefix("2001:db8::/32")),
		as("redirect_in", guest...), as("redirect_out", guest...),
		as("page_8081", prefix("10.7.0.2"), prefix("10.7.0.4/30"), prefix("fd07::2")),
		as("bridge_525400000701", tap("vnet1"), tap("vnet2")),
		as("here", mac("52:54:00:00:00:02"), mac("52:54:00:00:00:03")),
		as("ports_out_b1_6.25_17.53-60_132", guest...),
		as("ports_out_b2_6.465", guest...),
		as("limit_in_b3_8000000bits", tap("vnet1")),
		as("limit_out_b3_8000000bits", tap("vnet1")),
		as("limit_out_b4_100packets", tap("vnet1"), prefix("10.9.0.0/24"), prefix("fd09::/64")),
	)
}

// TestKindsGolden compares the output of nft with a file.
func TestKindsGolden(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	empty := n.Run("nft", "list", "ruleset")
	apply(t, k, 1, kindStory(), nil)
	golden(t, "kinds.nft", n.Run("nft", "list", "ruleset"))
	verify(t, k)
	apply(t, k, 1, nil, kindStory())
	aMinuteLater(t, k)
	after := n.Run("nft", "list", "ruleset")
	if after = markerLine.ReplaceAllString(after, ""); after != empty {
		t.Errorf("the tables are not as they were:\n%s", after)
	}
	verify(t, k)
}

// TestKindsRestart: a new process adopts all kinds of blocks, and writes nothing.
func TestKindsRestart(t *testing.T) {
	n := newNetNS(t)
	first := adopted(t, n, func(o *Options) { o.ChunkElements = 3 })
	apply(t, first, 41, slices.Concat(story(), kindStory()), nil)
	apply(t, first, 42, nil, as("ports_out_b1_6.25_17.53-60_132", kindStory()[:4]...))
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second := open(t, n)
	before := generation(t, second)
	h := adopt(t, second)
	want := len(story()) + len(kindStory()) - 5
	if !h.Intact || h.Index != 42 || len(h.Elements) != want {
		t.Errorf("after a restart: intact %t, index %d, %d elements, want %d", h.Intact, h.Index, len(h.Elements), want)
	}
	apply(t, second, 42, kindStory()[:8], as("ports_out_b1_6.25_17.53-60_132", kindStory()[:4]...))
	if g := generation(t, second); g != before {
		t.Errorf("%d transactions were written", g-before)
	}
	verify(t, second)
	// The first verdict map has room for this tap again, while the second one still has an element for it.
	apply(t, second, 43, as("ports_out_b9_6.26", tap("vnet1")), nil)
	apply(t, second, 44, nil, as("ports_out_b2_6.465", kindStory()[:4]...))
	verify(t, second)
	if h := adopt(t, adopted(t, n)); !h.Intact {
		t.Error("a new process finds something to repair")
	}
}

// TestKindsTampered: changes by another program are found and undone.
func TestKindsTampered(t *testing.T) {
	for _, script := range []string{
		`flush chain inet palisade limit_in_b3_8000000bits`,
		`flush chain bridge palisade ports_out_b1_6.25_17.53-60_132`,
		"flush chain bridge palisade limit_in_b3_8000000bits\nadd rule bridge palisade limit_in_b3_8000000bits limit rate over 9000000 bytes/second burst 131072 bytes counter drop",
		`insert rule bridge palisade prerouting_answer accept`,
		`flush chain bridge palisade page`,
		`flush chain inet palisade page_reroute`,
		"flush chain inet palisade page_reroute\ndelete chain inet palisade page_reroute",
		`delete element inet palisade limit_out_taps { "vnet1" }`,
		"delete element inet palisade limit_out_taps { \"vnet1\" }\nadd element inet palisade limit_out_taps { \"vnet1\" : jump limit_out_b4_100packets }",
		`add chain inet palisade limit_in_b99_8bits`,
		`delete element bridge palisade redirect_in_macs { 52:54:00:00:00:02 }` + "\n" +
			`add element bridge palisade redirect_in_macs { 52:54:00:00:00:02 }`,
		`delete table inet palisade`,
		`add element bridge palisade ports_out_taps { "other" : drop }`,
	} {
		t.Run(script[:min(len(script), 60)], func(t *testing.T) {
			t.Parallel()
			n := newNetNS(t)
			k := adopted(t, n)
			apply(t, k, 9, kindStory(), nil)
			n.RunInput(script, "nft", "-f", "-")
			h := adopt(t, open(t, n))
			for _, e := range kindStory() {
				if _, ok := h.Elements[e]; !ok {
					t.Errorf("lost %v", e)
				}
			}
			delete(h.Elements, enforce.Element{Treatment: "limit_in_b99_8bits"})
			if len(h.Elements) != len(kindStory()) {
				t.Errorf("held %d, want %d", len(h.Elements), len(kindStory()))
			}
			if h := adopt(t, open(t, n)); !h.Intact && h.Index != 0 {
				t.Error("not intact after the repair")
			}
		})
	}
}

// TestMissing: this machine's kernel supports all kinds. Asking it changes nothing. What no kernel supports is refused.
func TestMissing(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n)
	before := generation(t, k)
	if missing, err := k.Missing(t.Context()); err != nil || len(missing) > 0 {
		t.Errorf("missing %v, %v", missing, err)
	}
	if generation(t, k) != before {
		t.Error("something was written")
	}
	wrong := ruleset.New(ruleset.Families{ruleset.Bridge})
	// no bridge supports NAT
	wrong[ruleset.Bridge].Chains["first"] = &ruleset.Chain{Type: "nat", Hook: unix.NF_INET_PRE_ROUTING, Policy: ruleset.PolicyAccept}
	err := k.try(t.Context(), wrong)
	if refused := (*nfnetlink.RefusedError)(nil); !errors.As(err, &refused) {
		t.Errorf("a chain that the kernel can't have: %v", err)
	}
}

// TestKindsGrow: verdict maps grow with their elements, and one change can have hundreds of chains.
func TestKindsGrow(t *testing.T) {
	n := newNetNS(t)
	k := adopted(t, n, func(o *Options) { o.TapSize = 4; o.ChunkElements = 100 })
	var all []enforce.Element
	for i := range 300 {
		list := as(enforce.Treatment(fmt.Sprintf("limit_out_b%d_8000bits", i+1)),
			prefix(fmt.Sprintf("10.1.%d.%d", i/100, i%100)), prefix("10.2.0.0/24"))
		if i > 40 { // only the first 41 limits also have the common prefix
			list = slices.Delete(list, 1, 2)
		}
		all = append(all, list...)
	}
	apply(t, k, 1, all[:9], nil)
	apply(t, k, 2, all, nil)
	verify(t, k)
	if h := adopt(t, open(t, n)); !h.Intact || len(h.Elements) != len(all) {
		t.Errorf("intact %t, %d of %d", h.Intact, len(h.Elements), len(all))
	}
	apply(t, k, 3, nil, all)
	verify(t, k)
	if out := n.Run("nft", "list", "ruleset"); strings.Contains(out, "limit") {
		t.Errorf("left over:\n%s", out)
	}
}
