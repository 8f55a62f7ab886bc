package objects

import (
	"iter"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// The id of an object that exists once for each VM or account is one of these prefixes, followed by the id of the VM or account.
const (
	OfVM      = "vm:"
	OfAccount = "account:"
)

// OwnerInID is a Spec.Owner for ids that begin with OfVM or OfAccount. Objects with other ids belong to the fleet.
func OwnerInID[T any](id string, _ *T) Owner {
	if vm, ok := strings.CutPrefix(id, OfVM); ok {
		return Owner{VM: vm}
	}
	if account, ok := strings.CutPrefix(id, OfAccount); ok {
		return Owner{Account: account}
	}
	return Owner{}
}

// IsCustomer reports whether the owner is a VM or an account.
func (o Owner) IsCustomer() bool { return o.VM != "" || o.Account != "" }

// String names the VM or account for people.
func (o Owner) String() string {
	switch {
	case o.VM != "":
		return "VM " + o.VM
	case o.Account != "":
		return "account " + o.Account
	}
	return "no account"
}

// Owner returns whose an object is. An object that this build can't read belongs to nobody, so nothing ends it.
func (k *Info) Owner(o *fsm.Object) Owner {
	if k.owner == nil {
		return Owner{}
	}
	return k.owner(o)
}

// OfVM iterates over the objects that belong to a VM, by id.
func (k *Info) OfVM(view *fsm.View, vm string) iter.Seq[*fsm.Object] {
	return k.byOwner.Objects(view, OfVM+vm)
}

// OfAccount iterates over the objects whose Owner names an account, by id.
func (k *Info) OfAccount(view *fsm.View, account string) iter.Seq[*fsm.Object] {
	return k.byOwner.Objects(view, OfAccount+account)
}

const ofBlock = "block:"

// OfBlock iterates over the objects that belong to a block, by id.
func (k *Info) OfBlock(view *fsm.View, block string) iter.Seq[*fsm.Object] {
	return k.byOwner.Objects(view, ofBlock+block)
}

func (k *Info) ownerKeys(o *fsm.Object) (keys []string) {
	owner := k.Owner(o)
	if owner.VM != "" {
		keys = append(keys, OfVM+owner.VM)
	}
	if owner.Account != "" {
		keys = append(keys, OfAccount+owner.Account)
	}
	if owner.Block != "" {
		keys = append(keys, ofBlock+owner.Block)
	}
	return keys
}
