package recovery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

// add records the loss of a customer. overwrites is true if its ops replace or remove something that the backup has. That is safe only
// within one epoch: a later epoch may have begun with a state that is older than the backup.
func (c *comparison) add(l Loss, overwrites bool) {
	if overwrites && epoch(c.from) != epoch(c.to) {
		l.Unkept = cmp.Or(l.Unkept, "the backup belongs to another epoch, so it may be the newer one; check this after the restore")
	}
	if l.Unkept != "" {
		l.ops = nil
	}
	c.out = append(c.out, l)
}

func epoch(v *fsm.View) uint64 {
	if f, ok := v.Fleet(); ok {
		return f.Epoch
	}
	return 0
}

// lives finds the ids that have gone to another customer since the backup. All later comparisons see the earlier VMs archived.
func (c *comparison) lives() {
	if !c.backupIsStale {
		return
	}
	var all []fsm.Op
	for vm := range c.from.VMs("") {
		restored, known := c.to.VM(vm.ID)
		if !known || vm.IDReusedAt.IsZero() || vm.Life <= restored.Life {
			continue
		}
		c.add(Loss{
			What:   fmt.Sprintf("VM %s (%s) is new, but the restored state has an earlier customer's VM with this id", vm.ID, vm.Name),
			Agreed: true, ops: []fsm.Op{fsm.ReplaceVM{ID: vm.ID, Settings: objects.OfLife(c.to, vm.ID)}},
		}, true)
		all = append(all, c.out[len(c.out)-1].ops...)
	}
	c.assume(all)
}

// assume makes all later comparisons see the restored state as it is after some ops. View.After would refuse the ops that the format of an
// old backup lacks, which the restore raises first.
func (c *comparison) assume(ops []fsm.Op) {
	if len(ops) == 0 {
		return
	}
	state, err := c.to.Clone()
	if err != nil {
		return // Try fails for the same reason
	}
	for chunk := range slices.Chunk(ops, fsm.MaxBatchOps) {
		_, _ = try(state, fsm.Batch{Ops: chunk}) // Try reports what goes wrong with these ops
	}
	c.to = state.View()
}

// owners finds the VMs whose owner has changed since the backup.
func (c *comparison) owners() {
	if !c.backupIsStale {
		return
	}
	protected := c.from.ProtectedVMs()
	for vm := range c.from.VMs("") {
		restored, known := c.to.VM(vm.ID)
		if !known {
			restored = &fsm.VM{}
		}
		if vm.Owner == restored.Owner || c.vmIsObsolete(vm.ID) {
			continue
		}
		if _, guarded := protected[vm.ID]; !guarded && len(slices.Collect(c.from.OpenOn(fsm.Target{Account: vm.Owner}))) > 0 {
			continue // c.vms reports it, because the VM would be unblocked
		}
		l := Loss{Agreed: true, ops: c.register(vm.ID), What: fmt.Sprintf("VM %s (%s) belongs to %s, but in the restored state to %s",
			vm.ID, vm.Name, objects.Owner{Account: vm.Owner}, objects.Owner{Account: restored.Owner})}
		if known {
			op := fsm.DeclareVM{ID: vm.ID, Owner: vm.Owner, Addresses: restored.Declared, DoNotBlockUntil: restored.DoNotBlockUntil}
			c.keepKindOfChange(&op, vm, restored)
			l.ops = append(c.enableFormerOwners(vm), op)
		}
		c.add(l, restored.Owner != "")
	}
}

// keepKindOfChange keeps an op that carries over a VM's owner from being a sale by staff, unless the original change was one.
func (c *comparison) keepKindOfChange(op *fsm.DeclareVM, vm, restored *fsm.VM) {
	switch {
	case !recordsKindOfChange(c.from), vm.Owner == restored.Owner, vm.Life != restored.Life:
	case vm.SoldAt.After(restored.SoldAt):
		op.ByBilling = vm.SoldByPlatform // no person has confirmed either
	case vm.Sale != nil && vm.Sale.Index > restored.Revision:
		op.ByBilling = true
	case vm.ServiceMove != nil:
		op.ByBilling, op.SameService = true, true
	default:
		op.SameCustomer = true
	}
}

// formerOwners finds the VMs that have kept filters or blocks of former owners, and would lack some of them in the restored state. It
// must follow the blocks, which it refers to.
func (c *comparison) formerOwners() {
	if !c.backupIsStale {
		return
	}
	for vm := range c.from.VMs("") {
		kept := c.from.KeptBlocks(vm)
		if len(kept) == 0 || c.vmIsObsolete(vm.ID) {
			continue
		}
		restored, known := c.to.VM(vm.ID)
		if known && restored.Owner == vm.Owner && ids(c.to.KeptBlocks(restored)) == ids(kept) {
			continue
		}
		c.add(Loss{
			What: fmt.Sprintf("VM %s (%s) has kept %s of a former owner, but not in the restored state", vm.ID, vm.Name, ids(kept)),
			ops:  append(c.register(vm.ID), fsm.RestoreFormerOwners{ID: vm.ID, Owners: vm.FormerOwners}),
		}, known && len(restored.FormerOwners) > 0)
	}
}

