package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	// retryFirst and retryMost are the pauses between attempts to reach a leader.
	retryFirst = 5 * time.Millisecond
	retryMost  = 50 * time.Millisecond
	// noLeaderKnown is the least time that a proposal waits for a leader.
	noLeaderKnown = 250 * time.Millisecond
	// ownApply limits how long Propose waits after the commit until this node has applied the entry.
	ownApply = time.Second
	// enqueueTime limits how long a proposal waits until raft accepts it.
	enqueueTime = 2 * time.Second
)

var errNoLeader = errors.New("no leader is known")

// Propose writes a command to the replicated log, on whichever node it is called, and returns the result of applying it. It blocks until
// then or until ctx ends; a ctx without a deadline gets Timing.Propose. It is safe for concurrent use, and concurrent proposals share disk
// writes.
//
// With a nil error the command is committed, and this node's Store has applied Result.Index unless it lags by more than a second.
// Result.Err has the refusal of the state machine, if there is one. A command that some node can't read yet is refused, too
// (fsm.CodeUpgrade): then Result.Index is 0 and nothing was written. If the log is below fsm.Floor, it is raised first.
//
// Otherwise the error says what happened. fsm.ErrUnavailable: the command is certainly in no log. fsm.ErrUnknown: the command may be in a
// log. Any other error: it can't be proposed at all.
//
// A command with a Key is sent again after a change of the leader, until ctx ends; the state machine applies it only once. A command
// without a Key is never sent again once it may have been appended. The leader sets Command.Time and Command.Node.
func (c *Cluster) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	begin := time.Now()
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	propose := c.propose
	if c.store.View().Format() < fsm.Floor {
		propose = c.proposeBelowFloor
	}
	res, err := propose(ctx, cmd)
	c.metrics.proposed(time.Since(begin), err)
	return res, err
}

// propose sends a command to the leader until it has an outcome. ctx must have a deadline.
func (c *Cluster) propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	cmd.Time, cmd.Node = time.Time{}, ""
	data, err := encodeCommand(cmd)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("encode the command: %w", err)
	}

	patience := time.Now().Add(c.patience())
	maybe := false // an earlier attempt may have been appended
	pause := leaderBackoff()
	for {
		o := c.attempt(ctx, cmd, data)
		switch o.kind {
		case done:
			c.waitOwn(ctx, o.result.Index)
			return o.result, nil
		case invalid:
			// A leader with an older build can't read a command of a newer format, and only says that it is invalid. This node finds out
			// whether the format is the reason, and returns that as a refusal.
			if refused := c.store.View().Readable(cmd.Op); refused != nil {
				return fsm.Result{Err: refused}, nil //nolint:nilerr // a refusal is a result
			}
			return fsm.Result{}, fmt.Errorf("the leader can't take the command: %w", o.err)
		case notAppended:
			if !maybe && time.Now().After(patience) {
				return fsm.Result{}, fmt.Errorf("%w: %w", fsm.ErrUnavailable, o.err)
			}
		default: // unknown
			if cmd.Key == "" {
				return fsm.Result{}, fmt.Errorf("%w: %w", fsm.ErrUnknown, o.err)
			}
			maybe = true
		}
		select {
		case <-time.After(pause.Next()):
		case <-ctx.Done():
		case <-c.stopping.Done():
			return fsm.Result{}, ended(maybe, fmt.Errorf("this node stops: %w", o.err))
		}
		if ctx.Err() != nil {
			return fsm.Result{}, ended(maybe, fmt.Errorf("%w: %w", ctx.Err(), o.err))
		}
	}
}

func leaderBackoff() loop.Backoff { return loop.Backoff{First: retryFirst, Longest: retryMost} }

func encodeCommand(cmd fsm.Command) ([]byte, error) {
	data, err := fsm.MarshalCommand(cmd)
	if err == nil && len(data) > peer.MaxCommandBytes {
		err = &fsm.Error{Code: fsm.CodeInvalid, Detail: fmt.Sprintf("the command has %d bytes, at most %d are allowed", len(data),
			peer.MaxCommandBytes)}
	}
	return data, err
}

