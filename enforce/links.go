package enforce

import (
	"iter"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/idscope"
)

// linksOf returns the taps and MAC addresses by which this node recognizes a VM. once has only one of them for each NIC, if possible the
// tap, so that a rate limit counts each packet once.
func (c *Compiler) linksOf(id string) (all, once []Element) {
	nics := slices.Clone(c.local.NICs.Get(id))
	var numbered []string
	if vm, known := c.view.VM(id); known {
		numbered = c.local.numberedTaps(vm)
		for _, n := range vm.NICs {
			// Other names mean something only on the node that reported them. This node's hypervisor overrules the state: a port may have
			// gone to another VM while the blocked VM's node was down.
			if !fsm.FixedTap(n.Tap) || c.localTaps[n.Tap] {
				n.Tap = ""
			}
			nics = append(nics, n)
		}
	}
	for _, tap := range numbered {
		nics = append(nics, fsm.NIC{Tap: tap})
	}
	hasTap, shared := map[fsm.MAC]bool{}, map[fsm.MAC]bool{}
	for _, n := range nics {
		if c.guards.allowsTap(n.Tap) {
			all, once = append(all, Element{Tap: n.Tap}), append(once, Element{Tap: n.Tap})
			hasTap[n.MAC] = true
		}
		shared[n.MAC] = shared[n.MAC] || !c.view.ExclusiveMAC(id, n)
	}
	for _, n := range nics {
		if n.Hinted() || shared[n.MAC] || !c.guards.allows(n.MAC) {
			continue
		}
		all = append(all, Element{MAC: n.MAC})
		if !hasTap[n.MAC] && len(numbered) == 0 {
			once = append(once, Element{MAC: n.MAC})
		}
	}
	return all, once
}

// numberedTaps returns all taps that a VM of this node's Proxmox VE cluster can have. Blocking them in advance leaves no gap when the VM
// arrives or gets another NIC.
func (l Local) numberedTaps(vm *fsm.VM) []string {
	taps := idscope.ProxmoxTaps(l.ProxmoxPrefix, vm)
	if vm.Archived() { // a reinstall must not start unblocked, but the archive is too large for all taps
		return taps[:min(len(taps), max(1, len(vm.MACs())))]
	}
	return taps
}

func hasFixedTap(nics []fsm.NIC) bool {
	return slices.ContainsFunc(nics, func(n fsm.NIC) bool { return fsm.FixedTap(n.Tap) })
}

// fixedTapsOf returns the fixed taps (see fsm.FixedTap) of the VMs on a node.
func fixedTapsOf(l Local) map[string]bool {
	taps := map[string]bool{}
	for _, nics := range l.NICs.All() {
		for _, n := range nics {
			if fsm.FixedTap(n.Tap) {
				taps[n.Tap] = true
			}
		}
	}
	return taps
}

// trackFixedTaps keeps c.withFixedTaps up to date for a part.
func (c *Compiler) trackFixedTaps(p part) {
	delete(c.withFixedTaps, p)
	if vm, known := c.view.VM(p.vm); known && hasFixedTap(vm.NICs) {
		for range c.view.OpenOn(p.target) {
			c.withFixedTaps[p] = vm.NICs
		}
	}
}

// touchFixedTaps updates c.localTaps to l, and adds to touched the parts whose fixed taps have appeared on this node or have left it.
func (c *Compiler) touchFixedTaps(l Local, changed map[string]struct{}, touched map[part]struct{}) {
	for vm := range changed {
		if !hasFixedTap(c.local.NICs.Get(vm)) && !hasFixedTap(l.NICs.Get(vm)) {
			continue
		}
		taps := fixedTapsOf(l)
		for p, nics := range c.withFixedTaps {
			if slices.ContainsFunc(nics, func(n fsm.NIC) bool { return taps[n.Tap] != c.localTaps[n.Tap] }) {
				touched[p] = struct{}{}
			}
		}
		c.localTaps = taps
		return
	}
}

// changedMACs returns the MAC addresses that some VMs have gained or lost between two views.
func changedMACs(from, to *fsm.View, vms map[string]struct{}) map[fsm.MAC]bool {
	changed := map[fsm.MAC]bool{}
	for id := range vms {
		var nics [2][]fsm.NIC
		for i, v := range []*fsm.View{from, to} {
			if vm, known := v.VM(id); known {
				nics[i] = vm.NICs
			}
		}
		if !slices.EqualFunc(nics[0], nics[1], func(a, b fsm.NIC) bool { return a.MAC == b.MAC }) {
			for _, n := range slices.Concat(nics[0], nics[1]) {
				changed[n.MAC] = true
			}
		}
	}
	delete(changed, fsm.MAC{})
	return changed
}

// vmsWithMACs iterates over the ids of the VMs that have one of the addresses, in the state or on this node. Ids can be repeated.
func vmsWithMACs(v *fsm.View, l Local, macs map[fsm.MAC]bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		if len(macs) == 0 {
			return
		}
		for mac := range macs {
			for vm := range v.VMsWithHardware(mac) {
				if !yield(vm.ID) {
					return
				}
			}
		}
		for id, nics := range l.NICs.All() {
			if slices.ContainsFunc(nics, func(n fsm.NIC) bool { return macs[n.MAC] }) && !yield(id) {
				return
			}
		}
	}
}
