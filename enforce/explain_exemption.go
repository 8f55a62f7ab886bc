package enforce

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

// sayExemptions names the blocks that would apply to one end of the packet, but are paused or leave that end out.
func (e *explainer) sayExemptions(single netip.Prefix, d fsm.Direction) {
	blocks, exemptions := e.view.OpenOnAddresses(single), e.view.ExemptionsAt(single)
	for b := range e.view.OpenOnLists() {
		if _, set, _ := e.view.List(b.Target.List); set.Overlaps(single) {
			blocks = append(blocks, b)
		}
	}
	for vm := range e.vmsAt(single) {
		exemptions = append(exemptions, e.view.ExemptionsOf(vm)...)
		for _, t := range append([]fsm.Target{{VM: vm.ID}, {Account: vm.Owner}, {AllVMs: true}}, fsm.FilterTargets(vm)...) {
			blocks = slices.AppendSeq(blocks, e.view.OpenOn(t))
		}
	}
	for _, b := range blocks {
		otherPort := len(b.Ports) > 0 && !b.HasPort(e.packet.Protocol, e.packet.DstPort)
		if b.Override == nil || !b.ActsOn(d) || otherPort {
			continue
		}
		if x := e.view.Exempting(b); x != nil && !e.local.inForce(b) {
			e.sayExemption(single.Addr(), x, "pauses block "+b.ID)
		}
		leavesOut := func(part fsm.Target) bool { return b.Excepts(part) && (part.VM != "" || part.Prefix.Overlaps(single)) }
		for _, x := range exemptions {
			if _, parts := e.view.ExemptPart(x, b); !b.IsFilter() && slices.ContainsFunc(parts, leavesOut) {
				e.sayExemption(single.Addr(), x, "leaves it out of block "+b.ID)
			}
		}
	}
}

// sayExemptSender names the exemptions that let a sender past a filter for all VMs.
func (e *explainer) sayExemptSender(filter *fsm.Block, sender netip.Addr) {
	for _, x := range e.view.ExemptionsAt(netip.PrefixFrom(sender, sender.BitLen())) {
		if x.AppliesTo(filter) {
			e.sayExemption(sender, x, "lets it past filter "+filter.ID)
		}
	}
}

func (e *explainer) sayExemption(addr netip.Addr, x *fsm.Exemption, effect string) {
	if !x.EndsAt.IsZero() {
		effect += " until " + x.EndsAt.Format(time.RFC3339)
	}
	e.say(fmt.Sprintf("%s: exemption %s %s", addr, x.ID, effect))
}
