// Package xdp attaches a program that drops all frames to interfaces, and reads which program an interface has.
package xdp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/mdlayher/netlink"
	rtnetlink "github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nfnetlink"
	"github.com/palisade/palisade/internal/linux/netdump"
)

// Dropper attaches a drop-all program to interfaces whose frames are read from packet sockets. XDP comes before packet sockets, also in
// generic mode. The program stays attached when the process ends.
type Dropper struct {
	Links
	program *ebpf.Program // nil until it is needed
	ID      uint32        // of program
}

// Links reads the interfaces of a namespace.
type Links struct{ NetNS int }

// Load loads the program, once.
func (c *Dropper) Load() error {
	if c.program != nil {
		return nil
	}
	const dropped = 1 // XDP_DROP
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "palisade_cut", Type: ebpf.XDP, License: "GPL",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, dropped), asm.Return()},
	})
	if err != nil {
		return fmt.Errorf("load an XDP program (CAP_BPF is needed): %w", err)
	}
	info, err := p.Info()
	if err == nil {
		id, ok := info.ID()
		if c.ID = uint32(id); !ok || id == 0 {
			err = errors.New("the kernel gave it no number")
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("ask for an XDP program: %w", err), p.Close())
	}
	c.program = p
	return nil
}

// Close releases the program. It stays attached to its interfaces.
func (c *Dropper) Close() error {
	p := c.program
	c.program = nil
	return p.Close() // also if it is nil
}

// Attach attaches the program to an interface that has no XDP program.
func (c *Dropper) Attach(index int) error {
	if err := c.set(index, int32(c.program.FD()), unix.XDP_FLAGS_SKB_MODE|unix.XDP_FLAGS_UPDATE_IF_NOEXIST); err != nil {
		return fmt.Errorf("attach an XDP program: %w", err)
	}
	return nil
}

// Detach removes the generic XDP program of an interface.
func (c *Dropper) Detach(index int) error {
	if err := c.set(index, -1, unix.XDP_FLAGS_SKB_MODE); err != nil {
		return fmt.Errorf("detach an XDP program: %w", err)
	}
	return nil
}

func (c *Dropper) set(index int, fd int32, flags uint32) error {
	a, nest := nfnetlink.OpenNest(ifInfo(index), unix.IFLA_XDP)
	a = nfnetlink.AppendAttr(a, unix.IFLA_XDP_FD, binary.NativeEndian.AppendUint32(nil, uint32(fd)))
	a = nfnetlink.AppendAttr(a, unix.IFLA_XDP_FLAGS, binary.NativeEndian.AppendUint32(nil, flags))
	_, err := c.route(unix.RTM_SETLINK, netlink.Acknowledge, nfnetlink.CloseNest(a, nest))
	return err
}

// Find returns the network interface with this index and name, nil if it does not exist any more.
func (n Links) Find(index int, name string) (rtnetlink.Link, error) {
	replies, err := n.route(unix.RTM_GETLINK, 0, ifInfo(index))
	if errors.Is(err, unix.ENODEV) {
		return nil, nil //nolint:nilnil // as it says
	}
	if err != nil || len(replies) != 1 {
		return nil, errors.Join(fmt.Errorf("look at interface %d: %d answers", index, len(replies)), err)
	}
	l, err := rtnetlink.LinkDeserialize(nil, replies[0].Data)
	if err != nil || l.Attrs().Name != name {
		return nil, err
	}
	return l, nil
}

// Exists reports whether there is an interface with this index and name. Unlike the other methods, it never waits for the kernel's lock on
// interfaces (RTNL), which is held for seconds while many VMs stop.
func (n Links) Exists(index int, name string) (exists bool, err error) {
	request, err := unix.NewIfreq("")
	if err != nil {
		return false, err
	}
	request.SetUint32(uint32(index))
	nl, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{NetNS: n.NetNS})
	if err != nil {
		return false, fmt.Errorf("open a netlink socket: %w", err)
	}
	defer func() { err = errors.Join(err, nl.Close()) }()
	raw, err := nl.SyscallConn()
	if err != nil {
		return false, err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = unix.IoctlIfreq(int(fd), unix.SIOCGIFNAME, request) })
	if errors.Is(failed, unix.ENODEV) {
		return false, err
	}
	if err := errors.Join(err, failed); err != nil {
		return false, fmt.Errorf("look for interface %d: %w", index, err)
	}
	return request.Name() == name, nil
}

// All returns all interfaces.
func (n Links) All() ([]rtnetlink.Link, error) {
	replies, err := n.route(unix.RTM_GETLINK, netlink.Dump, ifInfo(0))
	all := make([]rtnetlink.Link, len(replies))
	for i := range replies {
		if err == nil {
			all[i], err = rtnetlink.LinkDeserialize(nil, replies[i].Data)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	return all, nil
}

// ProgramOn returns the id of the XDP program on an interface, 0 if there is none.
func ProgramOn(l rtnetlink.Link) uint32 {
	if x := l.Attrs().Xdp; x != nil {
		return x.ProgId
	}
	return 0
}

// route sends a request to rtnetlink and returns its answers.
func (n Links) route(typ netlink.HeaderType, flags netlink.HeaderFlags, data []byte) (_ []netlink.Message, err error) {
	nl, err := netlink.Dial(unix.NETLINK_ROUTE, &netlink.Config{NetNS: n.NetNS})
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	defer func() { err = errors.Join(err, nl.Close()) }()
	if err := nl.SetDeadline(time.Now().Add(nfnetlink.ExchangeTimeout)); err != nil {
		return nil, err
	}
	return netdump.Execute(nl, netlink.Message{Header: netlink.Header{Type: typ, Flags: netlink.Request | flags}, Data: data})
}

// ifInfo is the header of a message about an interface.
func ifInfo(index int) []byte {
	b := make([]byte, unix.SizeofIfInfomsg)
	binary.NativeEndian.PutUint32(b[4:], uint32(index))
	return b
}
