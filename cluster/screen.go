package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/palisade/palisade/cluster/apply"
	"github.com/palisade/palisade/fsm"
)

// screen checks commands before the leader appends them, because the state machine can't check everything: it does not know, for example,
// which voters answer. refused has the reason for each refused command. screened has the commands with their secrets encrypted. If a
// command retires a node, raft's members do not change until release is called. The caller must always call release. The error is that of
// ctx, or means that this leader can't encrypt.
func (c *Cluster) screen(ctx context.Context, r *running, cmds []fsm.Command) (screened []fsm.Command, refused []*fsm.Error,
	release func(), err error) {
	screened, refused, release = cmds, make([]*fsm.Error, len(cmds)), func() {}
	gone := map[string]bool{} // nodes that the commands up to here retire
	for i, cmd := range cmds {
		ops := []fsm.Op{cmd.Op}
		if b, ok := cmd.Op.(fsm.Batch); ok {
			ops = b.Ops
		}
		for j, op := range ops {
			switch op := op.(type) {
			case fsm.FormFleet, fsm.BeginEpoch:
				refused[i] = &fsm.Error{Code: fsm.CodeConflict, Field: "op",
					Detail: "a running fleet can't be formed, recovered or restored: use palisade init, recover or restore on a node whose agent is stopped"}
			case fsm.RetireNode:
				if len(gone) == 0 {
					if release, err = r.holdMembers(ctx); err != nil {
						return nil, nil, func() {}, err
					}
				}
				gone[op.ID] = true
				if why := c.mayRetire(ctx, r, op.ID, gone); why != nil && refused[i] == nil {
					refused[i] = why
				}
			case fsm.ReplaceSealKey:
				staged, why := c.stageSealKey(ctx, r, op.Generation)
				screened, refused[i] = withOp(screened, i, j, staged), cmp.Or(refused[i], why)
			default:
				if c.opts.Screen == nil {
					continue
				}
				instead, why, err := c.opts.Screen(op)
				if err != nil {
					return nil, nil, release, err
				}
				refused[i] = cmp.Or(refused[i], why)
				if instead != nil {
					screened = withOp(screened, i, j, instead)
				}
			}
		}
	}
	return screened, refused, release, nil
}

// withOp returns the commands with op as the j-th op of the i-th command. cmds is not changed.
func withOp(cmds []fsm.Command, i, j int, op fsm.Op) []fsm.Command {
	cmds = slices.Clone(cmds)
	if b, ok := cmds[i].Op.(fsm.Batch); ok {
		b.Ops = slices.Clone(b.Ops)
		b.Ops[j] = op
		op = b
	}
	cmds[i].Op = op
	return cmds
}

// mayRetire refuses to retire a voter if the remaining ones could not commit anything. The other nodes refuse a node as soon as the state
// has it as retired, before raft has removed its vote. So the remaining voters must commit that removal alone, and those that answer must
// be a majority of all voters.
func (c *Cluster) mayRetire(ctx context.Context, r *running, id string, gone map[string]bool) *fsm.Error {
	no := func(format string, args ...any) *fsm.Error {
		return &fsm.Error{Code: fsm.CodeConflict, Field: "id", Detail: fmt.Sprintf(format, args...)}
	}
	if id == c.id {
		return no("node %s leads the fleet: drain it, and retire it once another node leads", id)
	}
	voters := apply.VotersIn(r.servers())
	if !slices.Contains(voters, id) {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool {
		n, ok := c.store.View().Node(voter)
		return gone[voter] || ok && !n.Member()
	})
	if answering := len(c.answering(ctx, left)); answering <= len(voters)/2 {
		return no("node %s is one of %d voters, and of the others %d answer: without it the fleet could not commit anything; "+
			"drain it, and retire it once another node votes in its place "+
			"(a fleet that has lost its quorum: palisade recover)", id, len(voters), answering)
	}
	return nil
}

// holdMembers keeps raft's members unchanged until release is called.
func (r *running) holdMembers(ctx context.Context) (release func(), err error) {
	select {
	case r.changing <- struct{}{}:
		return func() { <-r.changing }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
