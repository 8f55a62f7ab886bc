package fsm

import (
	"fmt"
	"iter"
	"math"
	"net/netip"
	"strconv"

	"github.com/palisade/palisade/fsm/internal/table"
)

// declared returns the number of declared IPv4 addresses or of declared IPv6 /64 networks of a VM, whichever is larger. They count because
// every node drops them when the VM is blocked.
func (vm *VM) declared() uint64 {
	v4, v6, _ := vm.countDeclared()
	return max(v4, v6)
}

// limited returns how many declared addresses of a VM count toward Settings.MaxAddresses. A routed /48 alone reaches the default limit,
// and its VM always has another IPv6 address. With their sum, neither billing nor a policy could block that VM.
func (s *state) limited(vm *VM) uint64 {
	if s.before(ipv6PrefixesSummed) {
		return vm.declared()
	}
	v4, _, widest6 := vm.countDeclared()
	return max(v4, widest6)
}

func (vm *VM) countDeclared() (v4, v6, widest6 uint64) {
	var last netip.Prefix
	for _, p := range vm.Declared { // sorted: a prefix comes before those inside it
		if isLinkLocal(p) || last.IsValid() && last.Overlaps(p) {
			continue
		}
		if last = p; p.Addr().Is4() {
			v4 += addresses(p)
		} else {
			v6 += addresses(p)
			widest6 = max(widest6, addresses(p))
		}
	}
	return v4, v6, widest6
}

// addresses counts the addresses of an IPv4 prefix or the /64 networks of an IPv6 prefix, at least 1.
func addresses(p netip.Prefix) uint64 {
	width := 32
	if p.Addr().Is6() {
		width = 64
	}
	return 1 << max(width-p.Bits(), 0)
}

// Targeted iterates over the VMs that a block on the target cuts off, each once. It skips protected VMs and those that are gone.
func (s *state) Targeted(t Target) iter.Seq[*VM] { return s.blockable(s.vmsIn(t)) }

// vmsIn iterates over the VMs that a target names, or that have an address in it, each once.
func (s *state) vmsIn(t Target) iter.Seq[*VM] {
	switch {
	case t.VM != "":
		return func(yield func(*VM) bool) {
			if vm, ok := table.Get(&s.vms, []byte(t.VM)); ok {
				yield(vm)
			}
		}
	case t.Account != "":
		return s.VMsOf(t.Account)
	case t.Prefix.IsValid():
		return s.VMsWithin(t.Prefix)
	case t.AllVMs, t.IsIncoming(): // such a block cuts off nobody
		return func(func(*VM) bool) {}
	}
	set, _ := table.Get(&s.contents, []byte(t.List))
	return s.vmsListed(set)
}

// blockable skips protected VMs, which can never be blocked, and VMs that are gone, which have no addresses to block.
func (s *state) blockable(all iter.Seq[*VM]) iter.Seq[*VM] {
	return func(yield func(*VM) bool) {
		for vm := range all {
			if _, protected := table.Get(&s.guards, protectedVMKey(vm.ID)); !protected && vm.State != VMGone && !yield(vm) {
				return
			}
		}
	}
}

// checkTouched refuses a block that would touch more VMs or addresses than the settings allow, unless the request has force or
// a confirmation period. It records force in a block on a list, because the list's later content is checked too.
func (a *applier) checkTouched(op AddBlock, b *Block) *Error {
	if op.Force || op.ConfirmWithin > 0 {
		b.Forced = op.Force && b.Target.List != "" && !a.before(forceNotRecorded)
		return nil
	}
	limits, t := a.Settings(), b.Target
	if list := a.guardedList(b); list != "" {
		t = Target{List: list}
	}
	if reasons := a.countTouched(t, limits).countedFor(b.Target).beyond(t, limits); len(reasons) > 0 {
		return &Error{CodeTooMany, "target", reasons[0] + "; give confirm_within, and confirm it in that time, or force"}
	}
	return nil
}

