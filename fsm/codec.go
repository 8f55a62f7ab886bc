package fsm

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// ops gives each op its number in the log. Numbers are never used again for anything else. 13 and 14 have not been used yet; numbers up
// to 15 make an entry one byte shorter than higher ones.
func ops() map[schema.Number]any {
	return map[schema.Number]any{
		1: AddBlock{}, 2: LiftBlock{}, 8: PatchBlock{}, 9: FireBlock{}, 10: LiftReason{},
		3: DeclareVM{}, 4: ObserveVM{}, 53: ForgetVM{}, 100: ArchiveVM{}, 101: ReplaceVM{}, 102: ConfirmVM{},
		5: PutNode{}, 6: PutProtected{}, 7: DeleteProtected{}, 11: PutAccount{}, 12: PutSettings{},
		15: Batch{},
		16: BeginList{}, 17: AddListChunk{}, 18: CommitList{}, 19: AbortList{}, 20: PatchList{}, 21: DeleteList{}, 22: DescribeList{},
		23: FormFleet{}, 24: CreateJoinToken{}, 25: DeleteJoinToken{}, 26: AdmitNode{}, 27: RenewNode{}, 28: ConfirmNode{},
		29: StartCA{}, 30: FinishCA{}, 31: AddGossipKey{}, 32: UseGossipKey{}, 33: RemoveGossipKey{},
		34: DrainNode{}, 35: RetireNode{}, 36: BeginEpoch{}, 37: SettleEpoch{}, 38: FinishUpgrade{},
		108: MarkRemote{}, 125: ResetTime{}, 103: RestoreFormerOwners{},
		40: CreateToken{}, 41: DeleteToken{}, 42: PutUser{}, 43: DeleteUser{},
		44: CreateSession{}, 45: TouchSession{}, 46: EndSessions{}, 47: RefusedLogins{},
		48: PutCodes{}, 49: TouchToken{}, 115: RotateToken{}, 116: FinishRotation{}, 117: TouchOldSecret{},
		52: ReportIncident{}, 54: PutObject{}, 55: DeleteObject{},
		56: Unblock{}, 57: UndoUnblock{}, 58: ResumeBlock{}, 59: AssignAddresses{}, 60: OverruleAddresses{},
		70:  ReplaceSealKey{},
		110: GrantExemption{}, 111: EndExemption{}, 112: MoveExemptions{}, 113: RestoreExemption{}, 114: ChangeExemption{},
	}
}

// record is one object of the state with its kind. Records are hashed for the state hash, and snapshots consist of them.
type record any

// records gives each kind of record its number. Numbers are never used again for anything else.
func records() map[schema.Number]any {
	return map[schema.Number]any{
		1: header{}, 2: Node{}, 3: VM{}, 4: Block{}, 5: Protected{}, 9: Account{}, 10: List{}, 11: listBlock{}, 12: uploadRecord{},
		16: Fleet{}, 17: JoinToken{}, 20: Token{}, 21: User{}, 22: Session{}, 23: Object{}, 24: Exemption{},
		6: resultRecord{}, 7: itemRecord{}, 8: eventRecord{}, 13: auditLine{}, 15: trailer{},
	}
}

// codec is the schema of the log, the state hash, snapshots and the audit. It comes from the tags of the types.
var codec = sync.OnceValue(func() *schema.Schema { //nolint:gochecknoglobals // plans made from the tags, which never change
	s := schema.New()
	schema.Words(s, "kind", kinds())
	schema.Words(s, "direction", directions())
	schema.Words(s, "state of a block", []BlockState{BlockPending, BlockActive, BlockLifted, BlockEnded})
	schema.Words(s, "state of a VM", []VMState{VMDeclared, VMRunning, VMMigrating, VMStopped, VMLost, VMGone})
	schema.Words(s, "phase", phases())
	schema.Words(s, "migration phase", migrationPhases())
	schema.Words(s, "source guard", antiSpoofingModes())
	schema.Words(s, "use of an address", addressUses())
	schema.Words(s, "state of a node", nodeStates())
	schema.Words(s, "state of an authority", caStates())
	schema.Words(s, "state of a gossip key", gossipKeyStates())
	schema.Words(s, "way to an epoch", epochHows())
	schema.Words(s, "scope", Scopes())
	schema.Words(s, "event type", eventTypes())

	schema.Check(s, func(p *netip.Prefix) error { return refusal(CheckPrefix("", *p)) })
	schema.Check(s, (*Block).checkStored)
	schema.Check(s, (*Protected).checkStored)
	schema.Check(s, (*List).checkStored)
	schema.Check(s, (*Fleet).checkStored)
	schema.Check(s, (*JoinToken).checkStored)
	schema.Check(s, (*eventRecord).checkStored)

	schema.Cases[Op](s, ops())
	schema.Cases[record](s, records())
	schema.Add[entry](s)
	return s
})

// refusal converts an *Error to an error, so that a nil pointer becomes a nil error.
func refusal(e *Error) error {
	if e == nil {
		return nil
	}
	return e
}

// Checks for the objects of a snapshot, in addition to those that follow from their tags.

func (b *Block) checkStored() error {
	if b.ID == "" || b.Target.given() != 1 {
		return fmt.Errorf("has block %s without one target", quote(b.ID))
	}
	if b.State == BlockPending && b.StartsAt.IsZero() {
		return fmt.Errorf("has pending block %s without a start", b.ID)
	}
	return nil
}

func (g *Protected) checkStored() error {
	if (g.VM == "") != g.Prefix.IsValid() {
		return errors.New("has a guard without one prefix or VM")
	}
	return nil
}

func (l *List) checkStored() error {
	if l.Size < 0 || l.Size > MaxListPrefixes {
		return fmt.Errorf("has list %s of %d prefixes", quote(l.Name), uint(l.Size))
	}
	return nil
}

func (f *Fleet) checkStored() error {
	if f.ID == "" {
		return errors.New("has no fleet")
	}
	for _, c := range f.CAs {
		if c.State == "" {
			return errors.New("has an authority without a state")
		}
	}
	for _, k := range f.GossipKeys {
		if k.State == "" {
			return errors.New("has a gossip key without a state")
		}
	}
	return nil
}

func (t *JoinToken) checkStored() error {
	if t.ID == "" {
		return errors.New("has a join token without an id")
	}
	return nil
}

func (e *eventRecord) checkStored() error {
	if e.object() == nil {
		return errors.New("has an event without an object")
	}
	return nil
}
