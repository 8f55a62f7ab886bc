package api

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

// Wrote returns the headers of an answer to a write that gave an object this revision.
func Wrote(res fsm.Result, revision uint64) WriteHeaders {
	return WriteHeaders{ETag: ETag(revision), Index: res.Index, Replayed: replayed(res)}
}

// Paginate returns one page of a sequence of objects. list returns the objects after a name, in order; kind is the same for all pages of
// one sequence.
func Paginate[E, T any](in PageInput, kind string, list func(after string) iter.Seq[E], name func(E) string,
	show func(E) T) (wire.Page[T], error) {
	after, err := DecodeCursor(kind, in.Cursor)
	if err != nil {
		return wire.Page[T]{}, err
	}
	p := Page[T]{Kind: kind, Limit: in.Limit}
	for e := range list(after) {
		if !p.Add(name(e), func() T { return show(e) }) {
			break
		}
	}
	return p.Wire(), nil
}

// Behind turns a sequence that is sorted by name into the list function that Paginate needs.
func Behind[E any](all iter.Seq[E], name func(E) string) func(after string) iter.Seq[E] {
	return func(after string) iter.Seq[E] {
		return func(yield func(E) bool) {
			for e := range all {
				if name(e) > after && !yield(e) {
					return
				}
			}
		}
	}
}

// ImpactOf converts the impact of a block for the API.
func ImpactOf(v *fsm.View, i *fsm.Impact) *wire.Impact { return WireImpact(v, i, "") }

// Read returns the state to answer a read from, and the headers that tell its age. It fails on a node that has no state yet.
func (f Fleet) Read(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	return f.s.KnownView(ctx, in)
}

// ReadStrong returns a state that has every write that was answered before the call. It needs quorum.
func (f Fleet) ReadStrong(ctx context.Context) (*fsm.View, error) { return f.s.StrongView(ctx) }

// Leader returns the node that leads, as far as this node knows, or "".
func (f Fleet) Leader() string { return f.s.Opts.Backend.Status().Leader }

// Needs returns a problem if the caller's scope does not cover the given one. what names the thing that needs it, for example "force".
func (f Fleet) Needs(ctx context.Context, scope fsm.Scope, what string) *wire.Problem {
	c := CallerOf(ctx)
	if Allows(c.Scope, scope) {
		return nil
	}
	return TooNarrow(c, what, Covering(scope))
}

// Caller returns the actor who sends the request, as the audit names it: "token:ann".
func (f Fleet) Caller(ctx context.Context) string { return CallerOf(ctx).Actor }

// Answered reports whether a write of the caller with this idempotency key was committed before. An expired key makes a new request.
func (f Fleet) Answered(ctx context.Context, key string) bool {
	v, actor := f.View(), CallerOf(ctx).Actor
	return key != "" && v.Answered(actor, PresentKey(v, f.s.Clock(), actor, key, ""))
}

// Propose commits an op in the name of the caller. In a dry run it only tries the op and returns the preview as an error, which the handler
// passes on.
func (f Fleet) Propose(ctx context.Context, in WriteInput, op fsm.Op, fields Fields) (fsm.Result, error) {
	return f.s.Propose(ctx, in, op, fields)
}

// Commit commits an op that is one step of a write. The result may have a refusal.
func (f Fleet) Commit(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	res, err := f.s.Commit(ctx, "", op)
	noteConflict(ctx, res)
	return res, err
}

const (
	stepTimeout = 30 * time.Second // how long Repeat tries
	// StepPause is the time between two attempts of Repeat. A node that is stopping refuses each attempt at once, so without a pause Repeat
	// would use a whole CPU.
	StepPause = 100 * time.Millisecond
)

// Repeat is Commit for an op that can safely be committed twice. It tries until the outcome is known, and stores no result for retries.
func (f Fleet) Repeat(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		res, err := f.s.Send(ctx, "", op)
		switch {
		case err == nil:
			return res, nil
		case !errors.Is(err, fsm.ErrUnknown) && !errors.Is(err, fsm.ErrUnavailable) || !loop.Sleep(ctx, StepPause):
			if errors.Is(err, fsm.ErrUnknown) {
				err = fsm.ErrUnavailable // harmless even if committed: the step has no effect without the later ones
			}
			return fsm.Result{}, f.s.OutcomeProblem(err, "", false)
		}
	}
}

// Unconfirmed waits until all live nodes have the blocks in their kernels, as they are at a log index, and returns those that did not
// confirm in time.
func (f Fleet) Unconfirmed(ctx context.Context, blocks []string, index uint64, wait time.Duration) (nodes []string) {
	confirms := func(r *fsm.Report) bool {
		return !slices.ContainsFunc(blocks, func(id string) bool { b := r.Blocks[id]; return !b.Enforced || b.Index < index })
	}
	for _, r := range f.s.Tracker.Gather(ctx, f.s.Opts.Backend.Members(), fsm.Query{WaitIndex: index, Blocks: blocks}, wait, confirms) {
		if r.Live() && (!r.Ok || !confirms(&r.Report)) {
			nodes = append(nodes, r.Member.ID)
		}
	}
	return nodes
}

// BodyFault returns the problem for an error of reading a request's body: it was too large or came too slowly. It returns nil for any other
// error.
func BodyFault(err error) *wire.Problem {
	var slow interface{ Timeout() bool }
	var large *http.MaxBytesError
	if errors.As(err, &large) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &slow) && slow.Timeout() {
		return ReadFault(err)
	}
	return nil
}
