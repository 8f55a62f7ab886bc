package billing

import (
	"context"
	"fmt"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const path = "/v1/billing-limit"

type output = feature.Output[httpapi.BillingRate]

type limitInput struct {
	httpapi.WriteInput
	Body httpapi.BillingRate
}

func routes() []httpapi.Route {
	return []httpapi.Route{
		httpapi.Get(path, "billing-limit", "Show how many accounts a caller with the role billing may block within an hour", httpapi.ScopeViewer,
			func(_ context.Context, f httpapi.Fleet, _ *struct{}) (*output, error) {
				return &output{Body: httpapi.BillingRateOf(f.View())}, nil
			}),
		httpapi.Handle(httpapi.Operation{
			Method: http.MethodPut, Path: path, ID: "put-billing-limit", Scope: httpapi.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
			Summary: "Set how many accounts a caller with the role billing may block within an hour",
		}, func(ctx context.Context, f httpapi.Fleet, in *limitInput) (*output, error) {
			op := shared.BillingRates.Put(httpapi.BillingLimit, shared.BillingRate(in.Body), nil)
			if _, err := f.Propose(ctx, in.WriteInput, op, httpapi.Fields{}); err != nil {
				return nil, err
			}
			return &output{Body: in.Body}, nil
		}),
	}
}

type commands struct {
	Limit limitCmd `cmd:"" help:"Show or set how many accounts a caller with the role billing may block within an hour."`
}

type limitCmd struct {
	Accounts *int `arg:"" optional:"" help:"The new limit; without it, the present one is shown."`
}

func (c *limitCmd) Run(ctx context.Context, t feature.Terminal) error {
	var rate httpapi.BillingRate
	var err error
	if c.Accounts != nil {
		err = t.Put(ctx, path, httpapi.BillingRate{AccountsPerHour: *c.Accounts}, &rate)
	} else {
		err = t.Get(ctx, path, nil, &rate)
	}
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(rate)
	}
	return t.PrintText(fmt.Sprintf("billing may block %d accounts within an hour\n", rate.AccountsPerHour))
}
