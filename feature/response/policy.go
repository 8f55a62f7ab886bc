package response

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/kinds"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/when"
)

// Modes of policies.
const (
	modeTell    = "tell"
	modePropose = "propose"
	modeAct     = "act"
)

// Policy says what follows an incident.
type Policy struct {
	On      []string      `json:"on,omitempty" nullable:"false" maxItems:"32" doc:"Kinds of incidents; if it is empty, all that exist now but carpet bombing, and those about traffic quotas and reports. For kinds of later releases it then only proposes" example:"mail"`
	VM      string        `json:"vm,omitempty" minLength:"1" maxLength:"255" doc:"Only incidents of this VM: its id, or a name that only one has"`
	Account string        `json:"account,omitempty" minLength:"1" maxLength:"255" doc:"Only incidents of VMs of this account: its id, or a name that only one has"`
	Mode    string        `json:"mode,omitempty" enum:"tell,propose,act" default:"tell" doc:"tell: never block; propose: block once somebody accepts; act: block automatically"`
	Steps   []StepRequest `json:"steps,omitempty" nullable:"false" maxItems:"8" doc:"Blocks on the VM, the mildest first"`
	Lasts   string        `json:"lasts,omitempty" maxLength:"32" default:"10m" doc:"How long the blocks stay after the incident has ended: 1m to 24h. Twice as long if the incident comes back within a day, and so on, up to 24h"`
	MaxVMs  int           `json:"max_vms,omitempty" minimum:"1" maximum:"10000" default:"10" doc:"The largest number of VMs on which the policy acts within an hour, in the whole fleet. Beyond that it only proposes"`
	Trial   bool          `json:"trial,omitempty" doc:"When the customer says that they have fixed the abuse, its blocks are lifted until the abuse returns"`

	MinDuration string `json:"min_duration,omitempty" maxLength:"32" doc:"Respond only once the traffic of an incident has kept up for so long: 1s to 1h. Empty: at once" example:"2m"`

	Generation int    `json:"generation,omitempty" doc:"Which kinds of incidents existed when it was set. It is ignored in requests"`
	Warning    string `json:"warning,omitempty" doc:"What it can't do now. It is ignored in requests"`

	HiddenBy []PolicyOverlap `json:"hidden_by,omitempty" nullable:"false" doc:"Policies for the same VMs that respond to some of its kinds in its place. It is ignored in requests"`
}

// Limits and defaults of a policy. A block that a policy made ends within longestLasts if nobody renews it.
const (
	shortestLasts = time.Minute
	longestLasts  = 24 * time.Hour
	defaultLasts  = 10 * time.Minute
	defaultMaxVMs = 10
)

// check fills in defaults and returns the first mistake as a problem that names the field. steps are the kinds of steps that other features
// add.
func (p *Policy) check(steps []feature.Step) *wire.Problem {
	p.Generation, p.Warning, p.HiddenBy = kinds.Present(), "", nil
	for i, kind := range p.On {
		if incident.KindOf(kind).Name == kind {
			var all []string
			for _, k := range incident.AllKinds() {
				all = append(all, k.ID)
			}
			return api.RefuseField(fmt.Sprintf("body.on[%d]", i), kind, "there is no such kind of incident; the kinds are %s",
				strings.Join(all, ", "))
		}
	}
	p.Mode, p.Lasts, p.MaxVMs = cmp.Or(p.Mode, modeTell), cmp.Or(when.Canonical(p.Lasts), "10m"), cmp.Or(p.MaxVMs, defaultMaxVMs)
	if d, err := wire.ParseDuration(p.Lasts); err != nil || d < shortestLasts || d > longestLasts {
		return api.RefuseField("body.lasts", p.Lasts, "want a duration from 1m to 24h, for example 30m")
	}
	switch {
	case p.VM != "" && p.Account != "":
		return api.RefuseField("body.account", p.Account, "give vm or account, not both")
	case p.Mode != modeTell && len(p.Steps) == 0:
		return api.RefuseField("body.steps", nil, "are missing: mode %s needs at least one block", p.Mode)
	case p.Mode == modeTell && len(p.Steps) > 0:
		return api.RefuseField("body.mode", p.Mode, "a policy with steps has the mode propose or act")
	}
	if refused := cmp.Or(p.checkMinDuration(), p.checkNetwork()); refused != nil {
		return refused
	}
	last := time.Duration(0)
	for i := range p.Steps {
		at := fmt.Sprintf("body.steps[%d]", i)
		s := &p.Steps[i]
		s.After = when.Canonical(s.After)
		after, err := s.after()
		switch {
		case err != nil:
			return api.RefuseField(at+".after", s.After, "%s", err)
		case i == 0 && after != 0 && !p.onReports():
			return api.RefuseField(at+".after", s.After,
				"must be empty: the first step is taken at once, unless the policy is only about reports")
		case after < last:
			return api.RefuseField(at+".after", s.After, "must not be shorter than %s, the time of the step before it", last)
		}
		last = after
		if refused := s.check(steps); refused != nil {
			for i := range refused.Errors {
				refused.Errors[i].Location = at + strings.TrimPrefix(refused.Errors[i].Location, "body")
			}
			return refused
		}
	}
	return nil
}

