package libvirt

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	golibvirt "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// domain is the result of reading a domain once.
type domain struct {
	vm inventory.VM
	// leaving is true while the guest is paused at the end of a migration away from here. The VM is still here, but must not be reported as
	// newly arrived.
	leaving bool
	// returned is set when the migration of a leaving domain has failed, and cleared when the VM has been reported as arrived.
	returned bool
}

// state is the state of a domain as libvirt reports it, with the other facts that phase needs to translate it.
type state struct {
	state, reason int32
	persistent    bool
	// receiving is true while a migration into this domain is under way.
	receiving bool
}

// ambiguous reports whether the domain may be starting, leaving or arriving: libvirt pauses it for the same reasons in all three cases.
func (s state) ambiguous() bool {
	if golibvirt.DomainState(s.state) != golibvirt.DomainPaused {
		return false
	}
	switch golibvirt.DomainPausedReason(s.reason) {
	case golibvirt.DomainPausedMigration, golibvirt.DomainPausedStartingUp,
		golibvirt.DomainPausedPostcopy, golibvirt.DomainPausedPostcopyFailed:
		return true
	default:
		return false
	}
}

// phase translates the state. A transient domain that is shut off disappears soon, without another event.
func (s state) phase() (p fsm.Phase, leaving bool) {
	current := golibvirt.DomainState(s.state)
	switch {
	case current == golibvirt.DomainCrashed: // the domain is kept, so that its memory can be examined
		return fsm.PhaseStopped, false
	case current == golibvirt.DomainShutoff && s.persistent:
		return fsm.PhaseStopped, false
	case current == golibvirt.DomainShutoff:
		return fsm.PhaseGone, false
	case !s.ambiguous():
		return fsm.PhaseRunning, false
	case s.receiving:
		return fsm.PhaseIncoming, false
	default:
		return fsm.PhaseRunning, golibvirt.DomainPausedReason(s.reason) != golibvirt.DomainPausedStartingUp
	}
}

// read converts the XML of a domain to a VM. NICs that can't be read, for example without a MAC address, are left out, and described in the
// second result. The error means that the whole XML can't be read. pci is the directory of the PCI devices, inventory.PCIDevices except in
// tests.
func read(text string, p fsm.Phase, pci string) (inventory.VM, []string, error) {
	var doc libvirtxml.Domain
	if err := doc.Unmarshal(text); err != nil {
		return inventory.VM{}, nil, fmt.Errorf("domain XML: %w", err)
	}
	vm := inventory.VM{ID: strings.ToLower(doc.UUID), Name: doc.Name, Kind: "kvm", Phase: p, Fingerprint: fingerprintOf(doc.Name, text)}
	var odd []string
	var err error
	if vm.Owner, err = owner(doc.Metadata); err != nil {
		odd = append(odd, fmt.Sprintf("metadata: owner: %v", err))
	}
	if vm.Devices, err = otherDevices(text); err != nil {
		return inventory.VM{}, nil, err
	}
	if doc.Devices == nil {
		return vm, odd, nil
	}
	managedBy := platformOf(text)
	for i, in := range doc.Devices.Interfaces {
		if len(vm.NICs) == fsm.MaxNICs {
			odd = append(odd, fmt.Sprintf("interface %d and those after it: more than %d", i, fsm.MaxNICs))
			vm.Devices = append(vm.Devices, vmdevice.ExcessNICs())
			break
		}
		if in.MAC == nil {
			odd = append(odd, fmt.Sprintf("interface %d: no MAC", i))
			continue
		}
		mac, err := fsm.ParseMAC(in.MAC.Address)
		if err != nil {
			odd = append(odd, fmt.Sprintf("interface %d: %v", i, err))
			continue
		}
		nic := fsm.NIC{MAC: mac, Network: network(in), ManagedBy: managedBy}
		// The tap in the XML of a stopped domain does not exist, and another VM may have its name now, unless that is fixed.
		if in.Target != nil && (vm.Here() || fsm.FixedTap(in.Target.Dev)) {
			nic.Tap = in.Target.Dev
			if err := inventory.CheckTap(nic.Tap); err != nil {
				odd = append(odd, fmt.Sprintf("interface %d: %v", i, err))
				nic.Tap = ""
			}
		}
		for _, s := range stated(in) {
			a, err := inventory.Address(s)
			if err != nil {
				odd = append(odd, fmt.Sprintf("interface %d: %v", i, err))
				continue
			}
			if usable(a) && !slices.Contains(nic.Addresses, a) {
				nic.Addresses = append(nic.Addresses, a)
			}
		}
		vm.NICs = append(vm.NICs, nic)
	}
	if p == fsm.PhaseRunning { // otherwise the devices belong to another node, or to no guest
		nics, problems := passed(doc.Devices.Hostdevs, pci)
		vm.NICs, odd = append(vm.NICs, nics[:min(len(nics), fsm.MaxNICs-len(vm.NICs))]...), append(odd, problems...)
	}
	return vm, odd, nil
}

