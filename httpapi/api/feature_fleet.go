package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// Fleet gives the handler of a feature's route access to the state and to the other nodes.
type Fleet struct {
	s    *Shared
	only *[]string // sorted; nil: all nodes
}

// Only returns a Fleet in which fanout.Ask and Reports ask only these nodes.
func (f Fleet) Only(nodes []string) Fleet {
	f.only = new(slices.Sorted(slices.Values(nodes)))
	return f
}

// OnlyNamed is Only for the node that a request names; "" changes nothing. The error can be returned to the caller as it is.
func (f Fleet) OnlyNamed(node string) (Fleet, error) {
	if node == "" {
		return f, nil
	}
	if len(f.s.Tracker.Member(node)) == 0 {
		return f, Refuse(wire.CodeNotFound, "there is no node %s", Echo(node))
	}
	return f.Only([]string{node}), nil
}

func (f Fleet) members() []fsm.Member {
	all := f.s.Opts.Backend.Members()
	if f.only == nil {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(m fsm.Member) bool {
		_, chosen := slices.BinarySearch(*f.only, m.ID)
		return !chosen
	})
}

// Closing returns a channel that is closed when the server ends. Handlers that wait for something then answer at once.
func (f Fleet) Closing() <-chan struct{} { return f.s.Closing }

// View returns the replicated state that this node has now.
func (f Fleet) View() *fsm.View { return f.s.Opts.Backend.View() }

// Audit returns the audit on this node. Not every scope may read all of it.
func (f Fleet) Audit() Audit { return f.s.Opts.Audit }

// Now returns the time by which the API decides.
func (f Fleet) Now() time.Time { return f.s.Now() }

// ResolveVM returns the VM with this id or unique name. The error names the parameter and can be returned to the caller as it is.
func (f Fleet) ResolveVM(parameter, ref string) (*fsm.VM, error) {
	vm, refused := f.View().ResolveVM(parameter, ref)
	if refused != nil {
		return nil, Refusal(refused, Fields{parameter: At("query."+parameter, ref)})
	}
	return vm, nil
}

// AskOne asks one node and waits up to AskTimeout for its answer, which is nil if the node has none. The text of the error continues a
// sentence about the node: "did not answer in time".
func AskOne[Q, A any](ctx context.Context, f Fleet, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	return AskOneFor(ctx, f, f.s.Opts.AskTimeout, question, q, node)
}

// AskOneFor is AskOne for long answers, with a limit of its own.
func AskOneFor[Q, A any](ctx context.Context, f Fleet, limit time.Duration, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	replies := f.s.Tracker.Read(ctx, f.s.Tracker.Member(node), question.Ask(q), limit)
	switch {
	case len(replies) == 0:
		return nil, errors.New("is not reached")
	case !replies[0].Ok:
		return nil, errors.New(fanout.NoAnswer(replies[0].Err))
	}
	return question.Answer(&replies[0].Report), nil
}

// Reports sends a query to all nodes, and returns their reports by node id. It waits for limit or AskTimeout, whichever is longer.
func (f Fleet) Reports(ctx context.Context, q fsm.Query, limit time.Duration) (reports map[string]*fsm.Report, silent []wire.SilentNode) {
	reports = map[string]*fsm.Report{}
	for _, r := range f.s.Tracker.Read(ctx, f.members(), q, max(limit, f.s.Opts.AskTimeout)) {
		if r.Ok {
			reports[r.Member.ID] = &r.Report
		} else {
			silent = append(silent, wire.SilentNode{Node: r.Member.ID, Why: "it " + fanout.NoAnswer(r.Err)})
		}
	}
	return reports, silent
}

// Fleet returns the server as features see it.
func (s *Shared) Fleet() Fleet { return Fleet{s: s} }

type fleetKey struct{}

// FleetOf returns the Fleet of the request that a handler's context belongs to.
func FleetOf(ctx context.Context) Fleet { return ctx.Value(fleetKey{}).(Fleet) }
