package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
)

// The state machine writes the audit records of commands. This file covers requests whose effect is not a command. See DESIGN.md.

// recordedText limits the path or the note of a record to one line of 512 characters.
func recordedText(s string) string { return text.OneLine(fmt.Sprintf("%.512s", s), '?') }

// requestRecord is the data of an object of kindRequest or kindRoutineRequest. The audit log adds the caller, the address and the node.
// Query and body are left out, because they can have secrets.
type requestRecord struct {
	At     time.Time `json:"at"`
	Method string    `json:"method"`
	Path   string    `json:"path"`
	Note   string    `json:"note,omitempty"`
	Status int       `json:"status,omitempty"` // of the response; 0 in a record that was written before the request took effect
}

// requestAudit tracks what the audit log has about one request.
type requestAudit struct {
	shared  *Shared
	route   *Route
	request *http.Request

	committed atomic.Bool // a command of the request is in the raft log
	announced atomic.Bool // Fleet.Record has written a record

	conflict, mayHaveWritten atomic.Bool // see retryConflicts
}

type requestAuditKey struct{}

// audited returns the request for the handler, and makes sure that it is recorded before its response begins.
func (s *Shared) audited(ctx context.Context, rt *Route, rec *recorder, r *http.Request) *http.Request {
	a := &requestAudit{shared: s, route: rt, request: r}
	rec.beforeResponse = func(status int) { a.finish(ctx, status) }
	return r.WithContext(context.WithValue(ctx, requestAuditKey{}, a))
}

// noteCommitted notes that the state machine has seen a command of the request, and so has recorded what the command changed.
func noteCommitted(ctx context.Context) {
	if a, ok := ctx.Value(requestAuditKey{}).(*requestAudit); ok {
		a.committed.Store(true)
	}
}

// Record writes the present request to the audit log, with an optional note that auditors may read. A handler calls it after its checks,
// and before it changes something outside the replicated state or sends restricted data. It needs a quorum. After an error, the handler
// must return that error and do nothing else. If the request fails later, a second record has its status.
func (f Fleet) Record(ctx context.Context, note string) error {
	a := ctx.Value(requestAuditKey{}).(*requestAudit)
	if k := a.route.keyed; k != nil && !changes(a.request) { // this read writes to the raft log, so it counts as a change
		if p := k.pace(true, CallerOf(ctx).ID); p != nil {
			return p
		}
	}
	index, err := a.write(ctx, note, 0)
	if err != nil {
		if refused, ok := errors.AsType[*fsm.Error](err); ok {
			return Refusal(refused, Fields{})
		}
		return Refuse(wire.CodeNoQuorum, "this request must be recorded in the audit log, which can't be written now: %s; nothing was done",
			whyUnrecorded(err))
	}
	a.announced.Store(true)
	return f.s.checkStillAdmitted(ctx, index)
}

// finish records a successful write that has no record yet, and the failure of a request that Fleet.Record has announced.
func (a *requestAudit) finish(ctx context.Context, status int) {
	c, failed := CallerOf(ctx), status >= http.StatusBadRequest
	if failed && !a.announced.Load() || !failed && !a.lacksRecord(c) {
		return
	}
	// A caller must not be able to avoid the record by hanging up. If it can't be written, the response still tells what has happened.
	if _, err := a.write(context.WithoutCancel(ctx), "", status); err != nil {
		a.shared.Log.Warn("a request is not in the audit log", "operation", a.route.o.ID, "actor", c.Actor, "from", c.From, "status", status,
			"err", err)
	}
}

// lacksRecord reports whether a successful request may have changed something that is not in the audit log.
func (a *requestAudit) lacksRecord(c *Caller) bool {
	if !changes(a.request) || a.committed.Load() || a.route.o.NoSideEffects || c.Actor == "" {
		return false
	}
	dryRun, _ := strconv.ParseBool(a.request.URL.Query().Get("dry_run")) // routes without dry runs refuse the parameter
	return !dryRun
}

// write commits a record, and returns its log index.
func (a *requestAudit) write(ctx context.Context, note string, status int) (uint64, error) {
	kind := kindRoutineRequest
	if Allows(CallerOf(ctx).Scope, fsm.ScopeViewer) {
		kind = kindRequest
	}
	op := kind.Put(a.route.o.ID, requestRecord{
		At: time.Now().UTC(), Method: a.request.Method, Status: status,
		Path: recordedText(a.request.URL.Path), Note: recordedText(note),
	}, nil)
	// The command has no idempotency key, so that a flood of mail does not push the keys of other writes out of the state.
	res, err := a.shared.Send(ctx, "", op)
	if errors.Is(err, fsm.ErrUnknown) { // the leader has changed; at worst, the record is written twice
		res, err = a.shared.Send(ctx, "", op)
	}
	if err == nil && res.Err != nil {
		return 0, res.Err
	}
	return res.Index, err
}
