package vms

import (
	"context"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// checkCustomer refuses a request whose statement about the VM's customer makes no sense.
func checkCustomer(op *fsm.DeclareVM) error {
	switch {
	case op.SameCustomer && op.Owner == "":
		return api.RefuseField("body.same_customer", true, "needs the customer's account as the owner")
	case op.SameCustomer && op.NewCustomer:
		return api.RefuseField("body.new_customer", true, "is given together with same_customer; give one of them")
	}
	return nil
}

// checkPlatformOwner refuses an owner that the VM's node would replace at once. Both changes would be sales, and end the VM's exemptions.
// A node that does not answer refuses nothing, and neither does the removal of an owner, which ends none.
func (s *Resource) checkPlatformOwner(ctx context.Context, v *fsm.View, op *fsm.DeclareVM) *wire.Problem {
	vm, known := v.VM(op.ID)
	if !known || vm.Node == "" || vm.State == fsm.VMGone || op.KeepOwner || op.Owner == "" || op.Owner == vm.ConfirmedOwner() {
		return nil
	}
	named, _ := api.AskOne(ctx, s.Fleet(), syncstate.AskOverridingOwner, syncstate.OwnerOfVM{VM: vm.ID, Owner: op.Owner}, vm.Node)
	if named == nil || *named == "" {
		return nil
	}
	field := wire.FieldError{Location: "body.owner", Message: "the platform names another one", Value: op.Owner}
	return api.ProblemAt(wire.CodeConflict, field,
		"the platform names %s as the owner of VM %s, and its next report would undo this; change the owner there, "+
			"in the VM's pool, tag, project or metadata", *named, vm.ID)
}
