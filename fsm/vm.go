package fsm

import (
	"net/netip"
	"slices"
	"time"
)

// VM is a virtual machine (KVM domain or OpenVZ container). Name, owner and addresses are declared through the API or taken from the node;
// location and NICs are observed by nodes.
type VM struct {
	ID    string `pb:"1" audit:"id"`           // the hypervisor's UUID or the operator's id; see Life
	Name  string `pb:"2" audit:"name"`         // need not be unique
	Kind  string `pb:"3,intern" audit:"kind"`  // "kvm", "openvz", "netns"; empty while only declared
	Owner string `pb:"4,intern" audit:"owner"` // account, "" if undeclared
	// Fingerprint is a hash of something that the hypervisor keeps when the VM's id changes, and replaces in a clone. It may be empty.
	Fingerprint string `pb:"30,since=9" audit:"fingerprint"`
	// Label and OwnerLabel are the names of the VM and of its project on a platform. Customers choose them, so they never select a target.
	Label      string `pb:"41,since=10" audit:"label"`
	OwnerLabel string `pb:"42,intern,since=10" audit:"owner_label"`

	// Declared lists the addresses and prefixes that the API declared as routed to the VM.
	Declared []netip.Prefix `pb:"5" audit:"declared"`
	// Assignments are the addresses that platforms have given to the VM. A VM that is gone has none.
	Assignments []Assignment `pb:"43,since=10" audit:"assignments"`
	Overruled   []Overruled  `pb:"44,since=10" audit:"overruled"`
	// DoNotBlockUntil refuses blocks of ReasonUnpaid that would start before it; zero refuses none.
	DoNotBlockUntil time.Time `pb:"12" audit:"do_not_block_until"`
	// AntiSpoofing says whether the VM may only use its registered addresses. With SourceInherit, the settings decide.
	SourceGuard AntiSpoofing `pb:"21" audit:"source_guard"`
	NICs        []NIC        `pb:"6" audit:"nics"` // observed
	// Devices are the observed devices besides NICs that can carry traffic.
	Devices []Device `pb:"40,since=9" audit:"devices"`

	Node        string  `pb:"7,intern" audit:"node"`        // id of the node it runs or last ran on, "" if never seen
	Destination string  `pb:"8,intern" audit:"destination"` // id of the node it is migrating to, only while State is VMMigrating
	State       VMState `pb:"9,required" audit:"state"`
	// Migration is the last migration of the VM, nil if there was none.
	Migration *Migration `pb:"20" audit:"migration"`
	GoneAt    time.Time  `pb:"22" audit:"gone_at"` // when its State became VMGone, else zero

	// Life tells apart the VMs that different customers have had under one id. It is the log index at which this one was registered, or 0
	// if that was before format 12. A reinstallation for the same customer keeps it.
	Life        uint64       `pb:"60,since=12" audit:"life"`
	IDReusedAt  time.Time    `pb:"68,since=12" audit:"id_reused_at"` // when it got the id of another customer's VM, else zero
	Predecessor *Predecessor `pb:"61,since=12" audit:"predecessor"`  // nil unless a question about a reused id is open
	Sale        *Sale        `pb:"62,since=12" audit:"sale"`         // nil if the VM was never sold
	LastOwner   string       `pb:"63,intern,since=12"`               // of a VM whose owner was removed
	LastMACs    []MAC        `pb:"64,full,since=12"`                 // of a VM that is gone
	ArchivedAt  time.Time    `pb:"65,since=12" audit:"archived_at"`
	// OriginalID and Settings are set in an archived VM whose id has gone to another customer. Settings are the objects that it had.
	OriginalID string   `pb:"66,since=12" audit:"original_id"`
	Settings   []Object `pb:"67,since=12"`

	// AppearedAt is when a hypervisor first listed this installation, and SoldAt when staff or the platform last sold the VM. Both are zero
	// if that was before format 16.
	AppearedAt time.Time `pb:"70,since=16"`
	SoldAt     time.Time `pb:"71,since=16"`
	// ServiceMove is set when the VM goes to another account together with its service, until staff confirm that or the VM is sold.
	ServiceMove *Sale `pb:"72,since=16" audit:"service_move"`
	// FormerOwners are the accounts that the VM has left without a person's confirmation, oldest first. The owner is never among them.
	FormerOwners []FormerOwner `pb:"73,since=19" audit:"former_owners"`
	// HandedOver is the log index at which the VM last went to another customer without such a confirmation, or got the confirmation.
	HandedOver uint64 `pb:"74,since=19"`
	// SoldByPlatform says that no person has made the sale at SoldAt, which therefore ends no abuse case.
	SoldByPlatform bool `pb:"75,since=19"`

	// Epoch grows by one with every claim of the VM by a node. An observation with a lower epoch is stale and is ignored.
	Epoch    uint64 `pb:"10" audit:"epoch"`
	Revision uint64 `pb:"11" audit:"revision"` // log index of the last change
}

