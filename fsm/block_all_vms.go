package fsm

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Limits of blocks on all VMs. Every packet passes a rule for each of their port ranges, and a mistake cuts off all customers.
const (
	maxBlocksOnAllVMs = 16
	maxPortsOfAllVMs  = 10_000 // of one protocol, in one block
)

// checkAllVMs refuses a block on all VMs that does more than close some ports, limit a rate, or keep out a list.
func (a *applier) checkAllVMs(b *Block) *Error {
	switch {
	case !b.Target.AllVMs:
		return nil
	case b.IsFilter():
	case b.Kind != Ports && b.Kind != Limit:
		return &Error{CodeInvalid, "kind", "only ports and rates can be restricted for all VMs, never everything"}
	case closesTooMuch(b.Ports):
		return &Error{CodeInvalid, "ports", "would cut off all VMs; " + portsAdvice()}
	}
	if len(slices.Collect(a.OpenOn(b.Target))) >= maxBlocksOnAllVMs {
		return &Error{CodeConflict, "target", fmt.Sprintf("%d blocks are on all VMs already; lift one", maxBlocksOnAllVMs)}
	}
	return nil
}

// closesTooMuch reports whether a VM with these ports closed is as good as cut off.
func closesTooMuch(ports []PortRange) bool {
	const tcp, udp, icmpv6 = 6, 17, 58
	closed := map[uint8]int{}
	for _, p := range ports {
		closed[p.Protocol] += int(p.Last-p.First) + 1
		if p.Last == 0 && slices.Contains([]uint8{tcp, udp, icmpv6}, p.Protocol) || closed[p.Protocol] > maxPortsOfAllVMs {
			return true
		}
	}
	return false
}

func portsAdvice() string {
	return fmt.Sprintf("name at most %d ports of TCP or UDP, and leave ICMPv6 open", maxPortsOfAllVMs)
}

// RestrictingAllVMs returns the active and pending blocks on all VMs, except filters, which restrict no customer.
func (s *state) RestrictingAllVMs() []*Block {
	return slices.DeleteFunc(slices.Collect(s.OpenOn(Target{AllVMs: true})), (*Block).IsFilter)
}

// Exception exempts a VM, an account or a remote network from one block on all VMs. Exactly one of VM, Account and Remote is set.
type Exception struct {
	ID        string    `json:"id"`
	Block     string    `json:"block"`
	VM        string    `json:"vm,omitempty" doc:"Its id"`
	Owner     string    `json:"owner,omitempty" doc:"Owner of the VM when the exception was made, which ends if the owner changes"`
	Account   string    `json:"account,omitempty"`
	Remote    string    `json:"remote,omitempty" doc:"A network that all VMs may reach, such as that of the hoster's relay"`
	Actor     string    `json:"actor" doc:"Who made it"`
	Note      string    `json:"note,omitempty" hide:"viewer"`
	CreatedAt time.Time `json:"created_at"`
	EndsAt    time.Time `json:"ends_at,omitzero"`
}

// Covers reports whether the exception is for a VM.
func (e *Exception) Covers(vm *VM) bool {
	return e.VM == vm.ID && e.Owner == vm.Owner || e.Account != "" && e.Account == vm.Owner
}

// RemotePrefix returns Remote as a prefix. The result is invalid if the exception is for a VM or an account.
func (e *Exception) RemotePrefix() netip.Prefix {
	p, _ := netip.ParsePrefix(e.Remote)
	return p
}

// Exceptions returns the exemptions from open blocks on all VMs, each with the block for which it was granted, or else the first one
// to which it applies.
func (v *View) Exceptions() (all []Exception) {
	blocks := v.RestrictingAllVMs()
	for e := range v.Exemptions() {
		i := slices.IndexFunc(blocks, func(b *Block) bool { return b.ID == e.Block })
		if i < 0 {
			i = slices.IndexFunc(blocks, e.AppliesTo)
		}
		if i >= 0 && !e.Subject.AllVMs {
			all = append(all, v.AsException(e, blocks[i].ID))
		}
	}
	return all
}

// AsException describes an exemption as an exception from one block on all VMs.
func (v *View) AsException(e *Exemption, block string) Exception {
	x := Exception{
		ID: e.ID, Block: block, VM: e.Subject.VM, Account: e.Subject.Account, Actor: e.Actor, Note: e.Note,
		CreatedAt: e.CreatedAt, EndsAt: e.EndsAt,
	}
	if e.Subject.Prefix.IsValid() {
		x.Remote = e.Subject.Prefix.String()
	} else if e.Holder != nil {
		x.Owner = e.Holder.Account
	} else if vm, known := v.VM(x.VM); known {
		x.Owner = vm.Owner
	}
	return x
}
