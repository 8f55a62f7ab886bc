package fsm

import (
	"encoding/json"
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// This file reads what states before format 13 have instead of exemptions, and migrates it.

// ObjectException is the kind of the objects that held an Exception before format 13. The migration turns them into exemptions, except
// those that have no effect any more, which stay until the leader deletes them.
const ObjectException = "exception"

// HasExemptions reports whether the state has been migrated. That of an old backup or data directory may not be.
func (v *View) HasExemptions() bool { return v.format >= uint32(v.endOf[noExemptions]) }

// exemptionIn returns the exemption that an object of the kind ObjectException stands for, and nil for any other object. That of a VM has
// the VM's owner as its Holder, because it ends with any change of the owner.
func exemptionIn(o *Object) (*Exemption, *Exception) {
	if o == nil || o.Kind != ObjectException {
		return nil, nil
	}
	var x Exception
	if json.Unmarshal([]byte(o.Data), &x) != nil {
		return nil, nil
	}
	e := &Exemption{
		ID: o.ID, Subject: Target{VM: x.VM, Account: x.Account, Prefix: x.RemotePrefix().Masked()}, Block: x.Block,
		From:   Cause{On: Target{AllVMs: true}, Block: x.Block},
		EndsAt: utc(x.EndsAt), Actor: x.Actor, Note: x.Note, CreatedAt: utc(x.CreatedAt), Revision: o.Revision,
	}
	if e.Subject.given() != 1 || x.Block == "" {
		return nil, nil
	}
	if x.VM != "" {
		e.Holder = &Holder{Account: x.Owner}
	}
	return e, &x
}

// EndOp returns the op that ends an exemption, in whichever form it is stored. Unless revision is zero, the exemption must have it.
func (v *View) EndOp(id string, revision uint64) Op {
	if _, isObject := v.Object(ObjectException, id); isObject {
		return DeleteObject{Kind: ObjectException, ID: id, IfRevision: revision}
	}
	return EndExemption{ID: id, IfRevision: revision}
}

// indexException keeps the tables of exemptions in step with a change of an object.
func (a *applier) indexException(old, updated *Object) {
	if e, _ := exemptionIn(old); e != nil {
		a.exemptions.remove(e)
	}
	if e, _ := exemptionIn(updated); e != nil {
		a.exemptions.add(e)
	}
}

// migrateExemptions runs in the first log entry of format 13 or later, and turns all earlier forms into exemptions. No block changes: an
// exemption excludes the other blocks that exist by then.
func (a *applier) migrateExemptions() {
	for _, b := range slices.Collect(table.All(&a.overridden)) {
		a.adoptOverride(b)
	}
	for _, o := range slices.Collect(table.Under(&a.objects, groupKey(ObjectException))) {
		a.adoptException(o)
	}
	for vm := range table.All(&a.vms) {
		if vm.DoNotBlockUntil.After(a.Time()) && !vm.Archived() {
			a.adopt(doNotBlock(Target{VM: vm.ID}, vm.DoNotBlockUntil), nil)
		}
	}
	for account := range table.All(&a.accounts) {
		if e := doNotBlock(Target{Account: account.ID}, account.DoNotBlockUntil); e.EndsAt.After(a.Time()) {
			e.Actor = account.Actor
			a.adopt(e, nil)
		}
	}
}

// adoptException replaces an object by an exemption with the same id. The leader deletes the objects that have no effect any more.
func (a *applier) adoptException(o *Object) {
	e, x := exemptionIn(o)
	if e == nil || e.Subject.check("subject") != nil {
		return
	}
	b, refused := a.openBlock(e.Block, 0)
	vm, known := table.Get(&a.vms, []byte(x.VM))
	if refused != nil || !b.Target.AllVMs || x.VM != "" && (!known || !x.Covers(vm)) {
		return
	}
	a.setObject(o, nil) // the exemption's event stands for this too
	e.From = CauseOf(b)
	a.adopt(e, b)
}
