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

// WaitsBelowFloor reports whether the log can't be raised to Floor yet, because of the members that BelowFloor returns.
func (v *View) WaitsBelowFloor() bool { return v.Writes() < Floor && len(v.BelowFloor()) > 0 }

// RaiseDue reports whether the log is below Floor although all members read it.
func (v *View) RaiseDue() bool { return v.Writes() < Floor && len(v.BelowFloor()) == 0 }

// refusedBelowFloor returns the refusal of an op in a log that waits below Floor.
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

// InLogFormat returns a node's report of its version in a form that a log below Floor takes, because the raise waits for these reports.
// Only details that nothing depends on are left out. Other ops are returned as they are.
func (v *View) InLogFormat(op Op) Op {
	report, isReport := op.(PutNode)
	if !isReport || v.Format() >= Floor {
		return op
	}
	if FormatOf(PutNode{Node{AssignableGateways: report.Node.AssignableGateways}}) > v.Writes() {
		report.Node.AssignableGateways = nil
	}
	if FormatOf(report) > v.Writes() {
		report.Node.IDScopes = nil
	}
	return report
}
