package syncstate

import (
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// MaxAddresses is the number of addresses and prefixes that count for one service.
const MaxAddresses = 64

// The shortest prefix lengths. A mistyped prefix must not claim the addresses of a whole data center.
const (
	WidestIPv4 = 24
	WidestIPv6 = 48
)

const withAddresses = "addresses" // the only key of servicesWithAddresses

// JoinAddresses returns reported addresses in the form of Service.Addresses. It keeps unusable ones and one too many, so that status can
// name them until the list is corrected.
func JoinAddresses(reported []string) string {
	const longest = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255/128")
	harmless := func(r rune) rune {
		if r >= '-' && r <= ':' || r >= 'A' && r <= 'Z' || r >= 'a' && r <= 'z' {
			return r
		}
		return '?'
	}
	var words []string
	for _, word := range reported {
		if word = strings.Map(harmless, strings.TrimSpace(word)); word != "" {
			words = append(words, word[:min(len(word), longest+1)])
		}
	}
	slices.Sort(words)
	words = slices.Compact(words)
	return strings.Join(words[:min(len(words), MaxAddresses+1)], " ")
}

// WithAddresses iterates over the services of all billing systems that have addresses, and have not ended.
func WithAddresses(view *fsm.View) iter.Seq2[*fsm.Object, Service] {
	return kindService.Each(servicesWithAddresses.Objects(view, withAddresses))
}

// WithAddressesAt returns the service with the id of an object. counts is true if WithAddresses has it.
func WithAddressesAt(view *fsm.View, id string) (o *fsm.Object, s Service, counts bool) {
	o, _ = kindService.Object(view, id)
	s, _ = kindService.Decode(o)
	return o, s, s.Addresses != "" && s.State != Ended
}

// Prefixes returns the valid ones of the service's addresses, whether they count or not.
func (s *Service) Prefixes() (valid []netip.Prefix) {
	for word := range strings.FieldsSeq(s.Addresses) {
		if p, err := parseAddress(word); err == nil {
			valid = append(valid, p)
		}
	}
	return valid
}

// AddressCheck decides which reported addresses a VM gets.
type AddressCheck struct {
	view *fsm.View
	ours *netipx.IPSet
}

// NewAddressCheck returns the check for a state.
func NewAddressCheck(view *fsm.View) *AddressCheck {
	var b netipx.IPSetBuilder
	for _, p := range shared.OwnPrefixes(view) {
		b.AddPrefix(p)
	}
	ours, _ := b.IPSet() // it leaves out what is not valid
	return &AddressCheck{view, ours}
}

// ErrNoOwnNetworks is the refusal of all addresses while no network is ours.
var ErrNoOwnNetworks = errors.New("reported addresses don't count until you name your networks: palisade network set PREFIX ours")

// Accept returns those of a service's addresses that count for its VM, and the reason for the first one that does not.
func (c *AddressCheck) Accept(s *Service, vm *fsm.VM) (accepted []netip.Prefix, refusal error) {
	words := strings.Fields(s.Addresses)
	if len(words) > MaxAddresses {
		words, refusal = words[:MaxAddresses], fmt.Errorf("it has more than %d addresses; report prefixes instead", MaxAddresses)
	}
	for _, word := range words {
		p, err := parseAddress(word)
		if err == nil && c.isInternal(p) {
			continue
		}
		if err == nil {
			err = c.refuse(p, vm)
		}
		if err == nil {
			accepted = append(accepted, p)
		} else if refusal == nil {
			refusal = fmt.Errorf("the address %s is ignored: %w", word, err)
		}
	}
	return accepted, refusal
}

func parseAddress(word string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(word); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), nil
	}
	p, err := netip.ParsePrefix(word)
	widest := WidestIPv6
	if p.Addr().Is4() {
		widest = WidestIPv4
	}
	switch {
	case strings.ContainsRune(word, utf8.RuneError): // storing the word has replaced the byte
		return p, errors.New("it has a byte that is not UTF-8; send the report in UTF-8")
	case err != nil:
		return p, errors.New("it is not a valid address or prefix, such as 192.0.2.7 or 2001:db8:7::/64")
	case p != p.Masked():
		return p, fmt.Errorf("it can mean %s or %s; report one of them", p.Addr(), p.Masked())
	case p.Bits() < widest:
		return p, fmt.Errorf("it is wider than /%d", widest)
	}
	return p, nil
}

