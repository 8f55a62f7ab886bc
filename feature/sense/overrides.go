package sense

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

const overridesPath = "/v1/threshold-overrides"

// thresholdOverride has the thresholds that were set for one target.
type thresholdOverride struct {
	ID         string     `json:"id" doc:"As for setting thresholds: fleet, prefix:PREFIX, account:NAME or vm:ID"`
	VMName     string     `json:"vm_name,omitempty"`
	Thresholds Thresholds `json:"thresholds" doc:"By kind of incident; 0 switches the kind off"`
	Actor      string     `json:"actor" doc:"Who has changed them last"`
	ChangedAt  time.Time  `json:"changed_at"`
}

type thresholdOverrides struct {
	Items []thresholdOverride `json:"items" nullable:"false"`
}

func overridesRoute() api.Route {
	return api.Get(overridesPath, "list-threshold-overrides", "List all thresholds that were set", api.ScopeInfrastructure, listOverrides)
}

func listOverrides(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[thresholdOverrides], error) {
	view, out := f.View(), thresholdOverrides{Items: []thresholdOverride{}}
	for o, set := range kindThresholds.All(view) {
		item := thresholdOverride{ID: objects.PrefixAfter(ofPrefix)(o.ID), Thresholds: set, Actor: o.Actor, ChangedAt: o.ChangedAt}
		if vm, known := view.VM(kindThresholds.Owner(o).VM); known {
			item.VMName = vm.Name
		}
		out.Items = append(out.Items, item)
	}
	return &feature.Output[thresholdOverrides]{Body: out}, nil
}

type overridesCmd struct{}

func (*overridesCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, overridesPath, nil, func(out *thresholdOverrides) error {
		var rows [][]string
		for _, o := range out.Items {
			for _, kind := range slices.Sorted(maps.Keys(o.Thresholds)) {
				value := strconv.FormatFloat(o.Thresholds[kind], 'f', -1, 64)
				if value == "0" {
					value = "off"
				}
				rows = append(rows, []string{o.ID, o.VMName, codeWithName(t, kind), value, o.Actor, text.Time(o.ChangedAt)})
			}
		}
		return t.PrintTable([]string{"FOR", "VM", "KIND", "THRESHOLD", "BY", "CHANGED"}, rows)
	})
}
