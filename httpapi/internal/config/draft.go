package config

import (
	"context"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/fleetconfig"
	"github.com/palisade/palisade/internal/state/objects"
)

const sealTimeout = 5 * time.Second

// draft is an api.Backend that applies commands to a private copy of the state, and collects their ops. Copying the struct saves a
// checkpoint.
type draft struct {
	api.Backend
	server *api.Shared

	view      *fsm.View
	ops       []fsm.Op   // with their secrets in plain text, as the leader expects them
	lastBlock *fsm.Block // the result of the last op

	hasSecrets    bool          // the present request can have secrets
	secretChanged bool          // one of them differs from the stored one
	unavailable   *wire.Problem // why the leader could not be asked about them
}

// View implements api.Backend.
func (d *draft) View() *fsm.View { return d.view }

// ReadIndex implements api.Backend. A draft always has all of its own writes.
func (d *draft) ReadIndex(context.Context) (uint64, error) { return d.view.Index(), nil }

// Propose implements api.Backend.
func (d *draft) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	c.Time = d.server.Clock()
	ops := []fsm.Op{c.Op}
	if batch, ok := c.Op.(fsm.Batch); ok {
		ops = batch.Ops
	}
	if d.hasSecrets {
		sealed, err := d.seal(ctx, &c)
		if err != nil {
			return fsm.Result{}, err
		}
		if sealed.Refused != nil {
			return fsm.Result{Err: sealed.Refused}, nil //nolint:nilerr // a refusal is a result
		}
		d.secretChanged = d.secretChanged || sealed.SecretChanged
	}
	result := d.try(c)
	if result.Err == nil {
		d.view, d.ops = d.view.After(c), append(d.ops, ops...)
		d.lastBlock = result.Block
	}
	return result, nil
}

// try also checks the limit of the kind. The leader would check each op of the batch alone, and so miss that they exceed it together.
func (d *draft) try(c fsm.Command) fsm.Result {
	if put, ok := c.Op.(fsm.PutObject); ok {
		if kind, declared := objects.Lookup(put.Kind); declared {
			if refused := d.view.CheckRoom(put, kind.LimitIn(d.view)); refused != nil {
				return fsm.Result{Err: refused}
			}
		}
	}
	result, _ := d.view.Try(c)
	result.Err = refusalOf(result)
	return result
}

// seal replaces a command by the one that the leader would append to the log.
func (d *draft) seal(ctx context.Context, c *fsm.Command) (*fleetconfig.Sealed, error) {
	question, err := fsm.MarshalCommand(*c)
	if err != nil {
		return nil, err
	}
	fleet := d.server.Fleet()
	answer, err := api.AskOneFor(ctx, fleet, sealTimeout, fleetconfig.AskSeal, question, fleet.Leader())
	switch {
	case err != nil:
		d.unavailable = api.Refuse(wire.CodeNoQuorum, "the leader, which compares secrets, %s; nothing was changed", err)
	case answer == nil:
		d.unavailable = api.Refuse(wire.CodeUpgrade,
			"the leader can't compare secrets: it lacks the seal key; nothing was changed")
	default:
		if answer.Refused == nil {
			*c, err = fsm.UnmarshalCommand(answer.Command)
		}
		return answer, err
	}
	return nil, fsm.ErrUnavailable
}

// add adds an op for which there is no route.
func (d *draft) add(ctx context.Context, op fsm.Op) *wire.Problem {
	result, err := d.Propose(ctx, d.server.Command(ctx, "", op))
	if err != nil {
		return api.Refuse(wire.CodeInternal, "%s", err)
	}
	if result.Err != nil {
		return api.Refusal(result.Err, nil)
	}
	return nil
}

// refusalOf returns why a command, or an op of its batch, was refused.
func refusalOf(result fsm.Result) *fsm.Error {
	for _, item := range result.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return item.Err
		}
	}
	return result.Err
}

// batch returns the ops as one transaction, which is refused if anything that it changes has another revision than in base.
func (d *draft) batch(base *fsm.View) fsm.Batch {
	// Only the first op on each thing has a condition. Later ones would need the batch's own log index.
	seen := map[any]bool{}
	once := func(thing any, revision uint64) uint64 {
		if seen[thing] {
			return 0
		}
		seen[thing] = true
		return revision
	}
	ofObject := func(kind, id string) uint64 {
		if o, found := base.Object(kind, id); found {
			return once(o, o.Revision)
		}
		return 0
	}
	ofBlock := func(id string) uint64 {
		if b, found := base.Block(id); found {
			return once(b, b.Revision)
		}
		return 0
	}
	batch := fsm.Batch{Atomic: true}
	for _, op := range d.ops {
		switch typed := op.(type) {
		case fsm.PutObject:
			typed.IfRevision = ofObject(typed.Kind, typed.ID)
			op = typed
		case fsm.DeleteObject:
			typed.IfRevision = ofObject(typed.Kind, typed.ID)
			op = typed
		case fsm.LiftBlock:
			typed.IfRevision = ofBlock(typed.ID)
			op = typed
		case fsm.PatchBlock:
			typed.IfRevision = ofBlock(typed.ID)
			op = typed
		case fsm.PutSettings:
			typed.IfRevision = base.Settings().Revision
			op = typed
		case fsm.DescribeList:
			if list, _, found := base.List(typed.Name); found {
				typed.IfRevision = once(list, list.Revision)
			}
			op = typed
		}
		batch.Ops = append(batch.Ops, op)
	}
	return batch
}
