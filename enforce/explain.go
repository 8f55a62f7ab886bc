package enforce

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

const (
	protocolICMP   = 1
	protocolTCP    = 6
	protocolUDP    = 17
	protocolICMPv6 = 58
	portHTTP       = 80
	portHTTPS      = 443
)

// Explain returns what this node does with a packet, and because of which blocks. It knows only the view and the node's Local, and does not
// ask the kernel. TestSlowExplainIsWhatThePacketsMeet in package nft compares it with real packets.
//
// Only the given fields of the packet can match. A packet with the address of a VM is taken to be from or to that VM: it is matched by the
// VM's interfaces if the VM is on this node, and otherwise by its addresses. The cost is that of looking up the two addresses, however many
// blocks there are, two searches in each blocked list, and a look at each VM of this node.
func Explain(v *fsm.View, l Local, p fsm.Packet) fsm.Explanation {
	e := explainer{view: v, local: l, packet: p, guards: newProtectedSet(v, l)}
	return e.explain()
}

func (e *explainer) explain() fsm.Explanation {
	p := e.packet
	e.device = e.onDevice(p.Src) || e.onDevice(p.Dst)
	if p.Src.IsValid() {
		e.end(p.Src.Unmap(), fsm.Out)
	}
	if p.Dst.IsValid() {
		e.end(p.Dst.Unmap(), fsm.In)
	}
	slices.SortStableFunc(e.blocks, func(a, b explained) int { return cmp.Compare(a.rank, b.rank) })
	out := fsm.Explanation{Verdict: fsm.VerdictPass, Why: "no block applies to it", Guards: e.exempt}
	for i, h := range e.blocks {
		if out.Verdict == fsm.VerdictPass && h.match == fsm.PossibleReply {
			out.Why = fmt.Sprintf("block %s on %s lets VMs connect to these addresses, and this may be a reply", h.Block, h.target)
		}
		if i == 0 && h.Treats {
			out.Verdict, out.Why = h.verdict, fmt.Sprintf("block %s on %s: %s", h.Block, h.target, h.why)
			if h.only.vm != "" {
				out.Why += fmt.Sprintf("; this is only true of the packets of VM %s, since other machines may have %s", h.only.vm, h.only.addr)
			}
			if h.only.vm != "" && (h.target.IsIncoming() || e.freeTwin(h.only)) {
				out.Verdict = fsm.VerdictUnknown
			}
		}
		out.Holds = append(out.Holds, h.ExplainedBlock)
	}
	getsThrough := out.Verdict == fsm.VerdictPass || out.Verdict == fsm.VerdictLimit
	if i := slices.IndexFunc(e.blocks, func(h explained) bool { return h.match == fsm.DependsOnSender }); i >= 0 && getsThrough {
		why := "it depends on the sender, because of filter " + e.blocks[i].Block
		if out.Verdict == fsm.VerdictLimit {
			why += "; all others meet " + out.Why
		}
		out.Verdict, out.Why = fsm.VerdictUnknown, why
	}
	if out.Verdict != fsm.VerdictPass || e.seenAt != nil {
		return out
	}
	if why := e.whyUnknown(); why != "" {
		out.Verdict, out.Why = fsm.VerdictUnknown, why
	}
	return out
}

type explainer struct {
	view    *fsm.View
	local   Local
	packet  fsm.Packet
	guards  *protectedSet
	device  bool // the packet is sent or received by a guest here whose network has hooks of its own
	guarded bool // the address of the end that is being examined is protected
	muted   bool // that end is a guest here, and what it sends can only be blocked completely
	// byInterface is set if the block that is being examined matches only the interfaces of a guest, and not the address of that end.
	byInterface bool
	only        guestAddress // that guest, if other machines may have its address
	receiver    *fsm.VM      // whose filters are being examined
	blocks      []explained
	exempt      []string
	seenAt      *sighting // nil if only the addresses say whose packet it is
}

// explained is a block and its effect on the packet.
type explained struct {
	fsm.ExplainedBlock
	effect
	target fsm.Target
	only   guestAddress // set if the effect is only true of this guest
	match  fsm.Match
}

// guestAddress is an address as one guest has it.
type guestAddress struct {
	vm   string
	addr netip.Addr
}

// freeTwin reports whether another guest on this node has the same address, and no block.
func (e *explainer) freeTwin(of guestAddress) bool {
	for vm := range e.vmsAt(netip.PrefixFrom(of.addr, of.addr.BitLen())) {
		if _, here := e.local.NICs.Lookup(vm.ID); here && vm.ID != of.vm && !e.isBlocked(vm) {
			return true
		}
	}
	return false
}

