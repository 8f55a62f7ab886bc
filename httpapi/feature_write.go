package httpapi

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
	"github.com/palisade/palisade/internal/loop"
)

// Wrote returns the headers of an answer to a write that gave an object this revision.
func Wrote(res fsm.Result, revision uint64) WriteHeaders {
	return WriteHeaders{ETag: ETag(revision), Index: res.Index, Replayed: replayed(res)}
}

// Paginate returns one page of a sequence of objects. list returns the objects after a name, in order; kind is the same for all pages of
// one sequence.
func Paginate[E, T any](in PageInput, kind string, list func(after string) iter.Seq[E], name func(E) string,
	show func(E) T) (wire.Page[T], error) {
	after, err := decodeCursor(kind, in.Cursor)
	if err != nil {
		return wire.Page[T]{}, err
	}
	p := page[T]{kind: kind, limit: in.Limit}
	for e := range list(after) {
		if !p.add(name(e), func() T { return show(e) }) {
			break
		}
	}
	return p.wire(), nil
}

// behind makes the list function for Paginate from a sequence that is in order.
func behind[E any](all iter.Seq[E], name func(E) string) func(after string) iter.Seq[E] {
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
func ImpactOf(v *fsm.View, i *fsm.Impact) *wire.Impact { return wireImpact(v, i, "") }

// Read returns the state to answer a read from, and the headers that tell its age. It fails on a node that has no state yet.
func (f Fleet) Read(ctx context.Context, in ReadInput) (*fsm.View, ReadHeaders, error) {
	return f.s.knownView(ctx, in)
}

// ReadStrong returns a state that has every write that was answered before the call. It needs quorum.
func (f Fleet) ReadStrong(ctx context.Context) (*fsm.View, error) { return f.s.strongView(ctx) }

// Leader returns the node that leads, as far as this node knows, or "".
func (f Fleet) Leader() string { return f.s.opts.Backend.Status().Leader }

// Needs returns a problem if the caller's scope does not cover the given one. what names the thing that needs it, for example "force".
func (f Fleet) Needs(ctx context.Context, scope Scope, what string) *wire.Problem {
	c := callerOf(ctx)
	if allows(c.scope, scope) {
		return nil
	}
	return tooNarrow(c, what, covering(scope))
}

// Caller returns the actor who sends the request, as the audit names it: "token:ann".
func (f Fleet) Caller(ctx context.Context) string { return callerOf(ctx).actor }

// Answered reports whether a write of the caller with this idempotency key was committed before.
func (f Fleet) Answered(ctx context.Context, key string) bool {
	return f.View().Answered(callerOf(ctx).actor, key)
}

// Propose commits an op in the name of the caller. In a dry run it only tries the op and returns the preview as an error, which the handler
// passes on.
func (f Fleet) Propose(ctx context.Context, in WriteInput, op fsm.Op, fields sent) (fsm.Result, error) {
	return f.s.propose(ctx, in, op, fields)
}

// Commit commits an op that is one step of a write. The result may have a refusal.
func (f Fleet) Commit(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	return f.s.commit(ctx, "", op)
}

const (
	stepTimeout = 30 * time.Second // how long Repeat tries
	// stepPause is the time between two attempts of Repeat. A node that is stopping refuses each attempt at once, so without a pause Repeat
	// would use a whole CPU.
	stepPause = 100 * time.Millisecond
)

// Repeat is Commit for an op that can safely be committed twice. It tries until the outcome is known, and stores no result for retries.
func (f Fleet) Repeat(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		res, err := f.s.send(ctx, "", op)
		switch {
		case err == nil:
			return res, nil
		case !errors.Is(err, fsm.ErrUnknown) && !errors.Is(err, fsm.ErrUnavailable) || !loop.Sleep(ctx, stepPause):
			if errors.Is(err, fsm.ErrUnknown) {
				err = fsm.ErrUnavailable // the step has no effect without the others
			}
			return fsm.Result{}, f.s.outcomeProblem(err, "", false)
		}
	}
}

// Unconfirmed waits until all live nodes have the blocks in their kernels, as they are at a log index, and returns those that did not
// confirm in time.
func (f Fleet) Unconfirmed(ctx context.Context, blocks []string, index uint64, wait time.Duration) (nodes []string) {
	confirms := func(r *fsm.Report) bool {
		return !slices.ContainsFunc(blocks, func(id string) bool { b := r.Blocks[id]; return !b.Enforced || b.Index < index })
	}
	for _, r := range f.s.gather(ctx, f.s.opts.Backend.Members(), fsm.Query{WaitIndex: index, Blocks: blocks}, wait, confirms) {
		if r.live() && (!r.ok || !confirms(&r.report)) {
			nodes = append(nodes, r.member.ID)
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
		return readFault(err)
	}
	return nil
}
