// Package supervise confines the panics and hangs of a feature to one instance of that feature. It only detects them; package
// agent/internal/supervisor decides what follows, and has the design.
package supervise

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"runtime/pprof"
	"sync"
	"sync/atomic"
)

// Scope is the lifetime of one instance of a feature. The first failure ends it. Its methods are safe for concurrent use.
type Scope struct {
	feature string
	log     *slog.Logger
	ctx     context.Context // has the goroutine labels; its cause is the failure
	end     context.CancelCauseFunc
	off     atomic.Value // a string; see Off

	mu      sync.Mutex
	watched map[*watch]struct{}
}

// FailureError is a panic, or the error of a loop.
type FailureError struct {
	Where string // the loop or callback
	Cause string
}

func (f *FailureError) Error() string { return f.Where + ": " + f.Cause }

// NewScope returns the scope for a new instance of a feature.
func NewScope(feature string, log *slog.Logger) *Scope {
	s := &Scope{feature: feature, log: log, watched: map[*watch]struct{}{}}
	s.ctx, s.end = context.WithCancelCause(pprof.WithLabels(context.Background(), pprof.Labels("feature", feature)))
	return s
}

// Done returns a channel that is closed when the scope ends. A nil Scope never ends.
func (s *Scope) Done() <-chan struct{} {
	if s == nil {
		return nil
	}
	return s.ctx.Done()
}

// Err returns nil until the scope has ended. The error may be shown to strangers, so it does not name the cause.
func (s *Scope) Err() error {
	if s == nil || s.ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("the feature %s has failed on this node", s.feature)
}

// Failure returns what has ended the scope, or nil.
func (s *Scope) Failure() *FailureError {
	f, _ := errors.AsType[*FailureError](context.Cause(s.ctx))
	return f
}

// Off returns why the feature's loops do not run, such as "is quarantined". It returns "" if they run, or if s is nil.
func (s *Scope) Off() string {
	if s == nil {
		return ""
	}
	why, _ := s.off.Load().(string)
	return why
}

// SetOff sets the result of Off.
func (s *Scope) SetOff(why string) { s.off.Store(why) }

// Close ends the scope without a failure.
func (s *Scope) Close() { s.end(nil) }

// Fail ends the scope because of an error or a recovered panic. Call it in the deferred function, so that it logs the panic's stack.
func (s *Scope) Fail(where string, cause any) {
	f := &FailureError{Where: where, Cause: fmt.Sprint(cause)}
	s.end(f)
	if s.Failure() == f { // later failures are probably consequences of the first
		s.log.Error("a feature has failed", "feature", s.feature, "in", where, "cause", f.Cause, "stack", string(debug.Stack()))
	}
}

type scopeKey struct{}

func scopeOf(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// Bind returns a context that ends with the scope, and in which Recover and Watch find it.
func (s *Scope) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithValue(ctx, scopeKey{}, s))
	stop := context.AfterFunc(s.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// Label marks the calling goroutine, and those that it starts, with the feature's name for profiles.
func (s *Scope) Label() { pprof.SetGoroutineLabels(s.ctx) }

// Do calls f on this goroutine. A panic ends the scope.
func (s *Scope) Do(where string, f func()) {
	defer func() {
		if v := recover(); v != nil {
			s.Fail(where, v)
		}
	}()
	f()
}

// Recover must be deferred by each goroutine that a feature starts. A panic then ends the feature's instance instead of the agent. If ctx
// belongs to no feature, the panic continues.
func Recover(ctx context.Context) {
	if s := scopeOf(ctx); s != nil {
		if v := recover(); v != nil {
			s.Fail("a goroutine", v)
		}
	}
}