// VMState is the last known state of a VM. The zero value is not a state.
type VMState string

// The states of a VM.
const (
	VMDeclared  VMState = "declared"  // known from the API only, seen on no node yet
	VMRunning   VMState = "running"   // runs on VM.Node
	VMMigrating VMState = "migrating" // runs on VM.Node, migrating to VM.Destination
	VMStopped   VMState = "stopped"   // last ran on VM.Node
	// VMLost means that the VM was last seen on VM.Node, which was retired. Its state is unknown until another node reports that it runs
	// the VM. Blocks on the VM stay.
	VMLost VMState = "lost"
	// VMGone means that the VM was on VM.Node, whose hypervisor no longer has it. The VM has no addresses, because another one may use them
	// now. It need not be deleted: a shelved VM looks the same.
	VMGone VMState = "gone"
)

// Account is a customer, who owns VMs. It only exists as an object while something is set for it, so a VM's Owner need not have one.
type Account struct {
	ID string `pb:"1,intern" audit:"id"`
	// DoNotBlockUntil refuses blocks of ReasonUnpaid that would start before it; zero refuses none.
	DoNotBlockUntil time.Time `pb:"2" audit:"do_not_block_until"`
	Note            string    `pb:"3" audit:"note"`
	Actor           string    `pb:"4,intern" audit:"actor"`
	Revision        uint64    `pb:"5" audit:"revision"`
}

// DeclaredInUse returns the declared prefixes of the VM, or none once it is gone, because another VM may use them by then. If it comes
// back, it has them again. Overruled addresses are left out. The result is shared.
func (v *VM) DeclaredInUse() []netip.Prefix {
	if v.State == VMGone {
		return nil
	}
	if len(v.Overruled) == 0 {
		return v.Declared
	}
	var inUse []netip.Prefix
	for _, p := range v.Declared {
		inUse = appendNotOverruled(inUse, p, v.Overruled)
	}
	return inUse
}

// AllAddresses returns the declared and assigned prefixes of the VM and the addresses of its NICs, as prefixes, sorted by family, address
// and length, each once. A VM that is gone has none. The caller owns the result.
func (v *VM) AllAddresses() []netip.Prefix { return v.withAssigned(v.addresses(true)) }

// OwnAddresses is AllAddresses without assignments and hints (see Assignment and NIC.Hinted). View.Exclusive says which of them a block of
// the VM drops on every node.
func (v *VM) OwnAddresses() []netip.Prefix { return v.addresses(false) }

func (v *VM) addresses(hints bool) []netip.Prefix {
	all := slices.Clone(v.DeclaredInUse())
	for i := range v.NICs {
		if v.NICs[i].Hinted() && !hints {
			continue
		}
		for _, a := range v.NICs[i].Addresses {
			all = append(all, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	slices.SortFunc(all, comparePrefix)
	return slices.Compact(all)
}

// AntiSpoofing is the anti-spoofing setting of a VM: whether it may send only from its registered addresses and hardware addresses, or from
// any.
type AntiSpoofing string

// The values of AntiSpoofing.
const (
	SourceInherit AntiSpoofing = "" // as Settings say
	SourceOn      AntiSpoofing = "on"
	SourceOff     AntiSpoofing = "off"
	SourceReport  AntiSpoofing = "report" // nodes record what SourceOn would drop, and let it pass
	// SourceReset in a DeclareVM restores SourceInherit. No VM has this value.
	SourceReset AntiSpoofing = "inherit"
)

func antiSpoofingModes() []AntiSpoofing {
	return []AntiSpoofing{SourceInherit, SourceOn, SourceOff, SourceReset, SourceReport}
}

func checkAntiSpoofing(s AntiSpoofing) *Error {
	if slices.Contains(antiSpoofingModes(), s) {
		return nil
	}
	return &Error{CodeInvalid, "source_guard", quote(string(s)) + ` is none of "on", "off", "report" and "inherit"`}
}

// SourceGuarded reports whether a VM may only use its registered addresses.
func (v *View) SourceGuarded(vm *VM) bool { return v.SourceMode(vm) == SourceOn }

// SourceMode returns the anti-spoofing mode that applies to a VM: SourceOn, SourceReport or SourceOff. The settings do not apply to VMs
// that an operator protects from blocks: such a VM may be a router, so only its own setting counts.
func (v *View) SourceMode(vm *VM) AntiSpoofing {
	if vm.SourceGuard != SourceInherit {
		return vm.SourceGuard
	}
	if _, protected := v.ProtectedVMs()[vm.ID]; protected {
		return SourceOff
	}
	return v.Settings().SourceMode()
}

// isLinkLocal reports whether a prefix is one of IPv6 link-local addresses.
func isLinkLocal(p netip.Prefix) bool {
	return p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() && p.Bits() >= 10
}
