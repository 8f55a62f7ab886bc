package lookup

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/text"
)

// VMSearch is the text that a person typed: words that must all match, each anywhere in the id, name, owner, labels, a MAC or an address,
// regardless of case. A complete address or prefix matches the VMs that have it, declared or observed, and never a label.
type VMSearch struct {
	words []searchWord
	Plain bool // hardware addresses do not match: the caller may not read them
}

type searchWord struct {
	text   string       // lower case
	prefix netip.Prefix // valid if the word is a whole address or prefix
}

// maxSearchWords limits the cost of one request.
const maxSearchWords = 8

// NewVMSearch prepares a text that a caller with this scope has typed.
func NewVMSearch(text string, scope fsm.Scope) VMSearch {
	s := VMSearch{Plain: api.Restricted(scope)}
	words := strings.Fields(Text(text))
	s.words = api.Each(words[:min(len(words), maxSearchWords)], func(w string) searchWord { return searchWord{w, Prefix(w)} })
	return s
}

// Text normalizes typed text for comparison: lower case, and colons in a MAC address that was written as 52-54-00-5A-00-03 or
// 5254.005a.0003.
func Text(typed string) string {
	text := strings.ToLower(text.Trim(typed))
	if mac, err := net.ParseMAC(text); err == nil && len(mac) == len(fsm.MAC{}) {
		return mac.String()
	}
	return text
}

// Prefix returns the complete address or prefix in w, without host bits; an invalid one if there is none.
func Prefix(w string) netip.Prefix {
	if a, err := netip.ParseAddr(w); err == nil && a.Zone() == "" {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen())
	}
	p, err := netip.ParsePrefix(w)
	if err != nil || p.Addr().Is4In6() {
		return netip.Prefix{}
	}
	return p.Masked()
}

// plainly reports whether all words match something of the VM other than a hardware address.
func (s *VMSearch) plainly(vm *fsm.VM) bool {
	return !slices.ContainsFunc(s.words, func(w searchWord) bool {
		return !w.prefix.IsValid() && !named(vm, w.text) && !api.ContainsFold(vm.Label, w.text) && !api.ContainsFold(vm.OwnerLabel, w.text) &&
			!slices.ContainsFunc(vm.AllAddresses(), func(p netip.Prefix) bool { return strings.Contains(api.PrefixText(p), w.text) })
	})
}

// named reports whether the id, the name or the owner of a VM has the text.
func named(vm *fsm.VM, text string) bool {
	return api.ContainsFold(vm.ID, text) || api.ContainsFold(vm.Name, text) || api.ContainsFold(vm.Owner, text)
}
