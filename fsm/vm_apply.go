package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op DeclareVM) apply(a *applier) Result {
	if refused := first(
		checkID("id", op.ID),
		checkText("name", op.Name, MaxNameBytes),
		checkText("owner", op.Owner, MaxNameBytes),
		checkCount("addresses", len(op.Addresses), MaxVMAddresses),
		checkAntiSpoofing(op.SourceGuard),
	); refused != nil {
		return Result{Err: refused}
	}
	for _, p := range op.Addresses {
		if refused := CheckPrefix("addresses", p); refused != nil {
			return Result{Err: refused}
		}
		if isLinkLocal(p) {
			continue // it can't be blocked, but anti-spoofing needs to know that the VM may use it
		}
		if refused := a.protectedSet().unassignable.refuse("addresses", p); refused != nil {
			return Result{Err: refused}
		}
	}
	old, known := table.Get(&a.vms, []byte(op.ID))
	vm := new(*cmp.Or(old, a.newVM(op.ID)))
	if refused := checkRevision(op.IfRevision, vm.Revision); refused != nil {
		return Result{Err: refused}
	}
	if op.OwnerOnly || op.KeepOwner || op.KeepAddresses || op.KeepDoNotBlock {
		if !known {
			return Result{Err: &Error{CodeNotFound, "id", noSuchVM + quote(op.ID)}}
		}
		op = op.withKeptFields(old)
	}
	if op.Name != "" {
		vm.Name = op.Name
	}
	vm.Owner = op.Owner
	vm.DoNotBlockUntil = utc(op.DoNotBlockUntil)
	vm.Declared = sortedSet(op.Addresses, comparePrefix)
	switch op.SourceGuard {
	case SourceInherit: // keeps what is set
	case SourceReset:
		vm.SourceGuard = SourceInherit
	default:
		vm.SourceGuard = op.SourceGuard
	}
	if op.SameCustomer {
		vm.ServiceMove = nil
	}
	settles := (op.SameCustomer || op.NewCustomer) && len(vm.FormerOwners) > 0
	if known && equalVMs(old, vm) && op.Owner == old.ConfirmedOwner() && !settles {
		return Result{VM: old}
	}
	if refused := first(a.checkProtectedAddresses(old, vm), a.checkDeclared(old, vm)); refused != nil {
		return Result{Err: refused}
	}
	store := a.changeVM
	switch {
	case !known:
	case op.SameCustomer && op.Owner != "":
		store = a.correctOwner
	case vm.Predecessor == nil && op.SameService && isSale(old, vm):
		vm.ServiceMove = &Sale{Seller: cmp.Or(old.Owner, old.LastOwner), Index: a.index, LastBlock: a.lastBlock, ByBilling: true}
		store = a.correctOwner
	case vm.Predecessor == nil:
		a.noteSale(old, vm, &op)
	case a.compareOwners(old, vm, op.Owner):
		old = nil
	case equalVMs(old, vm) && !settles:
		return Result{VM: old}
	}
	var ended, adopted []*Block
	if old != nil {
		ended, adopted = op.settleOwners(a, old, vm)
	}
	store(old, vm, EventVMDeclared)
	a.endFilters(ended)
	a.adoptBlocks(adopted, vm.Owner)
	a.postpone(vm.Owner, func(yield func(*VM) bool) { yield(vm) })
	return Result{VM: vm}
}

// withKeptFields returns the op with the VM's values in the fields that must not change.
func (op DeclareVM) withKeptFields(vm *VM) DeclareVM {
	if op.OwnerOnly {
		op.Name, op.SourceGuard = "", SourceInherit
	}
	if op.KeepOwner {
		op.Owner = vm.ConfirmedOwner()
	}
	if op.OwnerOnly || op.KeepAddresses {
		op.Addresses = vm.Declared
	}
	if op.OwnerOnly || op.KeepDoNotBlock {
		op.DoNotBlockUntil = vm.DoNotBlockUntil
	}
	return op
}

// checkProtectedAddresses refuses a blocked address for a protected VM, because the protection would end the block.
func (a *applier) checkProtectedAddresses(old, vm *VM) *Error {
	if _, protected := table.Get(&a.guards, protectedVMKey(vm.ID)); !protected {
		return nil
	}
	for _, p := range vm.Declared {
		if old != nil && slices.Contains(old.Declared, p) {
			continue
		}
		if b := a.openWithin(p); b != nil {
			return &Error{CodeGuardConflict, "addresses",
				fmt.Sprintf("block %s on %s is inside %s, and VM %s is protected; lift it first", b.ID, b.Target, p, vm.ID)}
		}
	}
	return nil
}

