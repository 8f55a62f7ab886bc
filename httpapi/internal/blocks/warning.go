package blocks

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// blockWarning is a warning about a block that the caller may not have intended; its zero value is none.
type blockWarning struct {
	code wire.WarningCode
	text string
}

// addTo adds the warning to the block.
func (w blockWarning) addTo(b *wire.Block) { b.Warning, b.WarningCode = w.text, w.code }

// warningOf returns the warning about a block.
func (s *Resource) warningOf(v *fsm.View, b *fsm.Block) blockWarning {
	w := s.shortWarning(v, b)
	if w.text == "" && dropsReplies(v, b) {
		return blockWarning{text: "this also breaks your customers' connections to these addresses, because the replies are dropped"}
	}
	if w.code != wire.WarnNoVM {
		return w
	}
	if similar := similarAccounts(v, b.Target.Receiver().Account); len(similar) > 0 {
		w.text += "; accounts with a similar id: " + strings.Join(similar, ", ")
	}
	return w
}

// keyWarning returns the warning for a request that has blocked nothing, because an earlier request had the same key and its block is over.
func keyWarning(b *fsm.Block) blockWarning {
	return blockWarning{wire.WarnKeyUsed, fmt.Sprintf("nothing was blocked: this Idempotency-Key has made %s before, which is %s since; "+
		"to block again, use another key", b.ID, b.State)}
}

// shortWarning is warningOf without the accounts that have a similar id. Finding those takes a loop over all VMs, which is too slow for
// each element of a bulk request.
func (s *Resource) shortWarning(v *fsm.View, b *fsm.Block) blockWarning {
	if v.WatchOnly() && !b.State.Over() {
		return blockWarning{text: "the fleet only watches, so this block touches no packet; to enforce: palisade watch-only off"}
	}
	if b.IsFilter() && !b.State.Over() {
		return filterWarning(v, b)
	}
	if p := b.Target.Prefix; p.IsValid() && v.Private(p) && !b.State.Over() {
		return blockWarning{wire.WarnPrivate, api.PrivateText(p, api.UsersOf(v, p))}
	}
	if text := assignedText(v, b); text != "" {
		return blockWarning{text: text}
	}
	if wrongWay(v, b) {
		return blockWarning{wire.WarnWrongWay, fmt.Sprintf("no VM has %s, and the direction in applies only to what is sent to it; "+
			"for packets from it, use the direction out", api.PrefixText(b.Target.Prefix))}
	}
	if b.Target.VM == "" && b.Target.Account == "" || b.State.Over() {
		return blockWarning{}
	}
	if text := cutsNobody(v, b); text != "" {
		return blockWarning{wire.WarnTargetGone, text}
	}
	for range v.Targeted(b.Target) {
		if text := cutWith(v, b); text != "" {
			return blockWarning{wire.WarnCutsOthers, text}
		}
		return blockWarning{text: withoutPage(v, b)}
	}
	if b.Target.Account == "" || b.CutsOff() && len(s.ServicesOf(b.Target.Account)) > 0 {
		return blockWarning{}
	}
	// An account without VMs is allowed, but usually a typing error.
	return blockWarning{wire.WarnNoVM, fmt.Sprintf("account %s covers no VM now", b.Target.Account)}
}

// assignedText warns of a block on an address that a platform can translate, or give to another customer.
func assignedText(v *fsm.View, b *fsm.Block) string {
	if !b.Target.Prefix.IsSingleIP() || b.State.Over() {
		return ""
	}
	for vm := range v.VMsWithin(b.Target.Prefix) {
		a, assigned := vm.Assigned(b.Target.Prefix)
		if !assigned {
			continue
		}
		var limits []string
		if !b.IsForCustomer() {
			limits = append(limits, "stays on the address if the platform gives it to another customer")
		}
		if a.Use == fsm.UseTranslated {
			limits = append(limits, "works only where packets pass a node before NAT")
		}
		if len(limits) > 0 {
			return "this block " + strings.Join(limits, ", and ") + "; to stop its present holder, block the VM " + vm.ID
		}
	}
	return ""
}

// wrongWay reports whether a block against an attack has the wrong direction: its prefix has no VM of the fleet, and the block stops only
// the packets to that prefix, not those from it.
func wrongWay(v *fsm.View, b *fsm.Block) bool {
	if !b.Target.Prefix.IsValid() || b.Direction != fsm.In || b.Reason != fsm.ReasonAttack || b.State.Over() {
		return false
	}
	return !hasVMs(v, b.Target.Prefix)
}

// dropsReplies reports whether a block stops the packets from a list, or only those from outside addresses. People expect that VMs
// can still connect to them.
func dropsReplies(v *fsm.View, b *fsm.Block) bool {
	if b.Direction == fsm.In || !b.CutsOff() || b.State.Over() {
		return false
	}
	return b.Target.List != "" || b.Direction == fsm.Out && b.Target.Prefix.IsValid() && !hasVMs(v, b.Target.Prefix)
}

