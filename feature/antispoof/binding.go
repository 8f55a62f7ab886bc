package antispoof

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/enforce/restrict"
	"github.com/palisade/palisade/fsm"
)

// terms has the addresses that the registry has for a VM. Those that its hypervisor reports are allowed, too.
type terms struct {
	Prefixes []netip.Prefix `json:"prefixes,omitempty"`
	// Extra addresses are allowed too, but do not restrict a VM of which no other address is known. Otherwise an upgrade that reads more
	// from the hypervisor would begin to drop packets.
	Extra []netip.Prefix `json:"extra,omitempty"`
	// Private lets privateSources pass: only billing has started the check, and it can't report them. An address on a NIC ends that.
	Private bool `json:"private,omitempty"`
	// MACs are those that staff have allowed. Suspended has a reason for each allowed one that is left out.
	MACs       []fsm.MAC `json:"macs,omitempty"`
	Suspended  []string  `json:"suspended,omitempty"`
	ReportOnly bool      `json:"report_only,omitempty"`
}

type (
	measure = restrict.Measure[terms]
	plan    = restrict.Plan[terms]
)

// decide returns a measure for each VM whose addresses are to be checked.
func decide(s *restrict.State) (measures []measure) {
	for _, vm := range s.VMs {
		mode := s.View.SourceMode(vm)
		if mode == fsm.SourceOff {
			continue
		}
		// The inventory of this node may not know the addresses of a container that is about to start.
		m := measure{VM: vm.ID, What: "anti-spoofing", Terms: termsOf(vm)}
		m.Terms.MACs, m.Terms.Suspended = usableMACs(s.View, vm)
		m.Terms.Private = startedOnlyByBilling(vm)
		if mode == fsm.SourceReport {
			m.What, m.Terms.ReportOnly = "", true
		}
		measures = append(measures, m)
	}
	return measures
}

// bindings returns the bindings of a plan by VM. After a restore, a VM can have measures of both modes; the one that drops applies.
func bindings(p *plan) map[string]binding {
	all, private := make(map[string]binding, len(p.Measures)), privateSourcesOf(p)
	for _, m := range p.Measures {
		if _, bound := all[m.VM]; m.Terms.ReportOnly && (bound || p.Booting) {
			continue
		}
		b := bind(p, &m)
		b.reportOnly = m.Terms.ReportOnly
		if m.Terms.Private && len(private.Ranges) > 0 && !enablesIPCheck(addressesOf(p.Guests[m.VM].NICs)) {
			b.private = private
		}
		all[m.VM] = b
	}
	return all
}

func termsOf(vm *fsm.VM) terms {
	t := terms{Prefixes: slices.Concat(vm.DeclaredInUse(), addressesOf(vm.NICs))}
	if vm.Predecessor != nil { // it may be the same customer, who must stay online
		t.Prefixes = append(t.Prefixes, vm.Predecessor.Declared...)
	}
	for _, a := range vm.Assignments {
		switch {
		case a.StartsAntiSpoofing():
			t.Prefixes = append(t.Prefixes, a.Prefix)
		case a.Use != fsm.UseTranslated: // the VM never sends from a translated address
			t.Extra = append(t.Extra, a.Prefix)
		}
	}
	for _, o := range vm.Overruled {
		// A hypervisor does not know whether this VM is the router of the one that has the address, and billing may have a typo.
		if !o.Taken || fsm.IsPartialSource(o.Source) {
			t.Prefixes = append(t.Prefixes, o.Prefix)
		}
	}
	return t
}

// binding says how one VM is restricted. Its addresses are allowed on all its NICs, because it may move one from NIC to NIC.
type binding struct {
	nics      []restrict.NICMatch // none: the VM is not restricted
	macs      []fsm.MAC
	prefixes  []netip.Prefix
	addresses bool   // false: no address of the VM is known, so only its hardware addresses are enforced
	why       string // why not everything is enforced; "" if everything is

	private *privateSources // these pass without being the VM's own; nil without terms.Private

	reportOnly bool // packets that fail the checks pass
}

func (b *binding) allows(a netip.Addr) bool { return b.lists(a) || b.private.contains(a) }

func (b *binding) lists(a netip.Addr) bool {
	return slices.ContainsFunc(b.prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
}

// owns reports whether an address is known to be the VM's.
func (b *binding) owns(a netip.Addr) bool { return b.addresses && b.lists(a) }

// keyOf returns how the rules recognize the sender. An IP address would not do, because that is what they check.
func keyOf(p *plan) restrict.Key {
	if !p.Booting {
		return restrict.ByInterface
	}
	for _, g := range p.Guests {
		if slices.ContainsFunc(g.Matches, func(c restrict.NICMatch) bool { return c.Key == restrict.ByMAC }) {
			return restrict.ByMAC
		}
	}
	return restrict.ByInterface // fixed taps are known at boot
}

// bind computes the binding of one VM. If too little is known about the VM, it is restricted less rather than cut off.
func bind(p *plan, m *measure) binding {
	guest := p.Guests[m.VM]
	b := binding{why: guest.Unseen, prefixes: slices.Concat(m.Terms.Prefixes, addressesOf(guest.NICs))}
	b.addresses = enablesIPCheck(b.prefixes)
	b.prefixes = append(b.prefixes, m.Terms.Extra...)
	for _, c := range guest.Matches {
		if c.Key == keyOf(p) {
			b.nics = append(b.nics, c)
		} else if !p.Booting {
			b.why = cmp.Or(b.why, fmt.Sprintf("other VMs have its interface %s, too", c.Interface()))
		}
	}
	for _, n := range guest.NICs {
		if n.MAC != (fsm.MAC{}) {
			b.macs, b.prefixes = append(b.macs, n.MAC), append(b.prefixes, netip.PrefixFrom(linkLocal(n.MAC), 128))
		}
	}
	switch {
	case len(b.nics) == 0:
		return binding{why: cmp.Or(b.why, "its interfaces on this node are not known")}
	case len(b.macs) == 0:
		return binding{why: "its hardware addresses are not known"}
	case !b.addresses:
		b.why = strings.TrimPrefix(b.why+"; no IP address of the VM is known, so it is only restricted to its hardware addresses", "; ")
		for _, half := range []string{"0.0.0.0/1", "128.0.0.0/1", "::/1", "8000::/1"} { // nft can't load a mask of length 0 as it prints it
			b.prefixes = append(b.prefixes, netip.MustParsePrefix(half))
		}
	}
	for _, mac := range m.Terms.MACs {
		b.macs, b.prefixes = append(b.macs, mac), append(b.prefixes, netip.PrefixFrom(linkLocal(mac), 128))
	}
	return b
}

func addressesOf(nics []fsm.NIC) (prefixes []netip.Prefix) {
	for _, n := range nics {
		for _, a := range n.Addresses {
			if a = a.Unmap().WithZone(""); a.IsValid() {
				prefixes = append(prefixes, netip.PrefixFrom(a, a.BitLen()))
			}
		}
	}
	return prefixes
}

// linkLocal returns the IPv6 address that an interface derives from its hardware address (RFC 4291, appendix A).
func linkLocal(m fsm.MAC) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 8: m[0] ^ 2, 9: m[1], 10: m[2], 11: 0xff, 12: 0xfe, 13: m[3], 14: m[4], 15: m[5]})
}
