package fsm

import (
	"slices"

	"github.com/palisade/palisade/fsm/internal/table"
)

// AssignAddresses replaces the assignments that a VM has from one source. It does nothing if the VM is gone or unknown.
type AssignAddresses struct {
	ID          string       `pb:"1"`
	Source      string       `pb:"2,intern"`
	Assignments []Assignment `pb:"3"`
}

// Assign returns the op that gives the VM these assignments from a source, and whether that changes the VM. It fills in their source, and
// leaves out those that CheckPrefix refuses and those beyond MaxVMAddresses.
func (v *VM) Assign(source string, list []Assignment) (op AssignAddresses, changes bool) {
	op = AssignAddresses{ID: v.ID, Source: source, Assignments: cleanAssignments(source, list)}
	return op, !slices.Equal(op.merged(v), v.Assignments)
}

func cleanAssignments(source string, list []Assignment) (clean []Assignment) {
	for _, a := range list {
		a.Source, a.Prefix = source, a.Prefix.Masked()
		if CheckPrefix("", a.Prefix) == nil && slices.Contains(addressUses(), a.Use) {
			clean = append(clean, a)
		}
	}
	clean = sortedSet(clean, compareAssignment)
	return clean[:min(len(clean), MaxVMAddresses)]
}

// merged returns all assignments of a VM after the op.
func (op AssignAddresses) merged(vm *VM) []Assignment {
	others := slices.DeleteFunc(slices.Clone(vm.Assignments), func(a Assignment) bool { return a.Source == op.Source })
	return sortedSet(append(others, cleanAssignments(op.Source, op.Assignments)...), compareAssignment)
}

func (op AssignAddresses) apply(a *applier) Result {
	if refused := first(checkID("id", op.ID), checkID("source", op.Source)); refused != nil {
		return Result{Err: refused}
	}
	return a.updateVM(op.ID, func(vm *VM) {
		if vm.State != VMGone {
			vm.Assignments = op.merged(vm)
		}
	})
}

// OverruleAddresses replaces VM.Overruled. It does nothing if the VM is unknown.
type OverruleAddresses struct {
	ID        string      `pb:"1"`
	Overruled []Overruled `pb:"2"`
}

func (op OverruleAddresses) apply(a *applier) Result {
	refused := first(checkID("id", op.ID), checkCount("overruled", len(op.Overruled), MaxVMAddresses))
	for _, o := range op.Overruled {
		refused = first(refused, CheckPrefix("overruled.prefix", o.Prefix), checkID("overruled.source", o.Source))
	}
	if refused != nil {
		return Result{Err: refused}
	}
	return a.updateVM(op.ID, func(vm *VM) { vm.Overruled = append([]Overruled(nil), op.Overruled...) })
}

// updateVM changes a VM if it still exists. These ops come in batches, which must not fail because one VM was forgotten meanwhile.
func (a *applier) updateVM(id string, update func(*VM)) Result {
	old, known := table.Get(&a.vms, []byte(id))
	if !known {
		return Result{}
	}
	vm := *old
	update(&vm)
	if equalVMs(old, &vm) {
		return Result{VM: old}
	}
	return Result{VM: a.changeVM(old, &vm, EventVMObserved)}
}