func (op ObserveVM) apply(a *applier) Result {
	if refused := checkObservation(op); refused != nil {
		return Result{Err: refused}
	}
	if n, ok := table.Get(&a.nodes, []byte(op.Node)); ok && !n.Member() {
		return Result{Err: &Error{CodeNodeRetired, "node", "node " + op.Node + " was retired"}}
	}
	stored, known := table.Get(&a.vms, []byte(op.ID))
	if !known && (op.Phase == PhaseGone || op.Phase == PhaseRemoved) {
		return Result{Err: &Error{CodeNotFound, "id", noSuchVM + op.ID}}
	}
	old := cmp.Or(stored, a.newVM(op.ID))
	if op.Migration == MigrationSettled {
		return a.settleMigration(old, op)
	}
	if refused := first(checkFresh(old, op), checkReuse(old, op.Reuse)); refused != nil {
		return Result{Err: refused}
	}
	vm := *old
	if len(op.GivenAway) > 0 {
		kept := slices.DeleteFunc(slices.Clone(old.Declared), func(p netip.Prefix) bool { return slices.Contains(op.GivenAway, p) })
		vm.Declared = sortedSet(kept, comparePrefix)
	}
	if op.Reuse != nil && a.reuse(old, &vm, op.Reuse) {
		stored = nil
	}
	if !a.before(noAppearedAt) && (op.Reuse != nil || old.State == VMDeclared) {
		vm.AppearedAt = a.Time()
	}
	vm.Name = cmp.Or(cleanName(op.Name), vm.Name)
	vm.Kind = cmp.Or(op.Kind, vm.Kind)
	vm.Fingerprint = cmp.Or(op.Fingerprint, vm.Fingerprint)
	vm.Label, vm.OwnerLabel = cmp.Or(cleanName(op.Label), vm.Label), cmp.Or(cleanName(op.OwnerLabel), vm.OwnerLabel)
	vm.Epoch = op.Epoch
	a.place(&vm, op, op.Epoch > old.Epoch)
	if n, ok := table.Get(&a.nodes, []byte(vm.Node)); ok && !n.Member() && vm.State != VMMigrating {
		vm.State = VMLost // its migration from a retired node has failed
	}
	a.notePresence(old, &vm)
	vm.Migration = migrate(old, &vm, op, a.Time())
	if op.Reuse != nil && vm.State != VMMigrating {
		vm.Migration = nil // it was created here, wherever the earlier VM ran
	}
	if stored != nil && equalVMs(old, &vm) {
		return Result{VM: old}
	}
	a.leaveOwner(old, &vm)
	event := EventVMObserved
	switch {
	case vm.State == VMMigrating && vm.Destination != old.Destination:
		event = EventVMMigrating
	case stored != nil && old.Node != "" && vm.Node != old.Node:
		event = EventVMMoved
	case !sameMigration(vm.Migration, old.Migration):
		event = EventVMMigration
	}
	return Result{VM: a.changeVM(stored, &vm, event)}
}

func (a *applier) changeVM(old, vm *VM, event EventType) *VM {
	vm.Revision = a.index
	a.setVM(old, vm)
	a.emit(Event{Type: event, VM: vm})
	a.followVM(old, vm, old != nil && isSale(old, vm))
	return vm
}

func checkObservation(op ObserveVM) *Error {
	if refused := first(
		checkID("id", op.ID),
		checkWord("kind", op.Kind),
		checkText("fingerprint", op.Fingerprint, MaxNameBytes),
		checkID("node", op.Node),
		checkCount("nics", len(op.NICs), MaxNICs),
	); refused != nil {
		return refused
	}
	if op.Phase == "" {
		return &Error{CodeInvalid, "phase", "is missing"}
	}
	if op.Epoch == 0 {
		return &Error{CodeInvalid, "epoch", "is missing; the first claim of a VM has epoch 1"}
	}
	switch op.Migration {
	case "":
	case MigrationArmed:
		if op.Phase != PhaseIncoming {
			return &Error{CodeInvalid, "migration", "can be armed only for an incoming VM"}
		}
	case MigrationSettled:
		if !ending(op.Phase) {
			return &Error{CodeInvalid, "migration", "can be settled only for a VM that is gone"}
		}
	default:
		return &Error{CodeInvalid, "migration", "is not a phase that a node reports: " + quote(string(op.Migration))}
	}
	for i := range op.NICs {
		if refused := checkTap(fmt.Sprintf("nics[%d].tap", i), op.NICs[i].Tap); refused != nil {
			return refused
		}
		if refused := checkWord("nics.managed_by", op.NICs[i].ManagedBy); refused != nil {
			return refused
		}
	}
	return nil
}

