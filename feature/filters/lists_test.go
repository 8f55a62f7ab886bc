package filters

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

func TestASenderStaysOutWhileAnEditedFiltersNewListLoads(t *testing.T) {
	b := newBed(t)
	b.putList("old", networksOf(b.Outside, 0), nil)
	b.putList("new", append(manyPrefixes(11), networksOf(b.Outside, 0)...), nil)
	block := b.block(fsm.Target{ToVM: "bridged"}, fsm.Terms{From: &fsm.Senders{List: "old"}})
	b.fleet.Apply(fsm.PatchBlock{ID: block.ID, From: &fsm.Senders{List: "new"}})
	rounds := 0
	for b.round(); b.Status().Delayed; b.round() {
		b.check("while the list is loaded", b.fromOutsideTo(b.Blocked))
		rounds++
	}
	b.checkExplained("afterwards", b.fromOutsideTo(b.Blocked))
	if rules := b.Host.NS.Run("nft", "--terse", "list", "ruleset"); rounds < 2 || strings.Contains(rules, nameFor("list", "old")) {
		t.Errorf("after %d rounds, the rules are\n%s", rounds, rules)
	}
}

func TestAListOfWideNetworksHasFewElements(t *testing.T) {
	var wide fsm.PrefixSetBuilder
	for first := range byte(200) {
		wide.Add(netip.PrefixFrom(netip.AddrFrom4([4]byte{first}), 8))
	}
	content, _ := wide.Set()
	elements := 0
	for _, set := range listOf("a", restrict.Shared{listKey("a"): content.Pack(), lengthsKey("a"): lengthsOf(content, nil)}, nil).sets {
		elements += set.Elements.Len()
	}
	if elements != 200 {
		t.Errorf("200 prefixes have %d elements", elements)
	}
}
