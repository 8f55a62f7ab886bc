// Package inventory says which VMs run on this node, with their interfaces and where they are in a migration. A driver watches one
// hypervisor, and the agent tells the fleet what the driver reports.
//
// A driver does not rely on what the hypervisor's events say. An event only makes it read the present state of the hypervisor again. So
// lost, repeated or reordered events can delay a report, but never make it wrong.
package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode"
	"unicode/utf8"

	"github.com/palisade/palisade/fsm"
)

// VM is one VM as the hypervisor of this node knows it.
type VM struct {
	ID   string // the hypervisor's UUID or the operator's id
	Name string
	Kind string // "kvm", "openvz", "netns"
	// Owner is the account that owns the VM, "" if the hypervisor does not know it. Only the hoster can write it, never the VM's customer.
	Owner string
	// OwnerDoubt says whether Owner may be an old value that came back with a snapshot or a backup.
	OwnerDoubt OwnerDoubt
	// Label and OwnerLabel are the names of the VM and of its project on a platform. Customers choose them.
	Label, OwnerLabel string
	// Fingerprint is fsm.VM.Fingerprint.
	Fingerprint string
	// Phase is running, incoming or stopped. A VM that is gone is not in the Report. A VM whose guest is paused counts as running, even in
	// the last moments of a migration away from here.
	Phase fsm.Phase
	// NICs are in the hypervisor's order. Tap is empty until the interface exists. A stopped VM only has its Tap if the hypervisor makes the
	// interface's name from the VM's id, because then no other VM can have that name.
	NICs []fsm.NIC
	// Devices are the other devices that can carry traffic. A driver leaves out only those that it knows to be harmless.
	Devices []fsm.Device
	// Hints are addresses that the hypervisor has from a field which the VM's customer may write. They are not in NICs: a block of the VM
	// must not cut off the VM that really has the address. The agent decides which of them count.
	Hints []Hint
	// Assignments are the VM's addresses besides those in NICs. Their Source is ignored. An address that the guest or its customer can
	// choose must have fsm.UseAllowed.
	Assignments []fsm.Assignment
	// AddressError says why a source of addresses could not be read. The VM then keeps the addresses that the registry has.
	AddressError string
	// ClonesInherit is true if a clone gets the addresses in NICs, and the taps are known early enough to block the VM without them.
	ClonesInherit bool
	// Leaving is true for a running VM whose definition the hypervisor has handed over to another node. Its process here may take minutes
	// to end.
	Leaving bool
	// Restoring is true for a stopped VM whose definition is only a stub, while a backup is restored under its id. The other fields then say
	// nothing, so the registry keeps what it has.
	Restoring bool
}

// OwnerDoubt is set by drivers that read the owner from a field which snapshots and backups include. The zero value means no doubt.
type OwnerDoubt uint8

// The reasons to doubt an owner.
const (
	// OwnerUnobserved means that the VM already had this owner when the driver first saw it, so the driver may have missed a rollback.
	OwnerUnobserved OwnerDoubt = iota + 1
	// OwnerRestored means that a snapshot had this owner earlier, or that the owner changed during a rollback or restore.
	OwnerRestored
)

// Hint is an address that a customer may have invented.
type Hint struct {
	NIC     int // index in VM.NICs
	Address netip.Addr
}

// Here reports whether the VM runs on this node or is migrating to it.
func (v VM) Here() bool { return v.Phase == fsm.PhaseRunning || v.Phase == fsm.PhaseIncoming }

// Report is everything on this node. Neither the driver nor the receiver may change it.
type Report struct {
	// VMs has all VMs on this node, each once, sorted by ID. While a driver can't read its hypervisor it reports nothing at all, so that no
	// VM seems to disappear.
	VMs []VM
	// Arrived has the sorted ids of the VMs that have just arrived: those whose phase has become running or incoming since the last report,
	// and all that are Here when the driver has just started or found its hypervisor again. A VM that is about to leave is not among them. If
	// its migration fails and it still runs here, it counts as arrived again.
	Arrived []string
	// Found is true if the driver has just found its hypervisor again and has listed everything anew. A migration to here that began
	// earlier and is not in this report is no longer under way.
	Found bool
	// Deleted has the sorted ids of VMs that the platform has certainly destroyed since the last report, as opposed to VMs that are only
	// missing here. An id can be in VMs too, if another VM has got it meanwhile. Drivers that can't tell the difference leave it empty.
	Deleted []string
}

