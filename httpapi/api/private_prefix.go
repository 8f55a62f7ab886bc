package api

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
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
	if add.Force || add.ConfirmWithin > 0 {
		return nil
	}
	shared := p.sharedPrefix(add.Target.Prefix)
	if shared == "" {
		return nil
	}
	return &fsm.Error{
		Code: fsm.CodeTooMany, Field: "target", Detail: shared + ". Block the VM or the account instead, or give confirm_within, or force",
	}
}

// sharedPrefix describes a private prefix that several customers use. It returns "" for any other.
func (p *MistakeCheck) sharedPrefix(prefix netip.Prefix) string {
	if !prefix.IsValid() || !p.view.Private(prefix) {
		return ""
	}
	if users := UsersOf(p.view, prefix); len(users) > 1 {
		return PrivateText(prefix, users)
	}
	return ""
}
