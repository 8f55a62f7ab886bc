package billing

import (
	"context"
	"fmt"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/console"
)

const path = "/v1/billing-limit"

type output = feature.Output[api.BillingRate]

type limitInput struct {
	api.WriteInput
	Body api.BillingRate
}

func routes() []api.Route {
	return []api.Route{
		api.Get(path, "billing-limit", "Show how many accounts a billing system may block within an hour", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) {
				return &output{Body: api.BillingRateOf(f.View())}, nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: path, ID: "put-billing-limit", Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
			Summary: "Set how many accounts a billing system may block within an hour",
		}, func(ctx context.Context, f api.Fleet, in *limitInput) (*output, error) {
			op := shared.BillingRates.Put(api.BillingLimit, shared.BillingRate(in.Body), nil)
			if _, err := f.Propose(ctx, in.WriteInput, op, api.Fields{}); err != nil {
				return nil, err
			}
			return &output{Body: in.Body}, nil
		}),
	}
}

type commands struct {
	Limit limitCmd `cmd:"" help:"Show or set how many accounts a billing system may block within an hour."`
}

type limitCmd struct {
	Accounts *int `arg:"" optional:"" help:"The new limit; without it, the present one is shown."`
}

func (c *limitCmd) Run(ctx context.Context, t console.Terminal) error {
	var rate api.BillingRate
	var err error
	if c.Accounts != nil {
		err = t.Put(ctx, path, api.BillingRate{AccountsPerHour: *c.Accounts}, &rate)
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
