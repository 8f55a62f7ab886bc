package fsm

import (
	"fmt"
	"slices"
)

// Floor is the oldest data format that this build writes. It still reads all older formats.
//
// A fleet with an older format is upgraded ("raised") to Floor before the first write; see cluster/floor.go. That has to wait while any
// member runs a build that can't read Floor. Until then, the fleet accepts only the ops that admitsBelowFloor lists.
const Floor = 18

// FloorRelease is the first release that reads Floor.
const FloorRelease = "0.11.0"

// BelowFloor returns the members whose builds do not read Floor.
func (v *View) BelowFloor() []*Node { return v.behind(Floor) }

// HeldBelowFloor reports whether the log can't be raised to Floor yet, because of the members that BelowFloor returns.
func (v *View) HeldBelowFloor() bool { return v.Writes() < Floor && len(v.BelowFloor()) > 0 }

// RaiseDue reports whether the log is below Floor although all members read it.
func (v *View) RaiseDue() bool { return v.Writes() < Floor && len(v.BelowFloor()) == 0 }

// refusedBelowFloor returns the refusal of an op in a log that is held below Floor.
func (v *View) refusedBelowFloor() *Error {
	return &Error{CodeUpgrade, "", fmt.Sprintf("this version can't do that while nodes run a release before %s: %s; "+
		"upgrade them to %[1]s first, or retire them; nothing was written", FloorRelease, describeBuilds(v.BelowFloor()))}
}

// Objects of these kinds exist only for their audit records. No build reads their JSON.
const (
	ObjectDownload       = "download"
	ObjectRequest        = "request"
	ObjectRoutineRequest = "routine-request"
)

// admitsBelowFloor reports whether old builds understand an op whose format they read. That is true for all but the objects of features:
// the format of an op says nothing about the JSON in it. Bypasses, downloads and requests must always be recorded, and a
// bypass's object has never changed.
func admitsBelowFloor(op Op) bool {
	switch op := op.(type) {
	case Batch:
		return !slices.ContainsFunc(op.Ops, func(op Op) bool { return !admitsBelowFloor(op) })
	case PutObject:
		return slices.Contains([]string{ObjectPassive, ObjectDownload, ObjectRequest, ObjectRoutineRequest}, op.Kind)
	}
	return true
}

// InLogFormat returns op in a form that a log below Floor takes, if the op is needed to get out of that state or to unblock: a node
// reports its version, a user logs in, and a block is lifted. Only details that nothing depends on are left out. Other ops are returned as
// they are.
func (v *View) InLogFormat(op Op) Op {
	if v.Format() >= Floor {
		return op
	}
	fits := func(op Op) bool { return FormatOf(op) <= v.Writes() }
	switch op := op.(type) {
	case PutNode:
		if !fits(PutNode{Node{AssignableGateways: op.Node.AssignableGateways}}) {
			op.Node.AssignableGateways = nil
		}
		if !fits(op) {
			op.Node.IDScopes = nil
		}
		return op
	case CreateSession:
		if !fits(op) {
			op.DisplayName = ""
		}
		if !fits(op) {
			op.Note = false
		}
		return op
	case Unblock:
		switch {
		case fits(op), !op.Until.IsZero(), op.Duration != 0, len(op.Only) > 0, op.Note != "":
		case op.At.IsZero():
			return LiftBlock{ID: op.ID, IfRevision: op.IfRevision}
		default:
			return PatchBlock{ID: op.ID, IfRevision: op.IfRevision, EndsAt: &op.At}
		}
	}
	return op
}
