package sense

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects"
)

// Thresholds maps kinds of incidents to their thresholds, the values at which traffic becomes an incident. 0 disables a kind. A missing
// kind has the threshold of a more general set, or else its default.
type Thresholds map[string]float64

// Thresholds are stored as objects: one for the fleet, and one for each account, prefix and VM with thresholds of its own.
const (
	ofFleet   = "fleet"
	ofAccount = objects.OfAccount // in front of its name
	ofPrefix  = "prefix:"         // in front of the prefix, with _ instead of /, which ids can't have
	ofVM      = objects.OfVM      // in front of a VM's id
)

// kindsWithThresholds returns the kinds of incidents that a threshold causes. Those of quotas have none: the quota says when they begin.
func kindsWithThresholds() []incident.Kind {
	return slices.DeleteFunc(incident.Kinds(), func(k incident.Kind) bool { return k.ID == incident.QuotaNear || k.ID == incident.QuotaUsed })
}

// Validate returns an error for an unknown kind or a negative threshold.
func (c Thresholds) Validate() error {
	var kinds []string
	for _, k := range kindsWithThresholds() {
		kinds = append(kinds, k.ID)
	}
	for kind, v := range c {
		switch {
		case !slices.Contains(kinds, kind):
			return fmt.Errorf("there is no threshold %q; the kinds are %s", kind, strings.Join(kinds, ", "))
		case !(v >= 0) || math.IsInf(v, 0): // also NaN
			return fmt.Errorf("threshold %s=%g: give a number from 0 on; 0 switches the kind off", kind, v)
		}
	}
	return nil
}

// thresholdsOf returns the thresholds that apply to a VM, or with an empty id those that apply to VMs without thresholds of their own.
func thresholdsOf(view *fsm.View, vm string) Thresholds {
	known, ok := view.VM(vm)
	if !ok {
		known = &fsm.VM{ID: vm}
	}
	all, _ := thresholdSetsOf(view).of(known)
	return all
}

// byRule returns the thresholds in the order of the rules.
func (c Thresholds) byRule(all []detect.Rule) (out []float64) {
	for _, r := range all {
		out = append(out, c[r.ID])
	}
	return out
}
