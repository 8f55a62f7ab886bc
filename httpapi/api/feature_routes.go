package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Get returns a GET route. The fields of In have path and query tags, and Out has a field Body. Callers need at least the given scope.
func Get[In, Out any](path, id, summary string, scope fsm.Scope, answer func(ctx context.Context, f Fleet, in *In) (*Out, error),
	codes ...wire.Code) Route {
	return Handle(Operation{Method: http.MethodGet, Path: path, ID: id, Summary: summary, Scope: scope, Codes: codes}, answer)
}

// objectInput is the request of a Put route.
type objectInput[B any] struct {
	WriteInput
	MatchInput
	CreateInput
	ID   string `path:"id" maxLength:"255"`
	Body B
}

// Put returns a PUT route that stores its body as an object of the given kind. The path ends with {id}; the parameter "of" is a function
// that checks the body and returns the id of the object. The answer has the object as it is stored: without secrets that the feature has
// sealed.
//
// If *B has a method Warn(*fsm.View), that is called on the answer, to add what is not stored.
func Put[B any](path, id, summary string, scope fsm.Scope, kind string, of func(f Fleet, id string, body *B) (object string, err error),
	codes ...wire.Code) Route {
	o := Operation{Method: http.MethodPut, Path: path, ID: id, Summary: summary, Scope: scope,
		Codes: append([]wire.Code{wire.CodeRevision, wire.CodeUpgrade}, codes...)}
	return NewRoute(o, func(ctx context.Context, in *objectInput[B]) (*ObjectOutput[B], error) {
		f := FleetOf(ctx)
		object, err := of(f, in.ID, &in.Body)
		if err != nil {
			return nil, err
		}
		rev, err := in.Revision()
		if err != nil {
			return nil, err
		}
		_, exists := f.View().Object(kind, object)
		if err := f.MayCreate(ctx, in.CreateInput, in.Key, exists, "one named "+in.ID); err != nil {
			return nil, err
		}
		data, err := json.Marshal(in.Body)
		if err != nil {
			return nil, err
		}
		res, err := f.Propose(ctx, in.WriteInput, fsm.PutObject{Kind: kind, ID: object, Data: string(data), IfRevision: rev},
			Fields{"id": At("path.id", in.ID), "data": At("body", nil), "if_revision": At("header.If-Match", in.IfMatch)})
		if err != nil {
			return nil, err
		}
		if res.Object == nil {
			return nil, Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no object", res.Index)
		}
		out := &ObjectOutput[B]{WriteHeaders: Wrote(res, res.Object.Revision)}
		err = json.Unmarshal([]byte(res.Object.Data), &out.Body)
		if body, can := any(&out.Body).(interface{ Warn(*fsm.View) }); can {
			body.Warn(f.View())
		}
		return out, err
	})
}

// Streaming describes a route that reads or writes a large body piece by piece.
type Streaming struct {
	Operation

	Request, Response         Body
	ReadTimeout, WriteTimeout time.Duration // for the whole body; 0 for the general limit
}

// Handle returns a route that decodes the request into In and encodes Out. Their fields have huma's tags; a field Body is the body.
func Handle[In, Out any](o Operation, answer func(ctx context.Context, f Fleet, in *In) (*Out, error)) Route {
	return NewRoute(o, func(ctx context.Context, in *In) (*Out, error) { return answer(ctx, FleetOf(ctx), in) })
}

// Stream returns a route whose handler reads the body of r, which is limited to MaxBody, and writes to w. If serve returns an error, it
// must not have written anything.
func Stream[In any](o Streaming, serve func(ctx context.Context, f Fleet, in *In, w http.ResponseWriter, r *http.Request) error) Route {
	answer := func(ctx context.Context, in *In) (*Raw, error) {
		return AnswerWith(func(w http.ResponseWriter, r *http.Request) {
			// Deadlines fail only in tests: httptest.ResponseRecorder has none.
			rc, now := http.NewResponseController(w), time.Now()
			if o.ReadTimeout != 0 {
				_ = rc.SetReadDeadline(now.Add(o.ReadTimeout))
			}
			if o.WriteTimeout != 0 {
				_ = rc.SetWriteDeadline(now.Add(o.WriteTimeout))
			}
			r.Body = http.MaxBytesReader(w, r.Body, cmp.Or(o.MaxBody, MaxBodyBytes))
			if err := serve(ctx, FleetOf(ctx), in, w, r); err != nil {
				WriteError(w, err)
			}
		}), nil
	}
	// existing clients send empty parameters
	return NewRoute(o.Operation, answer, Answers(o.Response), Takes(o.Request), EmptyParameters)
}
