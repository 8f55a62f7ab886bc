package fsm

import "fmt"

// FinishUpgrade makes Format the format of the log. From then on, no node can return to a build that does not read it. View.Readable
// refuses the op while a node has such a build.
type FinishUpgrade struct {
	Format uint32 `pb:"1" audit:"format"`
}

func (op FinishUpgrade) apply(a *applier) Result {
	f, refused := a.changedFleet()
	switch {
	case refused != nil:
		return Result{Err: refused}
	case op.Format <= f.Format:
		return Result{Fleet: f.public()}
	}
	f.Format = op.Format
	return Result{Fleet: a.putFleet(f, EventFleetUpgraded)}
}

// Format returns the format of the log, which is the highest that an entry has needed so far. A build that does not read it can't join
// this fleet.
func (v *View) Format() uint32 { return max(v.format, 1) }

// Writes returns the highest format that new entries may have. This is the format of the log, which only FinishUpgrade raises: until then,
// each node can return to the build that it had before. If the state has no nodes, because it has not received them from the fleet yet,
// Writes returns the highest format that this build reads.
func (v *View) Writes() uint32 {
	for range v.Members() {
		return v.Format()
	}
	return Format
}

// AllowedSendersAddUp reports whether the fleet's upgrade to FormatAllowedSendersAddUp is final.
func (v *View) AllowedSendersAddUp() bool { return v.Writes() >= FormatAllowedSendersAddUp }

func (n *Node) reads() uint32 { return max(n.Format, 1) }

// Upgrade describes how far an upgrade of the fleet is.
type Upgrade struct {
	From, To uint32  // the format of the log, and the highest that a node reads; equal if there is nothing to finish
	Behind   []*Node // the nodes that do not read To
}

// Upgrade returns how far the upgrade of the fleet is.
func (v *View) Upgrade() Upgrade {
	to := v.Format()
	for n := range v.Members() {
		to = max(to, n.reads())
	}
	return Upgrade{v.Format(), to, v.behind(to)}
}

// behind returns the members that do not read a format.
func (v *View) behind(format uint32) (nodes []*Node) {
	for n := range v.Members() {
		if n.reads() < format {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Readable returns nil if the op may be proposed now. Otherwise it returns a refusal with CodeUpgrade that names the nodes whose builds
// can't read the op, or says that the upgrade must be finished first. It takes into account what a proposal does below Floor: it waits for
// the raise, or uses InLogFormat.
func (v *View) Readable(op Op) *Error {
	if v.RaiseDue() && FormatOf(op) <= Floor {
		return nil
	}
	op = v.InLogFormat(op)
	return v.ReadableFormat(op, FormatOf(op))
}

// ReadableFormat returns nil if an op that needs a format may be appended to the log as it is, and otherwise a refusal as Readable does.
// An entry that a node can't read would halt its state machine, so the leader asks before it appends one.
func (v *View) ReadableFormat(op Op, needed uint32) *Error {
	writes := v.Writes()
	if v.WaitsBelowFloor() && (needed > writes || !admitsBelowFloor(op)) {
		return v.refusedBelowFloor()
	}
	if needed <= writes {
		return nil
	}
	if behind := v.behind(needed); len(behind) > 0 {
		return &Error{CodeUpgrade, "",
			fmt.Sprintf("this needs command format %d, which these nodes do not read yet: %s; upgrade them first, nothing was written",
				needed, describeBuilds(behind))}
	}
	if _, finish := op.(FinishUpgrade); finish {
		return nil
	}
	return &Error{CodeUpgrade, "", fmt.Sprintf(`this needs command format %d, and the fleet writes format %d until its upgrade is final: `+
		`run "palisade upgrade finish" first, after which no node can go back to the earlier version; nothing was written`, needed, writes)}
}

// describeBuilds lists nodes with the formats and versions of their builds.
func describeBuilds(nodes []*Node) string {
	var all []string
	for _, n := range nodes {
		version := ""
		if n.Version != "" {
			version = ", version " + n.Version
		}
		all = append(all, fmt.Sprintf("%s (reads %d%s)", n.ID, n.reads(), version))
	}
	return listed(all)
}
