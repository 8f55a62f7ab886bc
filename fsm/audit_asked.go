package fsm

// askedFor returns what the audit records about a refused op: the action (the same as for an accepted one), the name of the object, and a
// struct with audit tags if the op has more to say. Ops that nodes and the schedule propose by themselves have no action.
func askedFor(op Op) (action, name string, asked any) {
	switch op := op.(type) {
	case AddBlock:
		return "block.add", "", &op
	case LiftBlock:
		return "block.lift", op.ID, nil
	case LiftReason:
		return "block.lift", "", &op
	case Unblock:
		return "block.lift", op.ID, &op
	case UndoUnblock:
		return "block.start", op.ID, nil
	case ResumeBlock:
		return "block.start", op.ID, &op
	case PatchBlock:
		return "block.change", op.ID, &op
	case GrantExemption:
		return "exemption.grant", "", &op
	case ChangeExemption:
		return "exemption.change", op.ID, &op
	case EndExemption:
		return "exemption.end", op.ID, nil
	case DeclareVM:
		return "vm.declare", op.ID, &op
	case ReplaceVM:
		return "vm.declare", op.ID, nil
	case ConfirmVM:
		return "vm.declare", op.ID, nil
	case RestoreFormerOwners:
		return "vm.declare", op.ID, nil
	case ForgetVM:
		return "vm.forget", op.ID, nil
	case PutAccount:
		return "account.put", op.ID, &op
	case PutProtected:
		return "guard.put", Target{Prefix: op.Prefix, VM: op.VM}.String(), &op
	case DeleteProtected:
		return "guard.delete", Target{Prefix: op.Prefix, VM: op.VM}.String(), nil
	case PutSettings:
		return "settings.put", "", &op
	case CommitList:
		return "list.put", "", nil
	case PatchList:
		return "list.put", op.Name, nil
	case DescribeList:
		return "list.put", op.Name, nil
	case DeleteList:
		return "list.delete", op.Name, nil
	case PutObject:
		op.Data = redactData(op.Kind, op.Data)
		return "object.put", op.Kind + "/" + op.ID, &op
	case DeleteObject:
		return "object.delete", op.Kind + "/" + op.ID, nil
	case Batch:
		return "batch", "", nil
	case FormFleet:
		return "fleet.form", op.ID, nil
	case StartCA:
		return "fleet.start_ca", op.CA.ID, nil
	case AddGossipKey:
		return "fleet.rotate_gossip_key", op.Key.ID, nil
	case ReplaceSealKey:
		return "fleet.rotate_seal_key", "", &op
	case CreateJoinToken:
		return "join_token.create", op.ID, &op
	case DeleteJoinToken:
		return "join_token.delete", op.ID, nil
	case AdmitNode:
		return "node.admit", op.Node.ID, &op
	case DrainNode:
		if op.Undo {
			return "node.undrain", op.ID, nil
		}
		return "node.drain", op.ID, nil
	case MarkRemote:
		return "node.set", op.ID, &op
	case RetireNode:
		return "node.retire", op.ID, &op
	case BeginEpoch:
		return "fleet." + string(op.How), op.Fleet, nil
	case ResetTime:
		return "fleet.reset_time", "", nil
	case SettleEpoch:
		return "fleet.settle", "", nil
	case FinishUpgrade:
		return "fleet.finish_upgrade", "", &op
	case CreateToken:
		return "token.create", op.Name, &op
	case RotateToken:
		return "token.rotate", op.Name, &op
	case FinishRotation:
		return "token.finish_rotation", op.Name, nil
	case DeleteToken:
		return "token.delete", op.Name, nil
	case PutUser:
		return "user.put", op.Name, &op
	case PutCodes:
		return "user.put", op.User, nil
	case DeleteUser:
		return "user.delete", op.Name, nil
	case CreateSession:
		return "session.login", op.ID, &op
	case EndSessions:
		return "session.end", op.ID, &op
	case RefusedLogins:
		return "session.login", "", nil
	}
	return "", "", nil
}
