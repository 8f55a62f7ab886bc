package enforce

import (
	"slices"

	"github.com/palisade/palisade/fsm"
)

// BlockedVM says what to do with the taps of a VM that starts while no agent runs.
type BlockedVM struct {
	// Treatments are those of its taps. There are none if only features enforce its blocks.
	Treatments  []Treatment `json:"treatments,omitempty"`
	Fingerprint string      `json:"fingerprint,omitempty"` // see fsm.VM
}

// BlockedVMs is a change of the VMs that a block in force names, itself or by their account.
type BlockedVMs struct {
	Complete bool                  // all other VMs are not blocked
	VMs      map[string]*BlockedVM // by id; nil for a VM that is not blocked
}

// TakeBlockedVMs returns the VMs whose blocks may have changed since the last call, so that the caller can save them for libvirt's hook.
func (c *Compiler) TakeBlockedVMs() BlockedVMs {
	taken := c.changedVMs
	c.changedVMs = BlockedVMs{}
	for id := range taken.VMs {
		taken.VMs[id] = c.blockedVM(id)
	}
	return taken
}

// noteVM is called for each part that is compiled again. If the part is a VM, the next TakeBlockedVMs returns it.
func (c *Compiler) noteVM(p part) {
	if p.vm == "" || p.target.Prefix.IsValid() {
		return
	}
	if c.changedVMs.VMs == nil {
		c.changedVMs.VMs = map[string]*BlockedVM{}
	}
	c.changedVMs.VMs[p.vm] = nil
}

func (c *Compiler) blockedVM(id string) *BlockedVM {
	if _, protected := c.guards.vms[id]; protected {
		return nil
	}
	var found BlockedVM
	blocks := slices.Collect(c.view.OpenOn(fsm.Target{VM: id}))
	if vm, known := c.view.VM(id); known {
		found.Fingerprint, blocks = vm.Fingerprint, slices.AppendSeq(blocks, c.view.OpenOn(fsm.Target{Account: vm.Owner}))
	}
	blocks = slices.DeleteFunc(blocks, func(b *fsm.Block) bool { return !c.local.inForce(b) || b.Excepts(fsm.Target{VM: id}) })
	if len(blocks) == 0 {
		return nil
	}
	anyTap := []Element{{Tap: "tap"}}
	for _, b := range blocks {
		for _, e := range c.local.treat(b, identity{links: anyTap, once: anyTap}) {
			found.Treatments = append(found.Treatments, e.Treatment)
		}
	}
	slices.Sort(found.Treatments)
	found.Treatments = slices.Compact(found.Treatments)
	return &found
}

// Starts returns the change of a kernel's elements for a VM that has got these NICs. Their taps lose what they had under an earlier VM, so
// the zero BlockedVM frees them. A fixed tap has had no earlier VM, and keeps its elements: they may be newer than the saved VMs.
func (b BlockedVM) Starts(nics []fsm.NIC, present map[Element]struct{}) (d Delta) {
	wanted, reused := map[Element]bool{}, map[string]bool{}
	for _, n := range nics {
		if n.Tap == "" || len(n.Tap) > maxTapBytes {
			continue
		}
		reused[n.Tap] = !fsm.FixedTap(n.Tap)
		for _, treatment := range b.Treatments {
			terms, known := treatment.Terms()
			if !known { // a newer build has saved it
				treatment = ""
			}
			wanted[Element{Tap: n.Tap, Treatment: treatment}] = true
			if known && terms.Chained() {
				wanted[Element{Treatment: treatment}] = true
			}
			byMAC := Element{MAC: n.MAC, Treatment: treatment}
			if _, found := present[byMAC]; found && terms.Kind == fsm.Limit { // a limit must count each packet once
				d.Remove = append(d.Remove, byMAC)
			}
		}
	}
	for e := range present {
		if reused[e.Tap] && !wanted[e] {
			d.Remove = append(d.Remove, e)
		}
	}
	for e := range wanted {
		if _, found := present[e]; !found {
			d.Add = append(d.Add, e)
		}
	}
	d.Add, d.Remove = compact(d.Add), compact(d.Remove)
	return d
}
