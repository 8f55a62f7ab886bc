package cleanup

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

// inherit returns a home as that of the running VM that has taken the place of its VM, as after a reinstallation. That may be the same VM
// with a new NIC.
func inherit(view *fsm.View, l *state.Link) (inherited state.Link, found bool) {
	old, known := view.VM(l.VM)
	if !known {
		return inherited, false
	}
	heir, nics := old, []fsm.MAC(nil)
	if state.Runs(old) {
		if only, single := onlyNIC(old, l); single && len(nicsOf(old, l.MACs)) == 0 && sharesAddress(view, old.ID, []fsm.MAC{only}, l) {
			nics = []fsm.MAC{only}
		}
	} else if heir, nics = successorOf(view, l); heir == nil {
		heir, nics = likelySuccessorOf(view, old, l)
	}
	if len(nics) == 0 || !l.Wanted && state.ManagerOf(view, feature.Guest{ID: heir.ID}, nics[0]) != "" {
		return inherited, false
	}
	inherited = *l
	inherited.VM, inherited.MACs = heir.ID, nics
	return inherited, true
}

// successorOf returns the running VM that has taken over the settings of a link's VM, with its NICs that belong to the link's segment.
func successorOf(view *fsm.View, l *state.Link) (*fsm.VM, []fsm.MAC) {
	heir, known := view.VM(shared.LastReplacement(view, l.VM))
	if !known || !state.Runs(heir) {
		return nil, nil
	}
	if only, single := onlyNIC(heir, l); single {
		return heir, []fsm.MAC{only}
	}
	return heir, nicsOf(heir, l.MACs)
}

// likelySuccessorOf is successorOf for a succession that nobody has confirmed, because a VM without its home is offline. The new VM must
// have the NICs of the old one. A MAC address alone proves too little, because another customer's VM may have the same: it must also have
// the same IP address or, if none is known, run on the same node.
func likelySuccessorOf(view *fsm.View, old *fsm.VM, l *state.Link) (*fsm.VM, []fsm.MAC) {
	s := shared.SuccessionOf(view, old.ID)
	heir, known := view.VM(s.VM)
	if !s.Possible() || !known || !state.Runs(heir) {
		return nil, nil
	}
	nics := nicsOf(heir, l.MACs)
	twin := heir.AppearedAt.Before(old.AppearedAt) || !heir.AppearedAt.IsZero() && s.Since.Sub(heir.AppearedAt) > retention.ClaimTime
	unknown := len(l.Addresses) == 0 || len(state.AddressesOf(view, heir.ID, nics)) == 0
	if twin && s.State == shared.Asked || !sharesAddress(view, heir.ID, nics, l) && (!unknown || heir.Node != l.Away.Node) {
		return nil, nil
	}
	return heir, nics
}

// nicsOf returns those of these NICs that a VM has.
func nicsOf(vm *fsm.VM, macs []fsm.MAC) []fsm.MAC {
	return slices.DeleteFunc(slices.Clone(macs), func(mac fsm.MAC) bool { return !slices.Contains(state.AllMACs(vm), mac) })
}

// onlyNIC returns the NIC of a VM if both the VM and a link have one NIC.
func onlyNIC(vm *fsm.VM, l *state.Link) (mac fsm.MAC, single bool) {
	if nics := state.AllMACs(vm); len(nics) == 1 && len(l.MACs) == 1 {
		return nics[0], true
	}
	return mac, false
}

func sharesAddress(view *fsm.View, vm string, nics []fsm.MAC, l *state.Link) bool {
	return slices.ContainsFunc(state.AddressesOf(view, vm, nics), func(a netip.Addr) bool { return slices.Contains(l.Addresses, a) })
}
