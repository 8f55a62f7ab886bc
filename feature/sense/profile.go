package sense

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/sense/internal/detect"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/follow"
)

const smtpPort = 25

// profile is what the replicated state says about how to judge one VM, apart from its thresholds.
type profile struct {
	rules  []detect.Rule
	closed []uint16 // see closedForAll
}

// rulesOf returns the rules as they apply to a VM. The caller holds mu.
func (d *detector) rulesOf(vm string) []detect.Rule {
	if p, found := d.profiles[vm]; found {
		return d.whileMeasuring(vm, p.rules)
	}
	return d.profiles[""].rules
}

// readChanges brings the profiles and thresholds up to date, and returns the state. The VMs that are registered on this node have them,
// and those that have traffic here although they are not, as in a migration. The caller holds mu.
func (d *detector) readChanges(traffic map[string]detect.Moment) *fsm.View {
	view, events, touched := d.feed.PollTouched(d.node.View, d.node.Watch)
	all := touched.All || d.thresholds == nil || slices.ContainsFunc(events, changesAllProfiles)
	if !all && !slices.ContainsFunc(events, mayChangeProfiles) && !d.lacksProfile(traffic) {
		return view
	}
	vms := map[string]*fsm.VM{}
	if all {
		d.profiles, d.thresholds, d.remotes = map[string]profile{}, map[string][]float64{}, map[string][]netip.Prefix{}
		for vm := range view.VMsOn(d.node.ID) {
			vms[vm.ID] = vm
		}
	} else {
		d.remotes = maps.Clone(d.remotes) // see splitRemotes
		for _, id := range append(touched.IDs(), d.visitors...) {
			delete(d.profiles, id)
			delete(d.thresholds, id)
			delete(d.remotes, id)
			if vm, here := follow.On(view, d.node.ID, id); here {
				vms[id] = vm
			}
		}
	}
	d.addVisitors(view, traffic, vms)
	d.readThresholds(view, vms)
	for id, h := range d.habits {
		vm, known := view.VM(id)
		if _, judged := d.profiles[id]; judged && known {
			distrustJobs(view, vm, h)
		}
	}
	return view
}

// addVisitors adds the VMs that have traffic, but would get no profile.
func (d *detector) addVisitors(view *fsm.View, traffic map[string]detect.Moment, vms map[string]*fsm.VM) {
	d.visitors = nil
	for id := range traffic {
		if _, found := d.profiles[id]; found || vms[id] != nil {
			continue
		}
		d.visitors, vms[id] = append(d.visitors, id), &fsm.VM{ID: id}
		if vm, known := view.VM(id); known {
			vms[id] = vm
		}
	}
}

func (d *detector) lacksProfile(traffic map[string]detect.Moment) bool {
	for id := range traffic {
		if _, found := d.profiles[id]; !found {
			return true
		}
	}
	return false
}

// mayChangeProfiles is false for blocks on addresses, such as bans, which are most of a fleet's changes.
func mayChangeProfiles(e *fsm.Event) bool { return e.Block == nil || !e.Block.Target.Prefix.IsValid() }

// changesAllProfiles is true for the objects that profiles and thresholds depend on.
func changesAllProfiles(e *fsm.Event) bool {
	return e.Object != nil && (e.Object.Kind == kindThresholds.Name() || e.Object.Kind == fsm.ObjectPassive)
}

// readProfiles sets the profiles of some VMs, and under "" that of the fleet. The caller holds mu.
func (d *detector) readProfiles(view *fsm.View, sets *thresholdSets, vms map[string]*fsm.VM) {
	fleet := adjusted(d.rules, sets.setForFleet, ignoredDestinations(view))
	d.profiles[""] = profile{rules: fleet}
	for _, vm := range vms {
		p := profile{rules: adjusted(fleet, sets.specific(vm.ID, vm.Owner, vm.OwnAddresses), expectedOf(view, vm))}
		p.closed = closedForAll(view, vm)
		d.profiles[vm.ID] = p
		for i := range p.rules {
			for _, e := range p.rules[i].Expected {
				if e.Remote.IsValid() && !slices.Contains(d.remotes[vm.ID], e.Remote) {
					d.remotes[vm.ID] = append(d.remotes[vm.ID], e.Remote)
				}
			}
		}
	}
}

// adjusted applies staff's settings to the detection rules. It adds the expected traffic of each kind of incident, and turns off the
// detection of sudden changes for each kind that has its own threshold.
func adjusted(rules []detect.Rule, set Thresholds, expected map[string][]detect.Expected) []detect.Rule {
	if len(set)+len(expected) == 0 {
		return rules
	}
	rules = slices.Clone(rules)
	for i := range rules {
		r := &rules[i]
		if _, given := set[r.ID]; given {
			r.Sudden = 0
		}
		r.Expected = slices.Concat(r.Expected, expected[r.ID])
	}
	return rules
}

// distrustJobs forgets a VM's daily jobs when it gets a new owner, and while a person has it blocked for abuse.
func distrustJobs(view *fsm.View, vm *fsm.VM, h *detect.Habit) {
	sold := h.Owner != "" && vm.Owner != "" && h.Owner != vm.Owner
	h.Owner = cmp.Or(vm.Owner, h.Owner)
	byPerson := func(b *fsm.Block) bool { return b.Reason == fsm.ReasonAbuse && !strings.HasPrefix(b.Actor, "policy:") }
	if !sold && !slices.ContainsFunc(slices.Collect(view.ActiveOn(fsm.Target{VM: vm.ID})), byPerson) {
		return
	}
	for i := range h.Unusual {
		h.Unusual[i].ForgetJobs()
	}
}

// splitRemotes returns, by VM, the remote prefixes whose traffic must be counted separately. Nobody may change the result.
func (d *detector) splitRemotes() map[string][]netip.Prefix {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.remotes
}

// discountClosedPorts removes the connections that a block on all VMs has dropped. The caller holds mu.
func (d *detector) discountClosedPorts(traffic map[string]detect.Moment) {
	for vm := range traffic {
		if traffic[vm].SMTP+traffic[vm].Tried.SMTP > 0 && slices.Contains(d.profiles[vm].closed, smtpPort) {
			m := traffic[vm]
			m.DiscountSMTP()
			traffic[vm] = m
		}
	}
}

// passesClosedPorts returns how much of a value gets past blocks on all VMs. Only port 25 has its own counter. If they close another port
// of the kind, all unanswered connections are left out. The others did get out, if only to a network that the blocks spare.
func (p profile) passesClosedPorts(kind string, m *detect.Moment, tried float64) float64 {
	for _, port := range portsOf(kind) {
		if port != smtpPort && slices.Contains(p.closed, port) {
			return max(0, tried-float64(m.Unanswered))
		}
	}
	return tried
}
