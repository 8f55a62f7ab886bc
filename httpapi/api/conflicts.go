package api

import (
	"context"

	"github.com/palisade/palisade/fsm"
)

// Many handlers read an object, change it, and write it on condition that it still has the revision that they have read. The leader writes
// the same objects in the background. A caller who has set no condition must not see that race, so the handler runs again.

// maxAttempts is the largest number of times that a handler runs for one request.
const maxAttempts = 5

// isConflict reports whether a command has changed nothing, because an object had another revision than it expected.
func isConflict(res fsm.Result) bool {
	conflict := res.Err != nil && res.Err.Code == fsm.CodeRevision
	for _, item := range res.Items {
		if item.Err == nil {
			return false
		}
		conflict = conflict || item.Err.Code == fsm.CodeRevision
	}
	return conflict
}

// noteConflict records that a command failed with a revision conflict, so that retryConflicts runs the handler again.
func noteConflict(ctx context.Context, res fsm.Result) {
	if a, ok := ctx.Value(requestAuditKey{}).(*requestAudit); ok && isConflict(res) {
		a.conflict.Store(true)
	}
}

// preventRetry records that the request may have changed the state already. Running its handler again could apply that change twice.
func preventRetry(ctx context.Context) {
	if a, ok := ctx.Value(requestAuditKey{}).(*requestAudit); ok {
		a.mayHaveWritten.Store(true)
	}
}

// retryConflicts calls a handler, and again after each conflict. The result is the same as if the request had arrived a moment later.
func retryConflicts[In, Out any](ctx context.Context, in *In, handler func(context.Context, *In) (*Out, error)) (*Out, error) {
	a := ctx.Value(requestAuditKey{}).(*requestAudit)
	if !changes(a.request) || a.request.Header.Get("If-Match") != "" {
		return handler(ctx, in)
	}
	for attempt := 1; ; attempt++ {
		out, err := handler(ctx, new(*in)) // handlers fill in defaults
		if !a.conflict.Swap(false) || a.mayHaveWritten.Load() || attempt == maxAttempts {
			return out, err
		}
		if _, noQuorum := a.shared.StrongView(ctx); noQuorum != nil { // waits until this node has the other write
			return out, err
		}
	}
}