// checkFresh refuses observations that are older than what is known. It also refuses a report that the VM has stopped from a node that
// neither has nor expects it: a definition left behind on an old node must not stop a VM that runs elsewhere.
func checkFresh(vm *VM, op ObserveVM) *Error {
	party := op.Node == vm.Node || op.Node == vm.Destination
	stale := func(why string) *Error {
		return &Error{CodeStale, "epoch", fmt.Sprintf("%s; epoch %d was reported by node %s, VM %s is at epoch %d (node %s)",
			why, op.Epoch, op.Node, vm.ID, vm.Epoch, quote(vm.Node))}
	}
	switch {
	case op.Epoch < vm.Epoch, op.Epoch == vm.Epoch && !party:
		return stale("the observation is older than what is known")
	case ending(op.Phase) && !party && (vm.State == VMRunning || vm.State == VMMigrating || vm.State == VMLost):
		return stale("the VM is on another node")
	}
	return nil
}

func ending(p Phase) bool { return p == PhaseStopped || p == PhaseGone || p == PhaseRemoved }

// place applies an observation to the node, the state and the interfaces of a VM. claim is set if the observation has a new epoch, by which
// a node claims the VM. During a migration, reports of the source change neither the node nor the state, unless they are claims: then the
// source knows that the migration has failed.
func (a *applier) place(vm *VM, op ObserveVM, claim bool) {
	nics := cleanNICs(op.NICs)
	flying := vm.State == VMMigrating
	arriving := flying && op.Node == vm.Destination && op.Node != vm.Node
	leaving := flying && op.Node == vm.Node && !claim
	switch op.Phase {
	case PhaseRunning:
		vm.NICs, vm.Devices = nics, ObservedDevices(op.Devices)
		if !leaving {
			vm.Node, vm.Destination, vm.State = op.Node, "", VMRunning
		}
	case PhaseIncoming:
		// The interfaces on the source stay. The taps at the destination are not recorded until the VM runs there.
		vm.NICs = joinNICs(vm.NICs, a.withoutTaps(nics))
		if op.Node != vm.Node {
			vm.Destination, vm.State = op.Node, VMMigrating
		}
	case PhaseStopped, PhaseGone, PhaseRemoved:
		switch {
		case leaving: // the VM is migrating, and the destination reports how that ends
		case arriving && !landing(vm, op.Phase):
			vm.Destination, vm.State = "", grounded(vm)
		case op.Phase != PhaseStopped && op.Node != vm.Node: // the VM was not known to be on that node
		case op.Phase == PhaseRemoved:
			vm.NICs, vm.Node, vm.Destination, vm.State = nil, op.Node, "", VMGone
			vm.Devices, vm.Assignments = nil, nil
		default:
			if len(nics) > 0 {
				vm.NICs = nics
			}
			vm.NICs, vm.Devices = a.withoutTaps(vm.NICs), ObservedDevices(op.Devices)
			vm.Node, vm.Destination, vm.State = op.Node, "", VMStopped
		}
	}
}

// grounded returns the state of a VM after its migration has failed.
func grounded(vm *VM) VMState {
	switch {
	case vm.Node == "":
		return VMDeclared
	case vm.Migration != nil && vm.Migration.Cold:
		return VMStopped
	}
	return VMRunning
}

// cleanNICs returns interfaces in the form in which they are stored: sorted, with sorted addresses without repeats. What a guest can choose
// is limited but never refused: invalid addresses, and those beyond MaxVMAddresses, are left out. A group MAC becomes zero, because no host
// owns one, and dropping its packets would affect others.
func cleanNICs(in []NIC) []NIC {
	if len(in) == 0 {
		return nil
	}
	const group = 1 // bit of the first byte: multicast and broadcast
	out := make([]NIC, len(in))
	for i, n := range in {
		if n.MAC[0]&group != 0 {
			n.MAC = MAC{}
		}
		if n.Network != "" && checkWord("network", n.Network) != nil {
			n.Network = NetworkUnknown
		}
		n.Addresses = cleanAddrs(n.Addresses)
		out[i] = n
	}
	slices.SortFunc(out, compareNIC)
	return boundAddresses(out)
}

func boundAddresses(nics []NIC) []NIC {
	room := MaxVMAddresses
	for i := range nics {
		n := min(room, len(nics[i].Addresses))
		nics[i].Addresses = nics[i].Addresses[:n:n]
		if n == 0 {
			nics[i].Addresses = nil
		}
		room -= n
	}
	return nics
}

// joinNICs returns nics together with those interfaces in more whose MAC is not known yet.
func joinNICs(nics, more []NIC) []NIC {
	out := slices.Clone(nics)
	for _, n := range more {
		known := slices.ContainsFunc(nics, func(k NIC) bool { return k.MAC == n.MAC })
		if !known && len(out) < MaxNICs {
			out = append(out, n)
		}
	}
	slices.SortFunc(out, compareNIC)
	return boundAddresses(out)
}

