package supervisor

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"runtime/pprof"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/supervise"
)

// request begins the name of each callback that a caller of the API can trigger at will.
const request = "a request for "

func isRequest(name string) bool { return strings.HasPrefix(name, request) }

type keyHash = [sha256.Size]byte

func (f *Feature) routes(of func(*feature.Parts) []api.Route) (all []api.Route) {
	for n, route := range of(&f.shape) {
		all = append(all, route.Intercepted(func(ctx context.Context, o api.Operation, serve func(context.Context, api.Route)) error {
			// An admin must be able to delete the object that makes the feature fail.
			c := callback{name: request + o.ID, standby: o.Method == http.MethodDelete && !f.opts.Disabled}
			return f.serve(ctx, c, func(ctx context.Context, p *feature.Parts) { serve(ctx, of(p)[n]) })
		}))
	}
	return all
}

func (f *Feature) customerPage(fleet api.Fleet, w http.ResponseWriter, r *http.Request) {
	err := f.serve(r.Context(), callback{name: request + "the customer page"}, func(ctx context.Context, p *feature.Parts) {
		customerSite(p).Customers.Page(fleet, w, r.WithContext(ctx))
	})
	if err != nil { // the visitor is not authenticated, so the node is not named
		http.Error(w, "This page is temporarily unavailable.", http.StatusServiceUnavailable)
	}
}

// serve runs a handler, or returns why it is unavailable. The handler stays on the request's goroutine, because it uses the connection.
func (f *Feature) serve(ctx context.Context, c callback, handle func(context.Context, *feature.Parts)) error {
	i, err := f.available(c.standby)
	if err != nil {
		return err
	}
	if err := i.scope.Admit(c.name); err != nil { // hung handlers would use up the API's connections
		return err
	}
	defer pprof.SetGoroutineLabels(ctx)
	i.scope.Label()
	ctx, cancel := i.scope.Bind(ctx)
	defer cancel()
	defer watchAfterCancel(ctx, c.name)()
	defer func() {
		v := recover()
		if v == nil {
			return
		}
		if cause, _ := v.(error); !errors.Is(cause, http.ErrAbortHandler) {
			i.scope.Fail(c.name, v)
		}
		panic(v) //nolint:forbidigo // the API's middleware recovers it, and knows whether the answer has begun
	}()
	handle(ctx, &i.parts)
	return nil
}

// watchAfterCancel starts a handler's deadline when its client has gone. Before that, a download may take any time.
func watchAfterCancel(ctx context.Context, name string) (done func()) {
	returned := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_, done := supervise.Watch(ctx, name, 0)
		<-returned
		done()
	})
	return func() {
		stop()
		close(returned)
	}
}
