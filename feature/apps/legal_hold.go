package apps

import (
	"context"

	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// checkLegalHold refuses a change by a customer who is under a legal hold. It does not name the block, which is secret while it is paused.
func checkLegalHold(ctx context.Context, f api.Fleet) error {
	if f.Customer(ctx) == "" {
		return nil
	}
	v, err := f.ReadStrong(ctx)
	if err == nil && state.UnderLegalHold(v, f.Customer(ctx)) {
		return api.Refuse(wire.CodeForbidden, "this account can't change or delete anything now; ask the hoster")
	}
	return err
}

// handleChange is api.Handle for a route with which customers change something.
func handleChange[In, Out any](o api.Operation, answer func(context.Context, api.Fleet, *In) (*Out, error)) api.Route {
	return api.Handle(o, func(ctx context.Context, f api.Fleet, in *In) (*Out, error) {
		if err := checkLegalHold(ctx, f); err != nil {
			return nil, err
		}
		return answer(ctx, f, in)
	})
}