func hasVMs(v *fsm.View, p netip.Prefix) bool {
	for range v.VMsWithin(p) {
		return true
	}
	return false
}

// cutsNobody says that a block is on a VM that is not there, and which VM has its name now. It returns "" for other blocks.
func cutsNobody(v *fsm.View, b *fsm.Block) string {
	vm, known := v.VM(b.Target.VM)
	var text string
	switch {
	case b.Target.VM == "":
		return ""
	case !known:
		return fmt.Sprintf("VM %s is not known any more: this %s nobody unless it comes back", b.Target.VM, verbFor(b))
	case vm.State == fsm.VMGone:
		text = fmt.Sprintf("VM %s is gone: this %s nobody unless it comes back", vm.ID, verbFor(b))
	case vm.State == fsm.VMDeclared && !vm.Identified():
		text = fmt.Sprintf("VM %s was never seen on a node and has no address: this %s nobody yet", vm.ID, verbFor(b))
	case vm.State == fsm.VMDeclared && len(v.ExclusiveAddresses(vm)) == 0:
		text = fmt.Sprintf("VM %s was never seen on a node, and other machines may have its addresses: this %s nobody yet",
			vm.ID, verbFor(b))
	default:
		return ""
	}
	if now, _ := v.ResolveVM("vm", cmp.Or(vm.Name, vm.ID)); now != nil && now.ID != vm.ID && now.State != fsm.VMGone {
		text += fmt.Sprintf("; the VM named %s is %s now", now.Name, now.ID)
	}
	return text
}

// verbFor says in one word what a block does to a VM.
func verbFor(b *fsm.Block) string {
	switch {
	case b.Protects():
		return "protects"
	case b.CutsOff():
		return "cuts"
	}
	return "restricts"
}

// withoutPage says that a redirect shows no page for a VM, because none of its addresses is certain. It returns "" for other blocks.
func withoutPage(v *fsm.View, b *fsm.Block) string {
	if !b.ShowsPage() {
		return ""
	}
	for vm := range v.Targeted(b.Target) {
		if len(vm.OwnAddresses())+len(vm.TrustedAddresses()) > 0 {
			continue
		}
		advice := "declare one with palisade vm set --address"
		if len(vm.WithoutReported().Assignments) < len(vm.Assignments) {
			advice = "an admin can trust those that billing reports with palisade billing trust-addresses"
		}
		return fmt.Sprintf("VM %s is cut off, but its visitors get no page, because none of its addresses is certain; %s", vm.ID, advice)
	}
	return ""
}

// cutWith lists the VMs that a block affects although it is not on them, because they share an address with its targets.
func cutWith(v *fsm.View, b *fsm.Block) string {
	const limit = 5
	var names []string
	for vm := range v.Targeted(b.Target) {
		for other := range v.CutWith(vm) {
			name := other.ID
			if other.Name != "" && other.Name != other.ID {
				name += " (" + other.Name + ")"
			}
			if on := b.Target.Account != "" && other.Owner == b.Target.Account; on || slices.Contains(names, name) {
				continue
			}
			if len(names) == limit {
				return alsoCut(append(names, "more"), b)
			}
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return alsoCut(names, b)
}

func alsoCut(names []string, b *fsm.Block) string {
	return fmt.Sprintf("this also %s %s, because of addresses shared with %s", verbFor(b), strings.Join(names, ", "), b.Target)
}

// similarAccounts returns at most five owners of VMs with similar ids, the most similar first.
func similarAccounts(v *fsm.View, id string) []string {
	const maxNames, furthest = 5, 2
	distance := map[string]int{}
	for vm := range v.VMs("") {
		if vm.Owner == "" || vm.Owner == id || vm.State == fsm.VMGone {
			continue
		}
		if _, seen := distance[vm.Owner]; !seen {
			distance[vm.Owner] = editDistance(strings.ToLower(id), strings.ToLower(vm.Owner), furthest)
		}
	}
	var near []string
	for owner, d := range distance {
		if d <= furthest {
			near = append(near, owner)
		}
	}
	slices.SortFunc(near, func(a, b string) int {
		return cmp.Or(distance[a]-distance[b], strings.Compare(a, b))
	})
	return near[:min(len(near), maxNames)]
}

// editDistance returns the Levenshtein distance of two texts in bytes. If the lengths alone differ by more than limit, it returns limit+1.
func editDistance(a, b string, limit int) int {
	if len(a)-len(b) > limit || len(b)-len(a) > limit {
		return limit + 1
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := before
			if a[i] != b[j] {
				change++
			}
			before = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
