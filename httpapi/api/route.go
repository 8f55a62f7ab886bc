package api

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Operation describes a route.
type Operation struct {
	Method, Path string
	ID, Summary  string    // for the OpenAPI document
	Description  string    // optional
	Status       int       // of success; 200 if it is 0
	Scope        fsm.Scope // the lowest scope that a caller needs; "" for a route in Callers.Routes
	Codes        []wire.Code
	MaxBody      int64 // in bytes; 0 for the general limit
	Secret       bool  // the request may have a secret, so problems never repeat its values
	Billing      bool  // the scope billing may use it as well
	Customers    bool  // customers may use it as well, at their own listener; see Fleet.Customer
	// NoSideEffects declares that a write changes nothing except by commands, and often has none to commit. Such a request then leaves no
	// audit record. Without this, the router records every successful write that has committed nothing.
	NoSideEffects bool
}

// Body describes a body in the OpenAPI document.
type Body struct {
	Description string
	// Types maps each media type to a value of the Go type that it encodes; nil for text.
	Types map[string]any
}

func (b *Body) content(schemas huma.Registry) map[string]*huma.MediaType {
	out := map[string]*huma.MediaType{}
	for media, sample := range b.Types {
		out[media] = &huma.MediaType{}
		if sample != nil {
			t := reflect.TypeOf(sample)
			out[media].Schema = schemas.Schema(t, true, t.Name())
		}
	}
	return out
}

// Route is a route of the API.
type Route struct {
	o Operation
	// keyed is set if only a feature's own callers may use the route, see Callers. Then the scope is empty.
	keyed *keyed
	// The options of Handle set these.
	billingInPart, setup, stream, mayLack bool
	document                              []func(huma.Registry, *huma.Operation)
	body                                  func(huma.Registry) *huma.RequestBody
	add                                   func(huma.API, huma.Operation)

	handler     any              // the argument answer of Handle
	interceptor routeInterceptor // may be nil
}

// WithSecrets returns the route as one whose requests may have secrets: problems then never repeat a value of the request.
func (rt Route) WithSecrets() Route {
	rt.o.Secret = true
	return rt
}

// OperationOf returns the description of a route, and whether it has the option LongAnswer.
func OperationOf(rt Route) (o Operation, long bool) { return rt.o, rt.stream }

// NewRoute returns a route that decodes the request into In and encodes Out. Their fields have huma's tags; a field Body is the body.
func NewRoute[In, Out any](o Operation, answer func(context.Context, *In) (*Out, error), options ...RouteOption) Route {
	rt := Route{o: o, handler: answer, add: func(api huma.API, op huma.Operation) { huma.Register(api, op, callHandler[In, Out]) }}
	for _, set := range options {
		set(&rt)
	}
	return rt
}

// RouteOption is an option of Handle.
type RouteOption func(*Route)

// BillingInPart admits callers with the scope billing, too. Permit and MayRead decide what they may do and see there.
func BillingInPart(rt *Route) { rt.billingInPart = true }

// DuringSetup admits users who must first choose a password or set up one-time codes.
func DuringSetup(rt *Route) { rt.setup = true }

// LongAnswer is for answers that can be long or take long, such as events and exports. They are not compressed, and their duration is not
// measured.
func LongAnswer(rt *Route) { rt.stream = true }

// EmptyParameters is for routes whose parameters are not filters. For these, an empty parameter is the same as none.
func EmptyParameters(rt *Route) { rt.mayLack = true }

// Documented lets a route complete its operation before that is registered. Servers share their operations (see catalog), so complete
// does not run once for each server, and must change nothing but its arguments.
func Documented(complete func(huma.Registry, *huma.Operation)) RouteOption {
	return func(rt *Route) { rt.document = append(rt.document, complete) }
}

// Answers describes an answer that the handler writes itself, see AnswerWith.
func Answers(b Body) RouteOption {
	return Documented(func(schemas huma.Registry, op *huma.Operation) {
		op.Responses["200"] = &huma.Response{Description: b.Description, Content: b.content(schemas)}
	})
}

// ReadsItself describes a request body that the handler reads itself.
func ReadsItself(body func(huma.Registry) *huma.RequestBody) RouteOption {
	return func(rt *Route) { rt.body = body }
}

// Takes is ReadsItself for a required body. It does nothing for one without types.
func Takes(b Body) RouteOption {
	if len(b.Types) == 0 {
		return func(*Route) {}
	}
	return ReadsItself(func(schemas huma.Registry) *huma.RequestBody {
		return &huma.RequestBody{Required: true, Description: b.Description, Content: b.content(schemas)}
	})
}

// register adds the route to huma and to the OpenAPI document.
func (rt Route) register(api huma.API, readTimeout time.Duration) {
	o, schemas := rt.o, api.OpenAPI().Components.Schemas
	op := huma.Operation{
		Method: o.Method, Path: o.Path, OperationID: o.ID, Summary: o.Summary, DefaultStatus: cmp.Or(o.Status, http.StatusOK),
		Metadata: map[string]any{secretKey: o.Secret}, BodyReadTimeout: readTimeout,
		MaxBodyBytes: cmp.Or(o.MaxBody, MaxBodyBytes) + 1, // huma refuses a body of exactly the limit
	}
	rt.describe(&op, schemas)
	if o.Description != "" {
		op.Description = o.Description + "\n\n" + op.Description
	}
	for _, complete := range rt.document {
		complete(schemas, &op)
	}
	rt.add(api, op)
	if rt.body == nil {
		return
	}
	path := api.OpenAPI().Paths[op.Path] // the body is described after registration, or huma would read it itself
	for _, made := range []*huma.Operation{path.Put, path.Post, path.Patch} {
		if made != nil && made.OperationID == o.ID {
			made.RequestBody = rt.body(schemas)
		}
	}
}
