package antispoof

import (
	"encoding/json"
	"net/netip"
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/addrscope"
)

// whyPrivatePass continues "since" in the description of a VM.
const whyPrivatePass = "only billing names its addresses, private ones pass too; declare its addresses to check those"

// privateSources are the private addresses that pass for a VM with terms.Private: those in Ranges that are in no hole. All such VMs share
// their rules.
type privateSources struct {
	Ranges []netip.Prefix `json:"ranges"`
	Holes  []netip.Prefix `json:"holes"`
}

// privateKey is that of privateSources in the data that measures share.
const privateKey = "private"

// sharePrivateSources implements restrict.Definition.Share. The ranges can't reach the internet. The holes are shared networks, whose
// addresses identify one machine, and the addresses of nodes and gateways.
func sharePrivateSources(s *restrict.State, measures []measure, _ restrict.Shared) restrict.Shared {
	if !slices.ContainsFunc(measures, func(m measure) bool { return m.Terms.Private }) {
		return nil
	}
	var ranges, holes, unroutable netipx.IPSetBuilder
	for _, n := range slices.Backward(s.View.Networks()) { // the smallest network decides
		if n.Shared {
			holes.AddPrefix(n.Prefix)
		} else {
			holes.RemovePrefix(n.Prefix)
			ranges.AddPrefix(n.Prefix)
		}
	}
	for n := range s.View.Members() {
		for _, a := range slices.Concat(n.Addresses, n.Gateways) {
			holes.Add(a)
		}
	}
	for _, p := range addrscope.PrivateRanges() {
		unroutable.AddPrefix(p)
	}
	ranges.Intersect(setOf(&unroutable))
	holes.Intersect(setOf(&ranges))
	text, _ := json.Marshal(privateSources{setOf(&ranges).Prefixes(), setOf(&holes).Prefixes()}) // prefixes never fail
	return restrict.Shared{privateKey: text}
}

func setOf(b *netipx.IPSetBuilder) *netipx.IPSet {
	set, _ := b.IPSet() // the prefixes of the state are valid
	return set
}

// privateSourcesOf returns no ranges if the plan has none.
func privateSourcesOf(p *plan) *privateSources {
	s := &privateSources{}
	_ = json.Unmarshal(p.Shared[privateKey], s) // sharePrivateSources has written it, and saved records have checksums
	return s
}

// contains reports whether an address is one of the sources, which may be nil.
func (s *privateSources) contains(a netip.Addr) bool {
	has := func(p netip.Prefix) bool { return p.Contains(a) }
	return s != nil && slices.ContainsFunc(s.Ranges, has) && !slices.ContainsFunc(s.Holes, has)
}

// rules returns a chain that returns if an address of a family is one of the sources, and else goes to bad. match tests it for a prefix.
func (s *privateSources) rules(v4 bool, match func(netip.Prefix) string, bad string) (rules []string) {
	add := func(prefixes []netip.Prefix, verdict string) {
		for _, p := range prefixes {
			if p.Addr().Is4() == v4 {
				rules = append(rules, match(p)+" "+verdict)
			}
		}
	}
	add(s.Holes, "goto "+bad)
	add(s.Ranges, "return")
	return append(rules, "goto "+bad)
}

// startedOnlyByBilling reports whether billing's trusted addresses are the only reason in the state to check a VM's IP addresses.
func startedOnlyByBilling(vm *fsm.VM) bool {
	if len(vm.TrustedAddresses()) == 0 {
		return false
	}
	without := *vm
	without.Assignments = slices.DeleteFunc(slices.Clone(vm.Assignments), func(a fsm.Assignment) bool {
		return a.Source == fsm.SourceTrustedBilling
	})
	return !enablesIPCheck(termsOf(&without).Prefixes)
}

// enablesIPCheck reports whether a VM's known addresses turn on the check of its source addresses. Link-local ones alone do not.
func enablesIPCheck(prefixes []netip.Prefix) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() })
}
