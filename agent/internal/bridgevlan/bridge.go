package bridgevlan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/linux/bridgeport"
	"github.com/palisade/palisade/internal/node/links"
)

// Each VLAN has a filter, whose handle is the VLAN's id. Its name records who made the bridge a member, so that a later agent process
// removes only our own memberships.
const (
	joinedByUs    = "palisade_vlan_joined"
	joinedByAdmin = "palisade_vlan"
	// priority is the last one, so that our filters hide no packet from other programs' filters.
	priority = 0xffff
)

// bridge is a snapshot of a VLAN-aware bridge.
type bridge struct {
	link       netlink.Link
	own        bridgeport.Port // the VLANs of the bridge itself
	interfaces map[uint16]bool // the VLANs that have an interface on top of the bridge
	filters    map[uint16]*netlink.BpfFilter
}

func readBridge(l links.Link, all []links.Link, own bridgeport.Port) (*bridge, error) {
	b := &bridge{
		link: &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: l.Index}}, own: own,
		interfaces: map[uint16]bool{}, filters: map[uint16]*netlink.BpfFilter{},
	}
	for _, upper := range all {
		if upper.Lower != l.Index {
			continue
		}
		link, err := netlink.LinkByIndex(upper.Index)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", upper.Name, err)
		}
		if vlan, ok := link.(*netlink.Vlan); ok {
			b.interfaces[uint16(vlan.VlanId)] = true
		}
	}
	filters, err := netlink.FilterList(b.link, netlink.HANDLE_MIN_INGRESS)
	if err != nil {
		return nil, fmt.Errorf("list tc filters: %w", err)
	}
	for _, f := range filters {
		if bpf, ok := f.(*netlink.BpfFilter); ok && (bpf.Name == joinedByUs || bpf.Name == joinedByAdmin) {
			b.filters[uint16(bpf.Handle)] = bpf
		}
	}
	return b, nil
}

// usedByNode reports whether an admin has made the node a host in a VLAN. Its membership is never changed: it may carry management traffic.
func (b *bridge) usedByNode(vlan uint16) bool {
	member, tagged := b.own.Member(vlan)
	return b.interfaces[vlan] || member && !tagged || b.own.PVID == vlan
}

// serve joins the wanted VLANs that the node does not use itself, returns them, and leaves those that it has joined earlier.
func (b *bridge) serve(wanted []uint16) (served []uint16, err error) {
	served = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(wanted))), b.usedByNode)
	for _, vlan := range served {
		if err := b.join(vlan); err != nil {
			return nil, fmt.Errorf("join VLAN %d: %w", vlan, err)
		}
	}
	for vlan := range b.filters {
		if slices.Contains(served, vlan) {
			continue
		}
		if err := b.leave(vlan); err != nil {
			return served, fmt.Errorf("leave VLAN %d: %w", vlan, err)
		}
	}
	return served, nil
}

// The flags of the netlink library's calls for a tagged membership of the bridge itself.
const pvid, untagged, self, master = false, false, true, false

func (b *bridge) join(vlan uint16) error {
	if member, _ := b.own.Member(vlan); member {
		if b.filters[vlan] != nil {
			return nil
		}
		return b.addFilter(vlan, joinedByAdmin)
	}
	if err := b.addFilter(vlan, joinedByUs); err != nil {
		return err
	}
	return netlink.BridgeVlanAdd(b.link, vlan, pvid, untagged, self, master)
}

func (b *bridge) leave(vlan uint16) error {
	filter := b.filters[vlan]
	if member, _ := b.own.Member(vlan); member && filter.Name == joinedByUs && !b.usedByNode(vlan) {
		if err := netlink.BridgeVlanDel(b.link, vlan, pvid, untagged, self, master); err != nil {
			return err
		}
	}
	return netlink.FilterDel(filter)
}

func (b *bridge) addFilter(vlan uint16, name string) error {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: untagMarked(vlan)})
	if err != nil {
		return fmt.Errorf("load a BPF program: %w", err)
	}
	defer func() { _ = program.Close() }() // the filter keeps it
	index := b.link.Attrs().Index
	qdisc := netlink.QdiscAttrs{LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}
	if err := netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: qdisc}); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a clsact qdisc (CONFIG_NET_SCH_INGRESS is needed): %w", err)
	}
	attributes := netlink.FilterAttrs{
		LinkIndex: index, Parent: netlink.HANDLE_MIN_INGRESS, Handle: uint32(vlan), Priority: priority, Protocol: unix.ETH_P_8021Q,
	}
	filter := &netlink.BpfFilter{FilterAttrs: attributes, Fd: program.FD(), Name: name, DirectAction: true}
	if err := netlink.FilterReplace(filter); err != nil {
		return fmt.Errorf("add a tc filter (CONFIG_NET_CLS_BPF is needed): %w", err)
	}
	return nil
}

// untagMarked returns a program that removes a VLAN's tag from packets that the node must answer. Unmarked packets skip the filters of the
// other VLANs.
func untagMarked(vlan uint16) asm.Instructions {
	const (
		markOffset, tagOffset   = 8, 24                  // in struct __sk_buff
		rejectMark, visitorMark = 0x70616c01, 0x70616c02 // set by the rules of package nft
		vlanBits                = 0xfff
	)
	return asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, markOffset, asm.Word),
		asm.JEq.Imm(asm.R2, rejectMark, "marked"),
		asm.JNE.Imm(asm.R2, visitorMark, "pass"),
		asm.LoadMem(asm.R2, asm.R1, tagOffset, asm.Word).WithSymbol("marked"),
		asm.And.Imm(asm.R2, vlanBits),
		asm.JNE.Imm(asm.R2, int32(vlan), "next filter"),
		asm.FnSkbVlanPop.Call(),
		asm.Mov.Imm(asm.R0, int32(netlink.TC_ACT_OK)).WithSymbol("pass"),
		asm.Return(),
		asm.Mov.Imm(asm.R0, int32(netlink.TC_ACT_UNSPEC)).WithSymbol("next filter"),
		asm.Return(),
	}
}
