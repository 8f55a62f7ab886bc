package api

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// routeInterceptor is called for each authorized request. It either returns why the route is unavailable, or calls serve with the route
// whose handler is to answer. That route must have the same types as the registered one.
type routeInterceptor = func(ctx context.Context, o Operation, serve func(context.Context, Route)) error

// Intercepted returns the route with an interceptor. The agent uses it to pass requests to the current instance of a feature.
func (rt Route) Intercepted(by routeInterceptor) Route {
	rt.interceptor = by
	return rt
}

// handlerKey is the context key of the handler that is to answer a request.
type handlerKey struct{}

// callHandler is what huma calls for every route.
func callHandler[In, Out any](ctx context.Context, in *In) (*Out, error) {
	return retryConflicts(ctx, in, ctx.Value(handlerKey{}).(func(context.Context, *In) (*Out, error)))
}

// intercept puts the route's handler into each request's context, or the handler that its interceptor chooses.
func (rt Route) intercept(next http.HandlerFunc) http.HandlerFunc {
	if rt.interceptor == nil {
		return func(w http.ResponseWriter, r *http.Request) {
			next(w, r.WithContext(context.WithValue(r.Context(), handlerKey{}, rt.handler)))
		}
	}
	return func(w http.ResponseWriter, r *http.Request) {
		err := rt.interceptor(r.Context(), rt.o, func(ctx context.Context, chosen Route) {
			next(w, r.WithContext(context.WithValue(ctx, handlerKey{}, chosen.handler)))
		})
		if err != nil {
			writeProblem(w, Refuse(wire.CodeNotReady, "%s", err))
		}
	}
}

// Intercepted returns a VMDetail of the same type whose documents come through an interceptor. That calls describe with the VMDetail that
// is to answer, on any goroutine. It returns true if describe has returned and its document is to be used.
func (d *VMDetail) Intercepted(by func(ctx context.Context, describe func(context.Context, *VMDetail)) bool) *VMDetail {
	return &VMDetail{document: d.document, add: func(ctx context.Context, f Fleet, vm *fsm.VM, out *wire.VM) any {
		var document any
		changed := *out
		if !by(ctx, func(ctx context.Context, chosen *VMDetail) { document = chosen.add(ctx, f, vm, &changed) }) {
			return nil
		}
		*out = changed
		return document
	}}
}