// BeyondLimits describes each limit of the settings that a new block would exceed. A VM must be given by its id.
func (v *View) BeyondLimits(op AddBlock) []string {
	limits, t := v.Settings(), op.Target
	if list := op.FleetWideList(); list != "" {
		t = Target{List: list}
	}
	return v.touched(t, limits).countedFor(op.Target).beyond(t, limits)
}

// countedFor leaves out the addresses of a list that is filtered for all VMs, because any country exceeds their limit.
func (n touches) countedFor(t Target) touches {
	if t.AllVMs {
		n.addresses = 0
	}
	return n
}

func (n touches) beyond(t Target, limits Settings) (reasons []string) {
	add := func(count uint64, what string, allowed uint64) {
		reasons = append(reasons,
			fmt.Sprintf("%s touches %s %s, at most %d are allowed without confirmation", t, atLeast(count, allowed), what, allowed))
	}
	if n.addresses > limits.MaxAddresses {
		add(n.addresses, "addresses", limits.MaxAddresses)
	}
	if n.vms > limits.MaxVMs && t.VM == "" {
		add(math.MaxUint64, "VMs", limits.MaxVMs)
	}
	return reasons
}

// checkDeclared refuses to declare more addresses for a VM than one block may touch, while a block on the VM or on its account exists. If a
// block exceeded that limit before, it was made with force, so more addresses may be declared.
func (s *state) checkDeclared(old, updated *VM) *Error {
	limit := s.Settings().MaxAddresses
	if s.limited(updated) <= limit {
		return nil
	}
	var on []Target
	if old == nil || s.limited(old) <= limit {
		on = append(on, Target{VM: updated.ID})
	}
	wide := false
	for vm := range s.Targeted(Target{Account: updated.Owner}) {
		wide = wide || s.limited(vm) > limit
	}
	if !wide {
		on = append(on, Target{Account: updated.Owner})
	}
	for _, t := range on {
		for b := range s.OpenOn(t) {
			return &Error{CodeConflict, "addresses", fmt.Sprintf(
				"block %s on %s would affect more than %d addresses, the limit without force; lift it first, and block again with force", b.ID, b.Target,
				limit)}
		}
	}
	return nil
}

// touches is the number of VMs and addresses that a block would affect. Counting stops beyond the limits of the settings. Then vms is the
// limit plus one, and the addresses of a list are math.MaxUint64.
type touches struct{ vms, addresses uint64 }

// countTouched counts what a block on the target would touch. Counting for a list walks its entries or the addresses of all VMs,
// so the result is kept until a VM, protected prefix, list or setting changes: one bulk request may add thousands of blocks on a list.
func (a *applier) countTouched(t Target, limits Settings) (n touches) {
	if n, ok := a.listed[t.List]; ok && t.List != "" {
		return n
	}
	n = a.touched(t, limits)
	if t.List != "" {
		if a.listed == nil {
			a.listed = map[string]touches{}
		}
		a.listed[t.List] = n
	}
	return n
}

func (s *state) touched(t Target, limits Settings) (n touches) {
	for vm := range s.Targeted(t) {
		if t.VM != "" || t.Account != "" {
			n.addresses = max(n.addresses, s.limited(vm)) // the limit is for each VM, because the number of VMs has its own limit
		}
		if n.vms++; n.vms > limits.MaxVMs {
			break
		}
	}
	if t.Prefix.IsValid() {
		n.addresses = addresses(t.Prefix)
	}
	if t.List != "" {
		if set, _ := table.Get(&s.contents, []byte(t.List)); s.tooManyAddresses(set) {
			n.addresses = math.MaxUint64
		}
	}
	return n
}

func atLeast(n, allowed uint64) string {
	if n == math.MaxUint64 {
		return fmt.Sprintf("more than %d", allowed)
	}
	return strconv.FormatUint(n, 10)
}
