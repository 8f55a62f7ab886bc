package quota

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
)

const (
	judgeEvery = 10 * time.Second
	// judgePause keeps a billing system that sets thousands of quotas from causing a round for each.
	judgePause = 500 * time.Millisecond
	askTimeout = 2 * time.Second
	// The actor and the reason of the blocks that are made when a quota is used up.
	actor, reason = "quota:used-up", "quota"
	gigabyte      = 1e9
)

// judge compares the sums of all nodes with the quotas, and does what these say. It runs on the leader.
type judge struct{ node feature.Node }

// Run works until ctx ends.
func (j *judge) Run(ctx context.Context) error {
	wait := j.node.Waiter(func(e *fsm.Event) bool { return e.Object != nil && e.Object.Kind == fsm.ObjectQuota })
	for ctx.Err() == nil {
		next := time.Duration(0)
		some, err := j.round(ctx)
		if err != nil && ctx.Err() == nil {
			j.node.Log.Warn("traffic quotas are not carried out; trying again", "err", err)
		}
		if some || err != nil {
			next = judgeEvery
		}
		if loop.Sleep(ctx, judgePause) {
			wait(ctx, next)
		}
	}
	return nil
}

// standing has the blocks and incidents that a target's quota has caused and that are still in force.
type standing struct {
	blocks    []*fsm.Block
	incidents []*fsm.Object
}

// round checks every quota once. some reports whether there are any.
func (j *judge) round(ctx context.Context) (some bool, failed error) {
	view := j.node.View()
	quotas, done := loadAll(view), standingOf(view)
	var answers map[string]*usedAnswer
	if len(quotas) > 0 {
		answers = feature.AskAll(ctx, &j.node, askTimeout, askUsed, struct{}{})
	}
	now := j.node.Now()
	for _, q := range quotas {
		vm, known := view.VM(q.vm)
		switch {
		case q.vm != "" && !known: // the VM's id may be used again
			failed = errors.Join(failed, j.commit(ctx, fsm.DeleteObject{Kind: fsm.ObjectQuota, ID: q.id, IfRevision: q.revision}))
			continue
		case known && vm.State == fsm.VMGone && feature.Successor(view, vm.ID) != vm.ID:
			continue
		case known && vm.State == fsm.VMGone: // its block stays for a VM that replaces it
		default:
			failed = errors.Join(failed, j.carryOut(ctx, view, q, q.used(answers, now), done[q.target()], now))
		}
		delete(done, q.target())
	}
	for _, s := range done {
		failed = errors.Join(failed, j.commit(ctx, s.end(now, true, true)...))
	}
	return len(quotas) > 0, failed
}

func standingOf(view *fsm.View) map[fsm.Target]standing {
	done := map[fsm.Target]standing{}
	for b := range view.Blocks("") {
		if b.Actor == actor && !b.State.Over() {
			done[b.Target] = standing{blocks: append(done[b.Target].blocks, b)}
		}
	}
	for o, i := range feature.Objects[incident.Incident](view, incident.Object) {
		if i.Ended == nil && (i.Kind == incident.QuotaNear || i.Kind == incident.QuotaUsed) {
			t := fsm.Target{VM: i.VM}
			if i.VM == "" {
				t.Account = i.Owner
			}
			done[t] = standing{done[t].blocks, append(done[t].incidents, o)}
		}
	}
	return done
}

// end returns the ops that lift the blocks, end the incidents, or both.
func (s standing) end(now time.Time, blocks, incidents bool) (ops []fsm.Op) {
	for _, b := range s.blocks {
		if blocks {
			ops = append(ops, fsm.LiftBlock{ID: b.ID})
		}
	}
	for _, o := range s.incidents {
		if i, ok := feature.ReadObject[incident.Incident](o); ok && incidents {
			i.Ended = new(now.UTC())
			ops = append(ops, feature.PutObject(incident.Object, o.ID, i, o.Revision))
		}
	}
	return ops
}

