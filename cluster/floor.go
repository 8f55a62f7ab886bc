package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/floor"
)

// raiseAgain is the longest pause between two attempts to raise a log that is below fsm.Floor.
const raiseAgain = 2 * time.Second

// keepFloor raises the log to fsm.Floor as soon as all members read that, without waiting for a write. It returns once the log has that
// format, or ctx ends. Every node does this, because the leader may have a build that does not.
func (c *Cluster) keepFloor(ctx context.Context) {
	select {
	case <-c.ready:
	case <-ctx.Done():
		return
	}
	for w := c.store.Watch(c.store.View().Index()); ctx.Err() == nil && c.store.View().Format() < fsm.Floor; {
		if err := c.raise(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("the log can't be raised to the format that this version needs; trying again", "format", fsm.Floor, "err", err)
		}
		wait, cancel := context.WithTimeout(ctx, raiseAgain)
		nextMembers(wait, w)
		cancel()
	}
}

// proposeBelowFloor proposes a command while this node's state has a format older than fsm.Floor. It first tries to raise the format. If
// old members prevent that, it refuses the commands that they would misread. The leader can't be left to check, because it may be one of
// those members.
func (c *Cluster) proposeBelowFloor(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	// Another node may have raised the format already, so catch up with the leader first. PutNode must not wait for that: if this node's
	// address has changed, the leader can reach it only after that command.
	if _, ownEntry := cmd.Op.(fsm.PutNode); !ownEntry {
		if _, err := c.ReadIndex(ctx); err != nil {
			return fsm.Result{}, ended(false, err)
		}
	}
	if err := c.raise(ctx); err != nil {
		return fsm.Result{}, fmt.Errorf("%w: raise the log to format %d: %s", fsm.ErrUnavailable, fsm.Floor, err.Error())
	}
	if view := c.store.View(); view.WaitsBelowFloor() {
		if refused := view.Readable(cmd.Op); refused != nil {
			return fsm.Result{Err: refused}, nil //nolint:nilerr // a refusal is a result
		}
		cmd.Op = view.InLogFormat(cmd.Op)
	}
	return c.propose(ctx, cmd)
}

// raise raises the log to fsm.Floor, unless it has that format or another member can't read it.
func (c *Cluster) raise(ctx context.Context) error {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	select {
	case c.raising <- struct{}{}:
		defer func() { <-c.raising }()
	case <-ctx.Done():
		return ctx.Err()
	}
	view := c.store.View()
	if old := view.BelowFloor(); view.WaitsBelowFloor() && len(old) == 1 && old[0].ID == c.id { // our stored version is outdated
		self := *old[0]
		self.Version, self.Format = c.opts.Version, fsm.Format
		if _, err := c.proposeRepeatable(ctx, fsm.PutNode{Node: self}); err != nil {
			return err
		}
		view = c.store.View()
	}
	if !view.RaiseDue() {
		return nil
	}
	for _, op := range floor.Ops(view) {
		switch res, err := c.proposeRepeatable(ctx, op); {
		case err != nil:
			return err
		case res.Err != nil && res.Err.Code == fsm.CodeUpgrade:
			_, err := c.ReadIndex(ctx) // the leader knows of a member that has gone back to an old build
			return err
		case res.Err != nil:
			return res.Err
		}
	}
	c.log.Info("raised the log to the format that this version needs", "from", view.Format(), "to", fsm.Floor)
	return nil
}

// proposeRepeatable proposes an op of this node that does no harm if it is applied twice, so it is sent again after a change of the
// leader.
func (c *Cluster) proposeRepeatable(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	for {
		res, err := c.propose(ctx, fsm.Command{Actor: "node:" + c.id, Op: op})
		if !errors.Is(err, fsm.ErrUnknown) || ctx.Err() != nil || c.stopping.Err() != nil {
			return res, err
		}
	}
}
