package netdev

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
)

// TCP connections that began before a move may send packets that are too large for the link. The kernel then tells the sender so. If the
// sender's firewall drops such messages, it sends the same packet for ever. So the home node clears the flag "don't fragment" of TCP over
// IPv4, and the packet of the link is fragmented. A tc filter on the tunnel does that, because new kernels, such as Linux 7.3, silently
// skip an nftables rule that changes this flag.

// FragmentsFilter is the name of the tc filter.
const FragmentsFilter = "palisade_fragments"

// AllowFragments adds the filter to the tunnel with this index, or removes it. The filter needs no running agent.
func (k Kernel) AllowFragments(index int, allow bool) error {
	filters, err := k.FilterList(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}, netlink.HANDLE_MIN_EGRESS)
	if err != nil {
		return fmt.Errorf("list the tc filters of a tunnel: %w", err)
	}
	if allow == slices.ContainsFunc(filters, func(f netlink.Filter) bool {
		b, isBPF := f.(*netlink.BpfFilter)
		return isBPF && b.Name == FragmentsFilter
	}) {
		return nil
	}
	qdisc := &netlink.Clsact{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT},
	}
	if !allow {
		if err := k.QdiscDel(qdisc); err != nil {
			return fmt.Errorf("remove the clsact qdisc: %w", err)
		}
		return nil
	}
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: clearDontFragment()})
	if err != nil {
		return fmt.Errorf("load the BPF program that allows fragments: %w", err)
	}
	defer func() { _ = program.Close() }() // the filter keeps it
	if err := k.QdiscAdd(qdisc); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a clsact qdisc (CONFIG_NET_SCH_INGRESS is needed): %w", err)
	}
	err = k.FilterReplace(&netlink.BpfFilter{
		FilterAttrs: netlink.FilterAttrs{LinkIndex: index, Parent: netlink.HANDLE_MIN_EGRESS, Handle: 1, Priority: 1, Protocol: unix.ETH_P_IP},
		Fd:          program.FD(), Name: FragmentsFilter, DirectAction: true,
	})
	if err != nil {
		return fmt.Errorf("add the tc filter that allows fragments (CONFIG_NET_CLS_BPF is needed): %w", err)
	}
	return nil
}

// clearDontFragment returns the program of the filter. It gets only frames with IPv4, and lets all of them pass.
func clearDontFragment() asm.Instructions {
	const (
		flagsAt, protocolAt, checksumAt = ether.HeaderSize + 6, ether.HeaderSize + 9, ether.HeaderSize + 10
		dontFragment                    = 0x4000
		zero                            = -8 // a place on the stack
	)
	return asm.Instructions{
		asm.Mov.Reg(asm.R6, asm.R1), // LoadAbs expects the packet there
		asm.LoadAbs(protocolAt, asm.Byte),
		asm.JNE.Imm(asm.R0, unix.IPPROTO_TCP, "pass"),
		asm.LoadAbs(flagsAt, asm.Half),
		asm.JNE.Imm(asm.R0, dontFragment, "pass"),

		// bpf_skb_store_bytes(packet, flagsAt, &zero, 2, 0)
		asm.StoreImm(asm.RFP, zero, 0, asm.Half),
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Imm(asm.R2, flagsAt),
		asm.Mov.Reg(asm.R3, asm.RFP),
		asm.Add.Imm(asm.R3, zero),
		asm.Mov.Imm(asm.R4, 2),
		asm.Mov.Imm(asm.R5, 0),
		asm.FnSkbStoreBytes.Call(),
		asm.JNE.Imm(asm.R0, 0, "pass"),

		// bpf_l3_csum_replace(packet, checksumAt, htons(dontFragment), 0, 2)
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Imm(asm.R2, checksumAt),
		asm.Mov.Imm(asm.R3, int32(ether.BigEndian(dontFragment))),
		asm.Mov.Imm(asm.R4, 0),
		asm.Mov.Imm(asm.R5, 2),
		asm.FnL3CsumReplace.Call(),

		asm.Mov.Imm(asm.R0, int32(netlink.TC_ACT_OK)).WithSymbol("pass"),
		asm.Return(),
	}
}
