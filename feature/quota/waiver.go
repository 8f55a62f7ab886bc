package quota

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

const waiverPath = "/v1/traffic-waiver"

func waiverRoutes() []api.Route {
	return []api.Route{
		api.Handle(api.Operation{
			Method: http.MethodGet, Path: waiverPath, ID: "traffic-waiver", Summary: "Show which traffic is waived",
			Scope: fsm.ScopeViewer, Billing: true,
		}, showWaiver),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: waiverPath, ID: "put-traffic-waiver", Summary: "Choose which traffic is waived from now on",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
		}, putWaiver),
	}
}

type waiverOutput = feature.Output[state.TrafficWaiver]

func showWaiver(_ context.Context, f api.Fleet, _ *struct{}) (*waiverOutput, error) {
	return &waiverOutput{Body: state.WaiverOf(f.View())}, nil
}

type waiverInput struct {
	api.WriteInput
	Body state.TrafficWaiver
}

func putWaiver(ctx context.Context, f api.Fleet, in *waiverInput) (*waiverOutput, error) {
	if _, err := f.Propose(ctx, in.WriteInput, in.Body.Put(), api.Fields{}); err != nil {
		return nil, err
	}
	return &waiverOutput{Body: in.Body}, nil
}

type waiveCmd struct {
	Waive string `arg:"" optional:"" name:"traffic" sets:"waive" help:"attacks, or unsolicited to also waive unsolicited UDP and ICMP without an attack. Leave it out to see the setting."`
}

func (c *waiveCmd) Run(ctx context.Context, t console.Terminal) (err error) {
	var out state.TrafficWaiver
	if c.Waive == "" {
		err = t.Get(ctx, waiverPath, nil, &out)
	} else {
		err = t.Put(ctx, waiverPath, state.TrafficWaiver{Waive: c.Waive}, &out)
	}
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(out)
	case out.Waive == state.WaiveAttacks:
		return t.PrintText("traffic is waived only during attacks\n")
	}
	return t.PrintText("attacks and all unsolicited packets other than TCP are waived\n")
}
