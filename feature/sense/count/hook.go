package count

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
)

// Kind says whose packets pass an interface of the host, and in which direction the host receives them.
type Kind int

const (
	// Tap is a tap or veth of one VM. It is like a cable to the VM: the host receives there what the VM sends.
	Tap Kind = iota
	// Macvtap is an interface of one VM on which the host receives what is for the VM.
	Macvtap
	// Uplink connects the host to its network. The host is counted like a VM: In counts the packets that the host receives. Only TCX
	// counts there: the qdisc that tc filters need could conflict with one of the administrator, and a socket costs too much.
	Uplink
	// Shared is an interface of many VMs, which are told apart by the addresses that Share gets. It may have IP packets without Ethernet
	// frames.
	Shared
)

// side is one of the two directions of an interface, where programs are attached.
type side struct {
	program string // in bpf/count.c
	tcx     ebpf.AttachType
	parent  uint32 // of tc filters
}

func (k Kind) sides() []side {
	received, sent := "from_guest", "to_guest"
	switch k {
	case Macvtap, Uplink:
		received, sent = sent, received
	case Shared:
		received, sent = "from_sharer", "to_sharer"
	case Tap:
	}
	return []side{
		{received, ebpf.AttachTCXIngress, netlink.HANDLE_MIN_INGRESS},
		{sent, ebpf.AttachTCXEgress, netlink.HANDLE_MIN_EGRESS},
	}
}

// method is a way to attach the programs. DESIGN.md compares them.
type method int

const (
	byTCX method = iota
	bySocket
	byTC
)

// chooseMethod returns TCX if the kernel has it. tc says whether tc filters are preferred to sockets.
func chooseMethod(tc bool) method {
	switch {
	case !lacksTCX():
		return byTCX
	case tc:
		return byTC
	}
	return bySocket
}

// lacksTCX asks the kernel, because distributions add TCX to older versions.
func lacksTCX() bool {
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()}})
	if err != nil {
		return false // loading the real programs fails, too, and says why
	}
	defer func() { _ = p.Close() }()
	_, err = link.AttachTCX(link.TCXOptions{Program: p, Attach: ebpf.AttachTCXIngress}) // always fails: no interface has the index 0
	return errors.Is(err, ebpf.ErrNotSupported)
}

// hook attaches the programs that an interface lacks.
func (m *Meter) hook(ifindex int, i *meterInterface) error {
	on, err := netlink.LinkByIndex(ifindex)
	if err != nil {
		return err
	}
	if a := on.Attrs(); i.kind != Shared && a.EncapType != "ether" {
		return fmt.Errorf("%s has no Ethernet frames but %s", a.Name, a.EncapType)
	}
	switch {
	case m.method == byTCX:
		return m.hookTCX(ifindex, i)
	case i.kind == Uplink:
		return ErrNoTCX
	case m.method == bySocket:
		return m.hookSocket(ifindex, i)
	}
	return m.hookTC(on, i.kind)
}

// hookTCX attaches the programs for as long as this process lives, or longer if they are pinned.
func (m *Meter) hookTCX(ifindex int, i *meterInterface) error {
	if i.hooked(ifindex) {
		return nil
	}
	if err := i.unhookTCX(); err != nil {
		return err
	}
	for _, s := range i.kind.sides() {
		if l := m.takeOver(ifindex, s); l != nil {
			i.links = append(i.links, l)
			continue
		}
		// The kernel runs the program at the head first, so other programs can't accept or drop a packet before it is counted.
		l, err := link.AttachTCX(link.TCXOptions{Interface: ifindex, Program: m.kernel.Programs[s.program], Attach: s.tcx, Anchor: link.Head()})
		if err != nil {
			return errors.Join(fmt.Errorf("attach %s: %w", s.program, err), i.unhookTCX())
		}
		m.pin(l, ifindex, s)
		i.links = append(i.links, l)
	}
	return nil
}

// hooked reports whether both programs are still attached by TCX.
func (i *meterInterface) hooked(ifindex int) bool {
	for _, l := range i.links {
		if !attachedTo(l, ifindex) {
			return false
		}
	}
	return len(i.links) > 0
}

func attachedTo(l link.Link, ifindex int) bool {
	info, err := l.Info()
	return err == nil && info.TCX() != nil && int(info.TCX().Ifindex) == ifindex
}

func (i *meterInterface) unhookTCX() error {
	var errs []error
	for _, l := range i.links {
		errs = append(errs, removeLink(l))
	}
	i.links = nil
	return errors.Join(errs...)
}

// unhook takes the programs off an interface.
func (m *Meter) unhook(ifindex int, i *meterInterface) error {
	switch m.method {
	case byTCX:
		return i.unhookTCX()
	case bySocket:
		return m.unhookSocket(ifindex, i)
	case byTC:
	}
	on, err := netlink.LinkByIndex(ifindex)
	if _, ended := errors.AsType[netlink.LinkNotFoundError](err); ended {
		return nil
	}
	if err != nil {
		return err
	}
	return unhookTC(on, false)
}