// withoutTaps returns the interfaces of a VM that does not run: the host may use the name of the tap for another guest. Fixed taps stay.
func (a *applier) withoutTaps(nics []NIC) []NIC {
	out := slices.Clone(nics)
	for i := range out {
		if !out[i].Hinted() || a.before(stopClearsHints) {
			out[i].Network = ""
		}
		if out[i].ManagedBy == "" || !FixedTap(out[i].Tap) { // replayed entries may lack ManagedBy, and must lose their taps
			out[i].Tap = ""
		}
	}
	slices.SortFunc(out, compareNIC)
	return out
}

func compareNIC(a, b NIC) int {
	return cmp.Or(bytes.Compare(a.MAC[:], b.MAC[:]), strings.Compare(a.Tap, b.Tap), strings.Compare(a.Network, b.Network),
		slices.CompareFunc(a.Addresses, b.Addresses, netip.Addr.Compare), strings.Compare(a.ManagedBy, b.ManagedBy))
}

func equalVMs(a, b *VM) bool {
	return a.ID == b.ID && a.Name == b.Name && a.Kind == b.Kind && a.Owner == b.Owner && a.Fingerprint == b.Fingerprint &&
		a.Node == b.Node && a.Destination == b.Destination && a.State == b.State && a.GoneAt.Equal(b.GoneAt) &&
		a.Epoch == b.Epoch && a.Revision == b.Revision && a.DoNotBlockUntil.Equal(b.DoNotBlockUntil) && a.SourceGuard == b.SourceGuard &&
		a.Life == b.Life && a.Predecessor == b.Predecessor && a.ServiceMove == b.ServiceMove && a.AppearedAt.Equal(b.AppearedAt) &&
		sameMigration(a.Migration, b.Migration) && a.Label == b.Label && a.OwnerLabel == b.OwnerLabel &&
		slices.Equal(a.Assignments, b.Assignments) && slices.Equal(a.Overruled, b.Overruled) &&
		slices.Equal(a.Declared, b.Declared) && SameNICs(a.NICs, b.NICs) && slices.Equal(a.Devices, b.Devices)
}

// Observed returns the name and the interfaces of a VM in the form in which ObserveVM stores them. A node compares them with the View to
// see whether it has anything new to say.
func Observed(name string, nics []NIC) (string, []NIC) { return cleanName(name), cleanNICs(nics) }

func (op ForgetVM) apply(a *applier) Result {
	vm, refused := a.registeredVM(op.ID, op.IfRevision)
	if refused != nil {
		return Result{Err: refused}
	}
	if vm.State == VMRunning || vm.State == VMMigrating {
		return Result{Err: &Error{CodeConflict, "id", fmt.Sprintf(
			"VM %s is %s on node %s; only a VM that does not run can be forgotten", vm.ID, vm.State, vm.Node)}}
	}
	if _, protected := table.Get(&a.guards, protectedVMKey(vm.ID)); protected {
		return Result{Err: &Error{CodeGuardConflict, "id", "VM " + vm.ID + " is protected; remove the protection first"}}
	}
	a.setVM(vm, nil)
	a.emit(Event{Type: EventVMForgotten, VM: vm})
	a.followVM(vm, nil, true)
	if op.Archive {
		a.archiveIdentity(vm, op.Settings)
	}
	return Result{VM: vm}
}

func (op PutAccount) apply(a *applier) Result {
	if op.ID == "" {
		return Result{Err: &Error{CodeInvalid, "id", "is missing"}}
	}
	stored, known := table.Get(&a.accounts, []byte(op.ID))
	old := cmp.Or(stored, &Account{})
	if refused := first(checkText("id", op.ID, MaxNameBytes), checkNote(op.Note), checkRevision(op.IfRevision, old.Revision)); refused != nil {
		return Result{Err: refused}
	}
	account := &Account{ID: op.ID, DoNotBlockUntil: utc(op.DoNotBlockUntil), Note: op.Note, Actor: a.actor, Revision: a.index}
	if op.KeepNote {
		account.Note = old.Note
	}
	if known && old.DoNotBlockUntil.Equal(account.DoNotBlockUntil) && old.Note == account.Note {
		return Result{Account: old}
	}
	if account.DoNotBlockUntil.IsZero() && account.Note == "" {
		account = &Account{ID: op.ID}
		if !known {
			return Result{Account: account}
		}
		a.setAccount(old, nil)
	} else {
		a.setAccount(stored, account)
	}
	a.emit(Event{Type: EventAccountChanged, Account: account})
	if !old.DoNotBlockUntil.Equal(account.DoNotBlockUntil) {
		a.setDoNotBlock(Target{Account: op.ID}, account.DoNotBlockUntil)
	}
	a.postpone(op.ID, a.VMsOf(op.ID))
	return Result{Account: account}
}
