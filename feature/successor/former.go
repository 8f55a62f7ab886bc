package successor

import (
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// ofFleet is the id of the only object of kindFollow.
const ofFleet = "fleet"

// States of a VM that is gone.
const (
	stateAlone    = "alone"          // no VM has replaced it
	stateAsked    = shared.Asked     // one has, and somebody has to accept or decline
	stateFollows  = shared.Following // the leader transfers blocks, owner and settings
	stateFollowed = shared.Followed
	stateDeclined = shared.Declined
)

// What two VMs can have in common.
const (
	byName    = "name"
	byMAC     = "mac"
	byAddress = "address"
)

// former is a VM that is gone, with the addresses that its interfaces had. The fleet's state keeps only its name, owner and declared
// addresses.
type former struct {
	MACs      []string       `json:"macs,omitempty"`
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	Gone      time.Time      `json:"gone"`
	State     string         `json:"state"`
	VM        string         `json:"vm,omitempty"`      // id of the VM that has replaced it
	Same      []string       `json:"same,omitempty"`    // what both have in common
	Since     time.Time      `json:"since,omitzero"`    // when that was found
	Blocks    []string       `json:"blocks,omitempty"`  // ids of the blocks that were transferred
	By        string         `json:"by,omitempty"`      // who decided, "" if the setting did
	Why       string         `json:"why,omitempty"`     // why a block can't be transferred
	Service   string         `json:"service,omitempty"` // the service that has passed to the new VM
	Older     string         `json:"older,omitempty"`   // id of a VM that got that service, but was not new then
}

// maxFormerAddresses limits the size of an object.
const maxFormerAddresses = 64

// newFormer returns a VM that is gone. previous is the VM as it was before, or nil if that is not known.
func newFormer(previous, vm *fsm.VM) former {
	f := former{Gone: vm.GoneAt, State: stateAlone}
	if previous == nil {
		for _, mac := range vm.MACs() {
			f.MACs = append(f.MACs, mac.String())
		}
		return f
	}
	f.MACs, f.Addresses = nics(previous)
	f.Addresses = f.Addresses[:min(len(f.Addresses), maxFormerAddresses)]
	return f
}

// nics returns the MAC addresses of a VM, and the IP addresses of its interfaces. Hinted addresses do not count, because a customer
// could use them to make his VM look like another one. While a VM is stopped, they look like addresses of an interface without a MAC
// address. So such an interface only counts if the VM has no MAC address at all, like a container.
func nics(vm *fsm.VM) (macs []string, addresses []netip.Prefix) {
	for _, n := range vm.NICs {
		if n.MAC != (fsm.MAC{}) {
			macs = append(macs, n.MAC.String())
		}
	}
	for _, n := range vm.NICs {
		if n.Hinted() || n.MAC == (fsm.MAC{}) && len(macs) > 0 {
			continue
		}
		for _, a := range n.Addresses {
			addresses = append(addresses, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return macs, addresses
}

// trait is a name, MAC address or IP address, by which two VMs are compared.
type trait struct{ kind, value string }

func traits(name string, macs []string, addresses ...[]netip.Prefix) (all []trait) {
	if name != "" {
		all = append(all, trait{byName, name})
	}
	for _, m := range macs {
		all = append(all, trait{byMAC, m})
	}
	for _, p := range slices.Concat(addresses...) {
		all = append(all, trait{byAddress, p.String()})
	}
	return all
}

// traitsOf returns the traits of a VM that exists.
func traitsOf(vm *fsm.VM) []trait {
	macs, addresses := nics(vm)
	return traits(vm.Name, macs, addresses, vm.Declared)
}

// Follow is the body of PUT /v1/successors, and the setting in the state.
type Follow struct {
	Follow []string `json:"follow" nullable:"false" maxItems:"3" enum:"name,mac,address" doc:"What a new VM must have in common with the old one, so that blocks, owner and settings are transferred without asking. Empty: always ask"`
}

func followOf(view *fsm.View) []string {
	set, _ := kindFollow.Get(view, ofFleet)
	return append([]string{}, set.Follow...)
}
