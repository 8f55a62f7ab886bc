package quota

import (
	"context"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/console"
)

const countingPath = "/v1/traffic-counting"

// trafficCounting says whether nodes count public traffic.
type trafficCounting struct {
	usage.Counting
	Now bool `json:"counting" doc:"They count it now, by this setting, or because there is or was a quota or a threshold for a day or month"`
}

func showCounting(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[trafficCounting], error) {
	return &feature.Output[trafficCounting]{Body: trafficCounting{usage.CountingOf(f.View()), usage.Wanted(f.View())}}, nil
}

type countingInput struct {
	api.WriteInput
	Body usage.Counting
}

func putCounting(ctx context.Context, f api.Fleet, in *countingInput) (*feature.Output[trafficCounting], error) {
	if _, err := f.Propose(ctx, in.WriteInput, in.Body.Put(), api.Fields{}); err != nil {
		return nil, err
	}
	if stop, due := usage.StopCounting(f.View()); due && !in.Body.Always {
		if _, err := f.Propose(ctx, api.WriteInput{}, stop, api.Fields{}); err != nil {
			return nil, err
		}
	}
	return showCounting(ctx, f, nil)
}

type countCmd struct {
	Switch string `arg:"" enum:"on,off" help:"on or off."`
}

func (c *countCmd) Run(ctx context.Context, t console.Terminal) error {
	var out trafficCounting
	switch err := t.Put(ctx, countingPath, usage.Counting{Always: c.Switch == "on"}, &out); {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(out)
	case out.Always:
		return t.PrintText("the public traffic of all VMs is counted; see palisade invoice\n")
	case out.Now:
		return t.PrintText("traffic is still counted; remove all quotas and thresholds for a day or month, and repeat this\n")
	}
	return t.PrintText("traffic is not counted any more; the totals so far stay\n")
}
