package sense

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

// Victim is a VM that an attack on a network has hit.
type Victim struct {
	VM    string `json:"vm" doc:"Its id"`
	Name  string `json:"name,omitempty" doc:"Missing if the VM no longer exists"`
	Node  string `json:"node,omitempty" doc:"Where it is now"`
	Gated bool   `json:"gated,omitempty" doc:"It has a gate now"`
}

// victimsOf returns the VMs of an attack on a network, and nil for other incidents.
func victimsOf(view *fsm.View, id string, i *incident.Incident) (all []Victim) {
	if i.VMs == 0 {
		return nil
	}
	for _, ref := range shared.Victims(view, id) {
		v := Victim{VM: ref}
		if vm, known := view.VM(ref); known && vm.State != fsm.VMGone && (i.Ended == nil || !vm.IDReusedAt.After(*i.Ended)) {
			_, watchOnly := view.Passive(vm.Node)
			v.Name, v.Node, v.Gated = cmp.Or(vm.Name, vm.ID), vm.Node, !watchOnly && gateRate(view, vm) > 0
		}
		all = append(all, v)
	}
	return all
}

// networkGated reports whether the VMs of an open attack on a network have gates: all of them, or all that its response may give one.
func networkGated(view *fsm.View, id string, i *incident.Incident) bool {
	if i.Ended != nil {
		return false
	}
	victims := victimsOf(view, id, i)
	response, _ := shared.Responses.Get(view, id)
	complete := response.State == "acting" && response.Waiting == 0 ||
		!slices.ContainsFunc(victims, func(v Victim) bool { return v.Name != "" && !v.Gated })
	return complete && slices.ContainsFunc(victims, func(v Victim) bool { return v.Gated })
}

// bombedBy returns the VMs whose small floods are part of an open attack on their network.
func bombedBy(view *fsm.View, floods []smallFlood) map[string]bool {
	if len(floods) == 0 {
		return nil
	}
	bombed := map[string]bool{}
	for _, i := range shared.Incidents.Each(incident.Detected(view)) {
		if i.Kind != incident.Spread || i.Ended != nil {
			continue
		}
		network, _ := netip.ParsePrefix(i.Network) // an invalid prefix overlaps nothing
		for _, flood := range floods {
			if vm, known := view.VM(flood.vm); known && slices.ContainsFunc(vm.OwnAddresses(), network.Overlaps) {
				bombed[flood.vm] = true
			}
		}
	}
	return bombed
}

// describeVictims adds the lines about an attack on a network.
func (d *Detailed) describeVictims(line func(what, format string, args ...any)) {
	const maxNames = 20
	if d.Flood != "" {
		line("flood", "%s (%s)", incident.KindOf(d.Flood).Name, d.Flood)
	}
	var names []string
	gated := 0
	for _, v := range d.Victims {
		names = append(names, cmp.Or(v.Name, v.VM))
		if v.Gated {
			gated++
		}
	}
	if len(names) == 0 {
		return
	}
	list := text.FirstFew(names, maxNames, ", ")
	if len(names) > maxNames {
		list += " (-o json lists all)"
	}
	line("VMs", "%d: %s", len(names), list)
	advice := ""
	if d.Ended == nil && !d.Gated {
		advice = "; to protect them, run: palisade response start " + d.ID
	}
	line("with a gate", "%d of them%s", gated, advice)
}

// maxVictimPages is the number of pages that are kept. Only those of open incidents can exceed it.
const maxVictimPages = maxIncidents

// deleteOldVictims deletes the VMs of incidents that are gone, and of the oldest ended ones if there are too many pages.
func deleteOldVictims(view *fsm.View) (ops []fsm.Op) {
	pages := slices.Collect(shared.VictimPages.Objects(view))
	old := map[string]bool{} // an incident loses all of its pages together
	for n, o := range pages {
		id := shared.IncidentOfPage(o.ID)
		if i, known := shared.Incidents.Get(view, id); !known || old[id] || i.Ended != nil && len(pages)-n > maxVictimPages {
			old[id] = true
			ops = append(ops, shared.VictimPages.Delete(o.ID, 0))
		}
	}
	return ops
}
