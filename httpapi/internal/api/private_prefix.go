package api

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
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
	text := PrefixText(p) + " is private: the block applies in every customer's network that uses it, on all nodes"
	if more := len(users) - limit; more > 0 {
		users = append(users[:limit:limit], fmt.Sprintf("%d more", more))
	}
	if len(users) > 0 {
		text += "; known to use it: " + strings.Join(users, ", ")
	}
	return text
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