// onDevice reports whether the address belongs to a guest here whose packets pass the hooks of a device.
func (e *explainer) onDevice(addr netip.Addr) bool {
	if !addr.IsValid() {
		return false
	}
	addr = addr.Unmap()
	for vm := range e.vmsAt(netip.PrefixFrom(addr, addr.BitLen())) {
		if slices.ContainsFunc(e.local.NICs.Get(vm.ID), fsm.NIC.OnDevice) {
			return true
		}
	}
	return false
}

// visited reports whether the packet is for a known VM, whose node can answer.
func (e *explainer) visited() bool {
	for range e.view.VMsWithin(netip.PrefixFrom(e.packet.Dst, e.packet.Dst.BitLen())) {
		return true
	}
	return false
}

// asksForPage reports whether a node that shows the page of a redirect would answer the packet.
func (e *explainer) asksForPage() bool {
	return e.packet.Protocol == protocolTCP && (e.packet.DstPort == portHTTP || e.packet.DstPort == portHTTPS)
}

// end finds the blocks that apply to one end of the packet, its source or destination. The direction is seen from that end.
func (e *explainer) end(addr netip.Addr, d fsm.Direction) {
	single := netip.PrefixFrom(addr, addr.BitLen())
	guarded := e.guards.addresses.Contains(addr)
	e.guarded = guarded
	if guarded {
		e.sayProtected(addr)
	}
	e.sayExemptions(single, d)
	for vm := range e.vmsAt(single) {
		e.ofVM(vm, addr, d)
		if d == fsm.In {
			e.ofFilters(vm, addr)
		}
	}
	if guarded {
		return
	}
	onAddress := e.view.OpenOnAddresses(single)
	slices.SortStableFunc(onAddress, func(a, b *fsm.Block) int { return cmp.Compare(b.Target.Prefix.Bits(), a.Target.Prefix.Bits()) })
	for _, b := range onAddress {
		if !b.Excepts(fsm.Target{Prefix: single}) {
			e.add(b, d, b.Target.Prefix.String())
		}
	}
	for b := range e.view.OpenOnLists() {
		if _, set, ok := e.view.List(b.Target.List); ok {
			if p, ok := set.Covering(single); ok && !b.Excepts(fsm.Target{Prefix: single}) {
				e.add(b, d, p.String()+" in list "+b.Target.List)
			}
		}
	}
}

// ofVM finds the blocks that apply to a VM that has the address at one end of the packet.
func (e *explainer) ofVM(vm *fsm.VM, addr netip.Addr, d fsm.Direction) {
	single := netip.PrefixFrom(addr, addr.BitLen())
	if note, ok := e.guards.vms[vm.ID]; ok {
		if e.isBlocked(vm) {
			e.say("VM " + vm.ID + ": " + cmp.Or(note, "guard"))
		}
		return
	}
	here, known := e.links(vm)
	// The VM's customer may have invented an address (see fsm.NIC.Hinted). Packets with such an address are dropped only on the VM's own
	// interfaces. So are those with an assigned address.
	_, assigned := vm.Assigned(single)
	own := !assigned && !slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return n.Hinted() && slices.Contains(n.Addresses, addr) }) ||
		slices.ContainsFunc(vm.OwnAddresses(), func(p netip.Prefix) bool { return p.Contains(addr) })
	e.muted = slices.ContainsFunc(e.local.NICs.Get(vm.ID), func(n fsm.NIC) bool { return n.Network == fsm.NetworkUserspace })
	trusted := slices.ContainsFunc(vm.TrustedAddresses(), single.Overlaps)
	for b := range e.onVM(vm) {
		// An interface is blocked even if its address is protected. A rate limit matches only interfaces if any is known, so that it counts
		// each packet once.
		counts := e.local.kindOf(b) == fsm.Limit && known
		exclusive := slices.ContainsFunc(prefixesOf(vm, single), droppedHere(e.view, e.local, effectiveTarget(b, vm.ID), vm.ID))
		hasPage := trusted && d == fsm.In && e.local.kindOf(b) == fsm.Redirect && e.asksForPage()
		e.byInterface, e.only = (!own || !exclusive) && !hasPage, guestAddress{}
		if !exclusive {
			e.only = guestAddress{vm.ID, addr}
		}
		if (here || !e.guarded && !counts && !e.byInterface) && (!b.SparesPrivateTraffic() || e.filtered(vm)) {
			e.add(b, d, addr.String()+" of VM "+vm.ID)
		}
	}
	e.muted, e.byInterface, e.only = false, false, guestAddress{}
	e.ofAllVMs(vm, addr, d)
}

// filtered reports whether a VM is on this node, and its packets pass the rules of features.
func (e *explainer) filtered(vm *fsm.VM) bool {
	nics := e.local.NICs.Get(vm.ID)
	return len(nics) > 0 && !slices.ContainsFunc(nics, func(n fsm.NIC) bool { return n.Network == fsm.NetworkUserspace })
}