// passed returns the NICs among the PCI devices that the guest was given. The node does not know their MAC addresses.
func passed(devices []libvirtxml.DomainHostdev, pci string) (nics []fsm.NIC, odd []string) {
	for i, dev := range devices {
		if dev.SubsysPCI == nil {
			continue
		}
		var at [4]uint
		if s := dev.SubsysPCI.Source; s != nil && s.Address != nil {
			for j, part := range []*uint{s.Address.Domain, s.Address.Bus, s.Address.Slot, s.Address.Function} {
				if part != nil {
					at[j] = *part
				}
			}
		}
		isNIC, err := inventory.IsNIC(pci, fmt.Sprintf("%04x:%02x:%02x.%x", at[0], at[1], at[2], at[3]))
		if err != nil {
			odd = append(odd, fmt.Sprintf("hostdev %d: %v", i, err))
		}
		if isNIC {
			nics = append(nics, fsm.NIC{Network: fsm.NetworkHostdev})
		}
	}
	return nics, odd
}

// network returns the kind of network of an interface without a device on the host, because the kernel can't report such an interface. For
// other interfaces it returns "".
func network(in libvirtxml.DomainInterface) string {
	switch s := in.Source; {
	case s == nil:
		return ""
	case s.Hostdev != nil:
		return fsm.NetworkHostdev
	case s.VHostUser != nil:
		return fsm.NetworkVhostUser
	case s.VDPA != nil:
		return fsm.NetworkVDPA
	case s.User != nil:
		return fsm.NetworkUser
	case s.Server != nil, s.Client != nil, s.MCast != nil, s.UDP != nil:
		return fsm.NetworkUnknown // QEMU itself passes on frames through sockets
	default:
		return ""
	}
}

// Starting reads the XML of a guest that has got its taps on this node.
func Starting(text string) (inventory.VM, error) {
	vm, _, err := read(text, fsm.PhaseIncoming, inventory.PCIDevices)
	if err == nil && vm.ID == "" {
		err = errors.New("domain XML: there is no UUID in it")
	}
	return vm, err
}

// Announced reads the XML of a guest that is about to arrive. It leaves out interface names that the hypervisor of the source chose: this
// node will choose others, and the names may belong to other guests here.
func Announced(text string) (inventory.VM, error) {
	vm, err := Starting(text)
	for i := range vm.NICs {
		for _, made := range []string{"vnet", "vif", "macvtap", "macvlan"} {
			if strings.HasPrefix(vm.NICs[i].Tap, made) {
				vm.NICs[i].Tap = ""
			}
		}
	}
	return vm, err
}

// stated returns the addresses that an administrator gave to the interface, as its IP or as parameters of libvirt's filters against
// spoofing.
func stated(in libvirtxml.DomainInterface) []string {
	var out []string
	for _, ip := range in.IP {
		out = append(out, ip.Address)
	}
	if in.FilterRef != nil {
		for _, p := range in.FilterRef.Parameters {
			if p.Name == "IP" || p.Name == "IPV6" {
				out = append(out, p.Value)
			}
		}
	}
	return out
}

// usable reports whether an address can belong to one guest.
func usable(a netip.Addr) bool {
	return a.IsValid() && !a.IsUnspecified() && !a.IsMulticast() && !a.IsLoopback()
}

// uuid is the text form of a domain's UUID, equal to the one in its XML.
func uuid(u golibvirt.UUID) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[0:4], u[4:6], u[6:8], u[8:10], u[10:16])
}
