package fsm

// MarkRemote sets or clears Membership.Remote. It is refused with CodeConflict if no node would be left that can vote.
type MarkRemote struct {
	ID     string `pb:"1,intern"`
	Remote bool   `pb:"2" audit:"remote"`
}

func (op MarkRemote) apply(a *applier) Result {
	old, refused := a.member(op.ID)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case old.Remote == op.Remote:
		return Result{Node: old}
	case op.Remote && !a.otherActive(op.ID):
		return Result{Err: &Error{CodeConflict, "id", "no other node is left that could be a voter, so node " + op.ID + " can't be remote"}}
	}
	node := *old
	node.Remote = op.Remote
	return Result{Node: a.changeNode(old, &node, EventNodeMarked)}
}