// ofAllVMs finds the blocks on all VMs that apply to a VM at one end of the packet.
func (e *explainer) ofAllVMs(vm *fsm.VM, addr netip.Addr, d fsm.Direction) {
	if !e.filtered(vm) {
		return
	}
	remote := map[fsm.Direction]netip.Addr{fsm.Out: e.packet.Dst, fsm.In: e.packet.Src}[d].Unmap()
	exceptions := e.view.ExemptionsOf(vm)
	if remote.IsValid() {
		exceptions = append(exceptions, e.view.ExemptionsAt(netip.PrefixFrom(remote, remote.BitLen()))...)
	}
	port := fsm.PortRange{Protocol: e.packet.Protocol, First: e.packet.DstPort, Last: e.packet.DstPort}
	for _, b := range e.view.RestrictingAllVMs() {
		i := slices.IndexFunc(exceptions, func(x *fsm.Exemption) bool { return x.AppliesTo(b) && x.From.Opens(d, port) })
		if i < 0 {
			e.add(b, d, addr.String()+" of VM "+vm.ID)
		} else {
			e.sayExemption(addr, exceptions[i], "is an exception from block "+b.ID+" on all VMs")
		}
	}
}

// prefixesOf returns the prefixes by which a VM has an address: the address itself, or declared prefixes around it.
func prefixesOf(vm *fsm.VM, single netip.Prefix) []netip.Prefix {
	around := slices.DeleteFunc(vm.OwnAddresses(), func(p netip.Prefix) bool { return !p.Contains(single.Addr()) })
	if len(around) == 0 { // only this node knows the address so far
		return []netip.Prefix{single}
	}
	return around
}

// vmsAt iterates over the VMs that have an address, according to the log or to this node's own hypervisor.
func (e *explainer) vmsAt(single netip.Prefix) iter.Seq[*fsm.VM] {
	return func(yield func(*fsm.VM) bool) {
		if e.seenAt != nil && e.seenAt.addr == single.Addr() {
			yield(e.seenAt.vm)
			return
		}
		seen := map[string]bool{}
		for vm := range e.view.VMsWithin(single) {
			seen[vm.ID] = true
			if !yield(vm) {
				return
			}
		}
		for _, id := range e.localHolders(single.Addr()) {
			if vm, ok := e.view.VM(id); ok && !seen[id] && !yield(vm) {
				return
			}
		}
	}
}

// localHolders returns the ids of the VMs that have an address according to this node's hypervisor.
func (e *explainer) localHolders(addr netip.Addr) (ids []string) {
	if e.seenAt != nil {
		return e.seenAt.holders[addr]
	}
	for id, nics := range e.local.NICs.All() {
		if slices.ContainsFunc(nics, func(n fsm.NIC) bool { return slices.Contains(n.Addresses, addr) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// onVM iterates over the blocks on a VM or its account.
func (e *explainer) onVM(vm *fsm.VM) iter.Seq[*fsm.Block] {
	return func(yield func(*fsm.Block) bool) {
		for _, t := range []fsm.Target{{VM: vm.ID}, {Account: vm.Owner}} {
			for b := range e.view.OpenOn(t) {
				if !b.Excepts(fsm.Target{VM: vm.ID}) && !yield(b) {
					return
				}
			}
		}
	}
}

func (e *explainer) isBlocked(vm *fsm.VM) bool {
	for b := range e.onVM(vm) {
		if e.local.inForce(b) {
			return true
		}
	}
	return false
}

// links reports whether the VM has an interface on this node that can be blocked, and whether any interface is known.
func (e *explainer) links(vm *fsm.VM) (here, known bool) {
	byMAC := func(n fsm.NIC) bool { return e.guards.allows(n.MAC) && e.view.ExclusiveMAC(vm.ID, n) }
	for _, n := range e.local.NICs.Get(vm.ID) {
		here = here || e.guards.allowsTap(n.Tap) || byMAC(n)
	}
	known = here || slices.ContainsFunc(vm.NICs, func(n fsm.NIC) bool { return byMAC(n) || fsm.FixedTap(n.Tap) })
	return here, known
}

func (e *explainer) say(guard string) {
	if !slices.Contains(e.exempt, guard) {
		e.exempt = append(e.exempt, guard)
	}
}

func (e *explainer) sayProtected(addr netip.Addr) {
	before := len(e.exempt)
	for _, g := range e.view.ProtectedPrefixes() {
		if plain(g.Prefix).Contains(addr) {
			e.say(g.Prefix.String() + ": " + g.Why)
		}
	}
	for _, g := range e.local.Guards {
		if plain(g).Contains(addr) {
			e.say(g.String() + ": protected prefix of this node")
		}
	}
	if len(e.exempt) == before {
		e.say(addr.String() + ": address of a protected VM")
	}
}