// vmIsObsolete reports whether a VM was forgotten, or has both come and gone since the backup.
func (c *comparison) vmIsObsolete(id string) bool {
	vm, known := c.from.VM(id)
	_, restored := c.to.VM(id)
	return !known || vm.State == fsm.VMGone && !restored
}

// register returns the op that declares a VM, if the restored state lacks it. Otherwise the leader would delete the VM's quota and
// exceptions before a node has reported the VM.
func (c *comparison) register(id string) []fsm.Op {
	vm, known := c.from.VM(id)
	if _, restored := c.to.VM(id); restored || !known {
		return nil
	}
	return c.declare(vm)[:1]
}

// objects finds the objects of customers that were added, changed or removed since the backup.
func (c *comparison) objects() {
	if !c.backupIsStale {
		return
	}
	for kind := range objects.Kinds() {
		if kind.Restore == nil {
			continue
		}
		objectIDs := map[string]bool{}
		for _, v := range []*fsm.View{c.from, c.to} {
			for o := range kind.Objects(v) {
				objectIDs[o.ID] = true
			}
		}
		for _, id := range slices.Sorted(maps.Keys(objectIDs)) {
			if !c.becameExemption(kind.Name(), id) {
				c.object(readRecord(c.from, kind, id), readRecord(c.to, kind, id))
			}
		}
	}
}

// object compares the two versions of an object. Each of them may be nil.
func (c *comparison) object(old, restored *record) {
	r := cmp.Or(old, restored)
	if r == nil {
		return
	}
	rules := r.kind.Restore.Rules
	if rules.CustomersOnly && !r.owner.IsCustomer() || c.hasExpired(r.owner) {
		return
	}
	if b, known := c.from.Block(r.owner.Block); known {
		_, inBackup := c.to.Block(b.ID)
		if old != nil && !c.isRestored(b) {
			c.add(Loss{What: r.title() + " depends on that block being kept", Agreed: true, ops: c.register(r.owner.VM),
				dependent: &dependent{record: *old, rename: inBackup}}, false)
		}
		if !inBackup {
			return
		}
	}
	l := Loss{Agreed: true, Unkept: rules.Advice}
	switch {
	case old == nil && r.kind.Credential != 0: // every restore revokes it
		return
	case old == nil:
		l.What, l.ops = " was removed after the backup was made", []fsm.Op{r.kind.Delete(r.ID, 0)}
		l.Agreed = !rules.Unblocks
	case restored == nil:
		l.What = " was added after the backup was made"
	case len(old.changedFields(restored)) > 0:
		l.What = " was changed after the backup was made"
	default:
		return
	}
	l.What = r.title() + l.What
	if old != nil {
		backup := cmp.Or(restored, &record{})
		l.What += old.describeChanges(backup)
		l.ops = append(c.register(r.owner.VM), old.carryOver(backup))
	}
	c.add(l, restored != nil)
}

// hasExpired reports whether an object has ended by itself in the old state: with its VM, with its block, or by its time.
func (c *comparison) hasExpired(owner objects.Owner) bool {
	if b, known := c.from.Block(owner.Block); owner.Block != "" && (!known || b.State.Over() || hasEnded(c.to, b)) {
		return true
	}
	return !owner.Until.IsZero() && !owner.Until.After(c.from.Time()) || owner.VM != "" && c.vmIsObsolete(owner.VM)
}

// dependent is an object that refers to a block that is carried over, and so needs the block's new id.
type dependent struct {
	record
	// rename is true if the backup has an earlier version of the block, whose exceptions need their ids. Otherwise an exception keeps its
	// id, by which billing withdraws it.
	rename bool
}

// putFor returns the op that stores the object for the block with the given id. The object has either the id of its block, or the fields
// "id" and "block".
func (d *dependent) putFor(block string) fsm.Op {
	if d.ID == d.owner.Block {
		return d.put(block, d.fields)
	}
	id, fields := d.ID, maps.Clone(d.fields)
	if d.rename {
		_, suffix, _ := strings.Cut(id, "-")
		id = block + "-" + suffix
	}
	fields["id"], _ = json.Marshal(id) // a string can always be encoded
	fields["block"], _ = json.Marshal(block)
	return d.put(id, fields)
}
