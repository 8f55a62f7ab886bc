package fsm

// FormatOf returns the lowest command format that can express an op.
func FormatOf(op Op) uint32 {
	if b, ok := op.(Batch); ok {
		least := uint32(1)
		for _, o := range b.Ops {
			least = max(least, FormatOf(o))
		}
		return least
	}
	return max(1, newOp(op), nextFormat(op))
}

// newOp returns the format that added an op or one of its values, 0 for those of format 1. Fields that were added later have "since" in
// their tags.
func newOp(op Op) uint32 {
	var scope Scope
	switch op := op.(type) {
	case nil:
		return 0
	case ObserveVM:
		if op.Phase == PhaseRemoved {
			return 2
		}
	case DeclareVM:
		if op.SourceGuard == SourceReport {
			return max(13, codec().Since(op))
		}
	case ForgetVM:
		return max(2, codec().Since(op))
	case ArchiveVM, ReplaceVM, ConfirmVM:
		return 12
	case PutObject, DeleteObject:
		return 3
	case PutCodes, TouchToken:
		return 4
	case Unblock, UndoUnblock, ResumeBlock:
		return max(9, codec().Since(op))
	case AssignAddresses, OverruleAddresses:
		return 10
	case ReplaceSealKey:
		return 11
	case AddBlock:
		if op.PublicOnly && (op.Kind == Ports || op.Target.AllVMs) {
			return max(9, codec().Since(op))
		}
		if op.Kind == Gate {
			return max(6, codec().Since(op))
		}
	case GrantExemption, ChangeExemption, EndExemption, MoveExemptions, RestoreExemption:
		return 13
	case RotateToken, FinishRotation, TouchOldSecret:
		return 13
	case RestoreFormerOwners:
		return 19
	case ResetTime:
		return 16
	case MarkRemote:
		return 12
	case FinishUpgrade:
		return max(5, op.Format)
	case CreateToken:
		scope = op.Scope
	case PutUser:
		scope = op.Scope
	case CreateSession:
		scope = op.Scope
	}
	since := codec().Since(op)
	switch scope {
	case ScopeAuditor:
		return max(since, 4)
	case ScopeReporter:
		return max(since, 7)
	case ScopeBlocker:
		return max(since, 9)
	case ScopeSupport:
		return max(since, 20)
	default:
		return since
	}
}
