package upgrade

import (
	"context"
	"net/http"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/when"
)

type output = feature.Output[wire.Upgrade]

func show(v *fsm.View) *output {
	u := api.UpgradeOf(v)
	if u.State != wire.UpgradeFinal {
		u.Lost, u.Changes = lost(v), changes(v)
	}
	return &output{Body: u}
}

func routes() []api.Route {
	return []api.Route{
		api.Get("/v1/upgrade", "upgrade", "Show how far an upgrade of the fleet is", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) {
				return show(f.View()), nil
			}),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/upgrade/finish", ID: "finish-upgrade", Scope: fsm.ScopeAdmin,
			Codes:   []wire.Code{wire.CodeUpgrade},
			Summary: "Make an upgrade final: no node can go back to an earlier version",
		}, finish),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/upgrade", ID: "put-upgrade", Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
			Summary: "Set when upgrades become final automatically",
		}, putTimer),
	}
}

func finish(ctx context.Context, f api.Fleet, in *api.WriteInput) (*output, error) {
	if u := f.View().Upgrade(); u.To > u.From {
		if _, err := f.Propose(ctx, *in, fsm.FinishUpgrade{Format: u.To}, api.Fields{}); err != nil {
			return nil, err
		}
	}
	return show(f.View()), nil
}

type timerInput struct {
	api.WriteInput
	Body wire.UpgradeTimer
}

func putTimer(ctx context.Context, f api.Fleet, in *timerInput) (*output, error) {
	if in.Body.FinishAfter != wire.FinishNever {
		if _, err := wire.ParseDuration(in.Body.FinishAfter); err != nil {
			return nil, api.RefuseField("body.finish_after", in.Body.FinishAfter, `%s, or "never"`, err.Error())
		}
	}
	in.Body.FinishAfter = when.Canonical(in.Body.FinishAfter)
	op := shared.Upgrades.Put(shared.UpgradeTimerID, shared.Upgrade{FinishAfter: in.Body.FinishAfter}, nil)
	if _, err := f.Propose(ctx, in.WriteInput, op, api.Fields{}); err != nil {
		return nil, err
	}
	return show(f.View()), nil
}