func (p *Policy) checkMinDuration() *wire.Problem {
	if p.MinDuration == "" {
		return nil
	}
	p.MinDuration = when.Canonical(p.MinDuration)
	switch d := p.minDuration(); {
	case d < time.Second || d > time.Hour:
		return api.RefuseField("body.min_duration", p.MinDuration, "want a duration from 1s to 1h, for example 2m")
	case p.Mode == modeTell:
		return api.RefuseField("body.min_duration", p.MinDuration, "belongs to the modes propose and act")
	case slices.ContainsFunc(p.On, shared.MustBeNamed):
		return api.RefuseField("body.min_duration", p.MinDuration, "does not apply to reports and traffic quotas; give them their own policy")
	}
	return nil
}

// minDuration returns 0 if the policy responds at once.
func (p *Policy) minDuration() time.Duration {
	d, _ := wire.ParseDuration(p.MinDuration)
	return d
}

// onReports reports whether the policy is about reported abuse and nothing else.
func (p *Policy) onReports() bool {
	return len(p.On) > 0 && !slices.ContainsFunc(p.On, func(kind string) bool { return !incident.IsReport(kind) })
}

// lasts returns how long blocks stay after an incident. before is how often the policy has acted on the same target in the last day.
func (p *Policy) lasts(before int) time.Duration {
	d, err := wire.ParseDuration(p.Lasts)
	if err != nil { // a newer build wrote it
		d = defaultLasts
	}
	for range before {
		if d *= 2; d >= longestLasts {
			return longestLasts
		}
	}
	return d
}

// knows reports whether the policy's author can have meant a kind: the policy names its kinds, or the kind existed when it was stored.
func (p *Policy) knows(kind string) bool { return len(p.On) > 0 || kinds.Known(p.Generation, kind) }

// acts reports whether the policy takes its steps for a kind of incident without approval.
func (p *Policy) acts(kind string) bool { return p.Mode == modeAct && p.knows(kind) }

// newKinds returns the kinds for which the policy only proposes although its mode is act.
func (p *Policy) newKinds() []string {
	if p.Mode != modeAct || len(p.On) > 0 {
		return nil
	}
	return intersection(kinds.Later(p.Generation), p.covered())
}

// olderPolicies names the policies that only propose for new kinds of incidents, or returns "".
func olderPolicies(view *fsm.View) string {
	var texts []string
	for _, p := range policies(view) {
		if later := p.newKinds(); len(later) > 0 {
			texts = append(texts, fmt.Sprintf("the policy %s is older than %s, and only proposes for these", p.Name, strings.Join(later, " and ")))
		}
	}
	return strings.Join(texts, "; ")
}

// policies returns all policies of a state. It leaves out those that only a newer build can read.
func policies(view *fsm.View) (out []NamedPolicy) {
	for o, p := range kindPolicy.All(view) {
		p.Generation = kinds.Of(view, o, p.Generation)
		out = append(out, NamedPolicy{Name: o.ID, Policy: p})
	}
	return out
}

// find returns the policy of a name, or nil.
func find(all []NamedPolicy, name string) *NamedPolicy {
	if i := slices.IndexFunc(all, func(p NamedPolicy) bool { return p.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// answerable reports whether a policy may begin a response to an incident.
func answerable(view *fsm.View, found *incident.Incident) bool {
	if found.VM == "" && found.Owner == "" && found.VMs == 0 { // an attack on a network whose VMs are not known
		return false
	}
	if !found.Founded() { // a report alone never blocks
		return false
	}
	vm, sold := machineOf(view, found)
	return !sold && vm == found.VM
}

// choose returns the policy for an incident, or nil.
func choose(all []NamedPolicy, view *fsm.View, found *incident.Incident) *NamedPolicy {
	if !answerable(view, found) {
		return nil
	}
	owner := ""
	if found.VM == "" {
		owner = found.Owner
	} else if vm, known := view.VM(found.VM); known {
		owner = vm.Owner
	}
	return highest(all, found.VM, owner, found.Kind)
}

// highest returns the first policy with the highest rank (see shared.Policy.Rank), or nil if none applies.
func highest(all []NamedPolicy, vm, account, kind string) (best *NamedPolicy) {
	top := 0
	for i := range all {
		p := shared.Policy{VM: all[i].VM, Account: all[i].Account, On: all[i].On}
		if rank := p.Rank(vm, account, kind); rank > top {
			best, top = &all[i], rank
		}
	}
	return best
}
