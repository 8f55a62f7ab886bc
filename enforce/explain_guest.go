package enforce

import (
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
)

// GuestExplainer is Explain for packets that were captured at one VM of this node. It knows whose packets they are, also if the VM's
// address is not registered, or if other machines have it too. The cost of a packet does not depend on the number of VMs. It is not safe
// for concurrent use.
type GuestExplainer struct {
	view      *fsm.View
	local     Local
	vm        *fsm.VM
	guards    *protectedSet
	holders   map[netip.Addr][]string // ids of this node's VMs, by the addresses that its hypervisor reports
	receivers map[string]*GuestExplainer
}

// sighting names the VM at one end of a packet, and the address that the packet has at that end.
type sighting struct {
	vm      *fsm.VM
	addr    netip.Addr
	holders map[netip.Addr][]string // see GuestExplainer
}

// NewGuestExplainer returns the explainer for a VM on the node that l describes.
func NewGuestExplainer(v *fsm.View, l Local, vm *fsm.VM) *GuestExplainer {
	g := &GuestExplainer{
		view: v, local: l, vm: vm, guards: newProtectedSet(v, l),
		holders: map[netip.Addr][]string{}, receivers: map[string]*GuestExplainer{},
	}
	for id, nics := range l.NICs.All() {
		for _, n := range nics {
			for _, a := range n.Addresses {
				g.holders[a] = append(g.holders[a], id)
			}
		}
	}
	return g
}

// Explain returns what happens to a packet that the VM sends (fsm.Out), or that is sent to it (fsm.In). If it goes to a VM on another
// node, the blocks that only that node enforces count too, as far as the replicated state shows them.
func (g *GuestExplainer) Explain(d fsm.Direction, p fsm.Packet) fsm.Explanation {
	own := p.Dst
	if d == fsm.Out {
		own = p.Src
	}
	e := explainer{view: g.view, local: g.local, packet: p, guards: g.guards, seenAt: &sighting{g.vm, own.Unmap(), g.holders}}
	here := e.explain()
	leaves := d == fsm.Out && (here.Verdict == fsm.VerdictPass || here.Verdict == fsm.VerdictLimit)
	if !leaves {
		return here
	}
	if receiver := g.receiverAt(p.Dst.Unmap()); receiver != nil {
		if there := receiver.Explain(fsm.In, p); there.Verdict != fsm.VerdictPass {
			there.Why = "on " + receiver.local.Node + ": " + there.Why
			return there
		}
	}
	return here
}

// receiverAt returns the explainer of the VM on another node that gets the packets to an address. It returns nil if there is none, if it
// is ambiguous, or if that node enforces less than this one.
func (g *GuestExplainer) receiverAt(addr netip.Addr) *GuestExplainer {
	single := netip.PrefixFrom(addr, addr.BitLen())
	holders := slices.DeleteFunc(slices.Collect(g.view.VMsWithin(single)), func(vm *fsm.VM) bool {
		return vm.State != fsm.VMRunning || g.view.Private(single) && vm.Owner != g.vm.Owner
	})
	if len(holders) != 1 || holders[0].Node == g.local.Node {
		return nil
	}
	vm := holders[0]
	_, passiveThere := g.view.Passive(vm.Node)
	if _, passiveHere := g.view.Passive(g.local.Node); passiveThere && !passiveHere {
		return nil
	}
	if g.receivers[vm.ID] == nil {
		there := Local{Node: vm.Node, NICs: MapOf(map[string][]fsm.NIC{vm.ID: vm.NICs}), PagePort: g.local.PagePort}
		g.receivers[vm.ID] = &GuestExplainer{view: g.view, local: there, vm: vm, guards: g.guards}
	}
	return g.receivers[vm.ID]
}