func ended(maybe bool, cause error) error {
	if maybe {
		return fmt.Errorf("%w: %w", fsm.ErrUnknown, cause)
	}
	return fmt.Errorf("%w: %w", fsm.ErrUnavailable, cause)
}

func (c *Cluster) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.timing.Propose)
}

// patience returns how long a proposal waits for a leader: the rest of Timing.NoLeader since a leader was last seen, but at least
// noLeaderKnown.
func (c *Cluster) patience() time.Duration {
	return max(c.timing.NoLeader-time.Since(c.leaderSeen()), noLeaderKnown)
}

// attempt sends the proposal once, to the present leader.
func (c *Cluster) attempt(ctx context.Context, cmd fsm.Command, data []byte) outcome {
	switch id := c.leaderHint(); id {
	case "":
		return failed(notAppended, errNoLeader)
	case c.id:
		return c.submit(ctx, c.id, []fsm.Command{cmd})[0]
	default:
		f := c.forwarder(id)
		if f == nil {
			return failed(notAppended, fmt.Errorf("the leader %q is not known to this node yet", id))
		}
		ctx, cancel := c.untilDeposed(ctx, id)
		defer cancel()
		return f.do(ctx, data)
	}
}

// waitOwn waits until this node has applied a write, so that its caller can read it here.
func (c *Cluster) waitOwn(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, c.Distance().Call(ownApply))
	defer cancel()
	_ = c.applier.Wait(ctx, index) // the write is committed either way
}

// onPropose appends the proposals that another node forwards.
func (c *Cluster) onPropose(ctx context.Context, from string, req *peerpb.ProposeRequest) (*peerpb.ProposeResponse, error) {
	in := req.GetCommands()
	resp := &peerpb.ProposeResponse{Outcomes: make([]*peerpb.Outcome, len(in))}
	if err := c.knows(from); err != nil {
		for i := range in {
			resp.Outcomes[i] = failed(notAppended, err).encode()
		}
		return resp, nil
	}
	cmds := make([]fsm.Command, 0, len(in))
	at := make([]int, 0, len(in))
	for i, data := range in {
		cmd, err := fsm.UnmarshalCommand(data)
		if err == nil {
			err = checkOrigin(from, cmd)
		}
		if err != nil {
			resp.Outcomes[i] = failed(invalid, err).encode()
			continue
		}
		cmds, at = append(cmds, cmd), append(at, i)
	}
	for i, o := range c.submit(ctx, from, cmds) {
		resp.Outcomes[at[i]] = o.encode()
	}
	return resp, nil
}

// hintAgain is how often a node that hears no leader asks the others who leads.
const hintAgain = time.Second

// leaderHint returns the leader. While none is heard, it returns the one that another member named last, which may be wrong. Use it only
// for calls that a node refuses while it does not lead.
func (c *Cluster) leaderHint() string {
	if id := c.leader(); id != "" {
		return id
	}
	if p := c.hint.Load(); p != nil {
		return *p
	}
	return ""
}

// askForLeader asks the other nodes for the leader while this node hears none, until ctx ends. After a node has moved, the leader can't
// reach it before the node has sent its new address. If a majority has moved, no leader can be elected before the nodes have sent each
// other their new addresses.
func (c *Cluster) askForLeader(ctx context.Context) {
	for loop.Sleep(ctx, onTick(hintAgain)) {
		if c.leader() != "" || time.Since(c.leaderSeen()) < c.timing.Heartbeat {
			c.hint.Store(nil)
			continue
		}
		c.lookWhereTold(ctx)
		for _, id := range c.votersFirst() {
			resp, err := c.helloTo(ctx, id)
			if err == nil && resp.GetLeader() != "" {
				c.hint.Store(&resp.Leader)
				break
			}
		}
	}
}