// used adds up the answers of the nodes. A node that is silent can't lower a sum that was known before.
func (q *quota) used(answers map[string]*usedAnswer, now time.Time) uint64 {
	key, sum := q.keyAt(now), traffic{}
	for _, a := range answers {
		if of := a.Of[q.id]; of.Key == key {
			sum = sum.plus(of.traffic)
		}
	}
	return q.atLeast(key, q.counted(sum))
}

func (q *quota) atLeast(key sumKey, used uint64) uint64 {
	if q.Reached.Sum == key {
		return max(used, q.Reached.Bytes)
	}
	return used
}

// kindAt returns the kind of incident for a sum, "" if there is none.
func kindAt(used, allowed uint64) string {
	switch {
	case used >= allowed:
		return incident.QuotaUsed
	case used >= allowed-allowed/5:
		return incident.QuotaNear
	}
	return ""
}

// consequence describes the block for a used-up quota, "" if there is none. If the description changes, the block is replaced.
func (q *quota) consequence(p period) string {
	if q.Then == thenBill {
		return ""
	}
	return fmt.Sprint(q.Then, " ", q.Rate, " until ", p.end.Unix())
}

// carryOut updates the incident and the block of a quota. It changes them only if the level reached, the period or the consequence has
// changed, so a block that an admin has lifted stays lifted.
func (j *judge) carryOut(ctx context.Context, view *fsm.View, q *quota, used uint64, done standing, now time.Time) error {
	p, before := q.periodAt(now), q.Reached
	q.Reached = reached{}
	if kind := kindAt(used, q.allowed(p)); kind != "" {
		q.Reached = reached{Sum: q.keyAt(now), Bytes: used, Kind: kind}
	}
	if q.Reached.Kind == incident.QuotaUsed {
		q.Reached.Then = q.consequence(p)
	}
	newKind := q.Reached.Kind != before.Kind || q.Reached.Sum != before.Sum
	stored, _ := feature.GetObject[quota](view, fsm.ObjectQuota, q.id)
	if !newKind && q.Reached.Then == before.Then {
		if q.Reached = before; slices.Equal(stored.VMs, q.VMs) {
			return nil
		}
		return j.commit(ctx, q.put()) // store the list of VMs, which the next reinstallation copies
	}
	ops := done.end(now, true, newKind)
	if newKind && q.Reached.Kind != "" {
		i := incident.Incident{
			VM: q.vm, Owner: q.owner, Kind: q.Reached.Kind, Began: now.UTC(), Peak: float64(used) / gigabyte,
			Ceiling: float64(q.allowed(p)) / gigabyte,
		}
		if vm, known := view.VM(q.vm); known {
			i.Name, i.Node = vm.Name, vm.Node
		}
		ops = append(ops, feature.PutObject(incident.Object, incident.ID(now, q.id, i.Kind), i, 0))
	}
	if q.Reached.Then != "" {
		block := q.block(p)
		if res, _ := view.Try(fsm.Command{Actor: actor, Time: now, Op: block}); res.Err != nil {
			q.Reached.Refused = res.Err.Detail
		} else if q.Reached.Refused = view.LeftToPeople(block); q.Reached.Refused == "" {
			ops = append(ops, block)
		}
	}
	return j.commit(ctx, append(ops, q.put())...)
}

// block returns the block for a quota that is used up. It ends with the period, also if no leader is there to lift it.
func (q *quota) block(p period) fsm.AddBlock {
	op := fsm.AddBlock{Target: q.target(), Kind: fsm.Drop, Reason: reason, EndsAt: p.end, Note: "the traffic quota is used up"}
	if q.Then == thenLimit {
		op.Kind, op.Rate, op.PublicOnly = fsm.Limit, fsm.Rate{Bits: q.Rate}, true
	}
	return op
}

func (j *judge) commit(ctx context.Context, ops ...fsm.Op) error {
	_, err := j.node.Commit(ctx, actor, ops...)
	return err
}
