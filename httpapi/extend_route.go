package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/httpapi/wire"
)

// Operation describes a route of a feature.
type Operation struct {
	Method, Path string
	ID, Summary  string // for the OpenAPI document
	Description  string // optional
	Status       int    // of success; 200 if it is 0
	Scope        Scope  // that callers need at least; "" for Callers.Routes
	Codes        []wire.Code
	MaxBody      int64 // in bytes; 0 for the general limit
	Secret       bool  // the request may have a secret, so problems never repeat its values
	Billing      bool  // the scope billing may use it as well
}

func (o Operation) route(add func(s *Server, api huma.API, op huma.Operation)) Route {
	return Route{route{
		op: operation(o.Method, o.Path, o.ID, o.Summary, cmp.Or(o.Status, http.StatusOK)), scope: o.Scope, codes: o.Codes, secret: o.Secret,
		billed: o.Billing,
		add: func(s *Server, api huma.API, op huma.Operation) {
			if o.Description != "" {
				op.Description = o.Description + "\n\n" + op.Description
			}
			if o.MaxBody != 0 {
				op.MaxBodyBytes = o.MaxBody + 1 // huma refuses a body of exactly the limit
			}
			add(s, api, op)
		},
	}}
}

// Handle returns a route that decodes the request into In and encodes Out. Their fields have huma's tags; a field Body is the body.
func Handle[In, Out any](o Operation, answer func(ctx context.Context, f Fleet, in *In) (*Out, error)) Route {
	return o.route(func(s *Server, api huma.API, op huma.Operation) {
		huma.Register(api, op, func(ctx context.Context, in *In) (*Out, error) { return answer(ctx, Fleet{s}, in) })
	})
}

// Body describes a body in the OpenAPI document.
type Body struct {
	Description string
	// Types maps each media type to a value of the Go type that it encodes; nil for text.
	Types map[string]any
}

func (b *Body) content(schemas huma.Registry) map[string]*huma.MediaType {
	out := map[string]*huma.MediaType{}
	for media, of := range b.Types {
		out[media] = &huma.MediaType{}
		if of != nil {
			t := reflect.TypeOf(of)
			out[media].Schema = schemas.Schema(t, true, t.Name())
		}
	}
	return out
}

// Streaming describes a route that reads or writes a large body piece by piece.
type Streaming struct {
	Operation

	Request, Response         Body
	ReadTimeout, WriteTimeout time.Duration // for the whole body; 0 for the general limit
}

// Stream returns a route whose handler reads the body of r, which is limited to MaxBody, and writes to w. If serve returns an error, it
// must not have written anything.
func Stream[In any](o Streaming, serve func(ctx context.Context, f Fleet, in *In, w http.ResponseWriter, r *http.Request) error) Route {
	handle := func(ctx context.Context, s *Server, in *In, w http.ResponseWriter, r *http.Request) {
		rc, now := http.NewResponseController(w), time.Now()
		var err error
		if o.ReadTimeout != 0 {
			err = rc.SetReadDeadline(now.Add(o.ReadTimeout))
		}
		if o.WriteTimeout != 0 {
			err = errors.Join(err, rc.SetWriteDeadline(now.Add(o.WriteTimeout)))
		}
		_ = err // fails only in tests: httptest.ResponseRecorder has no deadlines
		r.Body = http.MaxBytesReader(w, r.Body, cmp.Or(o.MaxBody, maxBodyBytes))
		if err := serve(ctx, Fleet{s}, in, w, r); err != nil {
			writeError(w, err)
		}
	}
	rt := o.route(func(s *Server, api huma.API, op huma.Operation) {
		schemas := api.OpenAPI().Components.Schemas
		op.Responses["200"] = &huma.Response{Description: o.Response.Description, Content: o.Response.content(schemas)}
		huma.Register(api, op, func(ctx context.Context, in *In) (*raw, error) {
			return answerWith(func(w http.ResponseWriter, r *http.Request) { handle(ctx, s, in, w, r) }), nil
		})
		if len(o.Request.Types) == 0 {
			return
		}
		// If the body were described before huma.Register, huma would read it.
		path := api.OpenAPI().Paths[op.Path]
		for _, made := range []*huma.Operation{path.Put, path.Post, path.Patch} {
			if made != nil && made.OperationID == op.OperationID {
				made.RequestBody = &huma.RequestBody{Required: true, Description: o.Request.Description, Content: o.Request.content(schemas)}
			}
		}
	})
	rt.mayLack = true // existing clients of these routes send empty parameters
	return rt
}
