package api

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/text"
)

// UsersOf returns the sorted accounts whose VMs have a known address in a prefix. A VM without an owner is listed by itself.
func UsersOf(v *fsm.View, p netip.Prefix) []string {
	users := map[string]bool{}
	for vm := range v.Targeted(fsm.Target{Prefix: p}) {
		users[cmp.Or(vm.Owner, "VM "+cmp.Or(vm.Name, vm.ID))] = true
	}
	return slices.Sorted(maps.Keys(users))
}

// PrivateText says whose networks a block on a private prefix hits. The hypervisors do not know all addresses, so there may be more.
func PrivateText(p netip.Prefix, users []string) string {
	const limit = 5
	said := PrefixText(p) + " is private: the block applies in every customer's network that uses it, on all nodes"
	if len(users) > 0 {
		said += "; known to use it: " + text.FirstFew(users, limit, ", ")
	}
	return said
}

// hitsSeveral refuses a block on a private prefix that several customers use: most likely only one of them is meant.
func (p *MistakeCheck) hitsSeveral(add fsm.AddBlock) *fsm.Error {
	prefix := add.Target.Prefix
	if add.Force || add.ConfirmWithin > 0 || !prefix.IsValid() || !p.view.Private(prefix) {
		return nil
	}
	users := UsersOf(p.view, prefix)
	if len(users) < 2 {
		return nil
	}
	return &fsm.Error{
		Code: fsm.CodeTooMany, Field: "target",
		Detail: PrivateText(prefix, users) + ". Block the VM or the account instead, or give confirm_within, or force",
	}
}