// isInternal reports whether an address is one that panels list beside the public ones. It identifies nobody, and is no mistake.
func (c *AddressCheck) isInternal(p netip.Prefix) bool {
	if c.view.Private(p) {
		return true
	}
	return (p.Addr().IsPrivate() || p.Addr().IsLinkLocalUnicast()) && !c.ours.ContainsPrefix(p)
}

// refuse returns why a VM must not get an address on billing's word, or nil.
func (c *AddressCheck) refuse(p netip.Prefix, vm *fsm.VM) error {
	if !c.ours.ContainsPrefix(p) {
		if len(c.ours.Ranges()) == 0 {
			return ErrNoOwnNetworks
		}
		return errors.New("it is outside the networks that are ours")
	}
	if _, protected := c.view.ProtectedVMs()[vm.ID]; protected {
		return fmt.Errorf("VM %s is protected, so only a declaration can give it an address", vm.ID)
	}
	if _, protected := c.view.Protecting(p); protected {
		return errors.New("it has the address of a node or a gateway, or another protected one")
	}
	for _, b := range c.view.OpenOnAddresses(p) {
		if b.Holder != nil && !isHolder(b.Holder, vm) { // the address would end that block
			return fmt.Errorf("block %s on it is for another customer; lift that block if the address has moved", b.ID)
		}
	}
	for other := range c.view.VMsWithin(p) {
		sameCustomer := other.ID == vm.ID || vm.Owner != "" && other.Owner == vm.Owner
		if !sameCustomer && hasFromPlatform(other, p) {
			return fmt.Errorf("the platform gives it to VM %s", other.ID)
		}
		if b := c.blockThatNeeds(other, p); b != nil && other.ID != vm.ID { // the address would overrule the declaration
			return fmt.Errorf("block %s stops VM %s only by that address; remove its declaration if the address has moved", b.ID, other.ID)
		}
	}
	for _, held := range shared.AccountsWith(c.view, p.Addr()) {
		if held.Account != vm.Owner {
			return fmt.Errorf("the platform gives it to account %s", held.Account)
		}
	}
	return nil
}

// blockThatNeeds returns a block that billing can't lift, and that has only a VM's declared addresses in a prefix to match, or nil.
func (c *AddressCheck) blockThatNeeds(vm *fsm.VM, p netip.Prefix) *fsm.Block {
	recognized := func(n fsm.NIC) bool { return n.Tap != "" || n.MAC != fsm.MAC{} }
	if slices.ContainsFunc(vm.NICs, recognized) || !slices.ContainsFunc(vm.DeclaredInUse(), p.Overlaps) {
		return nil
	}
	for _, target := range []fsm.Target{{VM: vm.ID}, {Account: vm.Owner}} {
		for b := range c.view.OpenOn(target) {
			if b.Reason != fsm.ReasonUnpaid {
				return b
			}
		}
	}
	return nil
}

func isHolder(h *fsm.Holder, vm *fsm.VM) bool {
	if h.Account != "" {
		return h.Account == vm.Owner
	}
	return h.VM == vm.ID && h.Life == vm.Life
}

// hasFromPlatform reports whether the hypervisor or a platform's API names a VM as the holder of an address in a prefix.
func hasFromPlatform(vm *fsm.VM, p netip.Prefix) bool {
	undeclared := fsm.VM{NICs: vm.NICs, Assignments: vm.Assignments}
	return slices.ContainsFunc(undeclared.WithoutReported().HeldAddresses(), p.Overlaps)
}