// Driver watches one hypervisor.
//
// The agent compares each VM in a report with the fleet's view of the VM, which has an epoch. To claim the VM for this node, the agent
// reports it with the view's epoch + 1. All its other reports have the view's epoch.
//
//   - The VM is in Arrived, and the view does not have it here in this phase: claim it. The claim stands until the view shows it, or a
//     later report says that the VM is not Here.
//   - The VM is Here but not in Arrived, and the view has it running nowhere (unknown, declared, stopped): claim it.
//   - The VM is Here but not in Arrived, and the view has it on another node: do nothing, because that node's claim is newer. While a VM
//     moves, source and destination both say Here for a moment, and only the node where the VM has just arrived may claim it.
//   - The view has the VM here (as node or destination), and phase, name or NICs differ: report the present ones.
//   - The view has the VM here, and it is not in VMs: report it as gone.
//
// The last report and the current view are enough to decide, at any time and any number of times.
type Driver interface {
	// Run watches until ctx ends, and returns nil after the last of its goroutines has ended. An error means that this driver can't work at
	// all, for example because an option is wrong. If the hypervisor can't be reached, the driver tries again for ever. The first report
	// comes after the first complete listing.
	//
	// Drivers embed Health, because the agent has no other way to find out that a hypervisor can't be read.
	//
	// report is called by one goroutine at a time and only when something changed. While it blocks, the driver gathers further changes for the
	// next report.
	Run(ctx context.Context, report func(Report)) error
}

// Sort brings VMs to the order of a Report.
func Sort(vms []VM) {
	slices.SortFunc(vms, func(a, b VM) int { return cmp.Compare(a.ID, b.ID) })
}

// Arrivals returns the ids of those VMs of next that are Here in a phase that they did not have in prev. Both are sorted.
func Arrivals(prev, next []VM) []string {
	var ids []string
	for _, v := range next {
		if !v.Here() {
			continue
		}
		i, known := slices.BinarySearchFunc(prev, v.ID, func(p VM, id string) int { return cmp.Compare(p.ID, id) })
		if !known || prev[i].Phase != v.Phase {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// Equal reports whether two sorted lists have the same VMs with the same properties.
func Equal(a, b []VM) bool {
	return slices.EqualFunc(a, b, func(a, b VM) bool {
		return a.ID == b.ID && a.Name == b.Name && a.Kind == b.Kind && a.Owner == b.Owner && a.Phase == b.Phase &&
			a.Fingerprint == b.Fingerprint && a.Label == b.Label && a.OwnerLabel == b.OwnerLabel && a.OwnerDoubt == b.OwnerDoubt &&
			slices.Equal(a.Assignments, b.Assignments) && a.AddressError == b.AddressError && a.ClonesInherit == b.ClonesInherit &&
			fsm.SameNICs(a.NICs, b.NICs) && slices.Equal(a.Hints, b.Hints) && a.Leaving == b.Leaving && slices.Equal(a.Devices, b.Devices) &&
			a.Restoring == b.Restoring
	})
}

// Address reads one address of a guest. It unmaps IPv4-mapped IPv6 and refuses zones.
func Address(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Addr{}, err
	}
	if a.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("address %s has a zone", s)
	}
	return a.Unmap(), nil
}

// ReadFile returns a regular file of at most limit bytes.
func ReadFile(path string, limit int64) ([]byte, error) {
	// Without O_NONBLOCK a FIFO of this name would stop the driver.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(err, fmt.Errorf("%s is not a regular file", path))
	}
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return data, err
}

// CheckOwner refuses what can't be the id of an account; empty is fine.
func CheckOwner(s string) error {
	hidden := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(s) > fsm.MaxNameBytes || strings.TrimSpace(s) != s || strings.ContainsFunc(s, hidden) || !utf8.ValidString(s) {
		return fmt.Errorf("want at most %d bytes of printable text, without spaces around it", fsm.MaxNameBytes)
	}
	return nil
}

// CheckTap refuses what the kernel would not take as the name of an interface; empty is fine.
func CheckTap(s string) error {
	if len(s) > 15 || strings.ContainsFunc(s, func(r rune) bool { return r == '/' || r <= ' ' || r > '~' }) {
		return fmt.Errorf("%q is not the name of a network interface", s)
	}
	return nil
}
