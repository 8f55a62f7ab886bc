package standin

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
)

const (
	maxFrame = 128 // bytes of a question that are read
	// answerPause is the shortest time between two answers to the same sender about the same address, so that a flood costs little.
	answerPause = 200 * time.Millisecond
	maxAnswered = 4096
)

// respond answers the questions of a protocol in a segment until ctx ends. macOf returns the answer for an address, if there is one.
func respond(ctx context.Context, p protocol, in segment, macOf func(netip.Addr) (fsm.MAC, bool)) error {
	socket, err := listen(p, in)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	frame, control, answered := make([]byte, maxFrame), packetsock.NewControl(), map[question]time.Time{}
	err = raw.Read(func(fd uintptr) bool { // always returns false, so Read ends only when the socket is closed
		for ctx.Err() == nil {
			n, controlSize, _, from, err := unix.Recvmsg(int(fd), frame, control, 0)
			if err != nil {
				break
			}
			vlan := packetsock.VLANOf(control[:controlSize])
			if in.bridge != 0 && !slices.Contains(in.vlans, vlan) {
				continue
			}
			link, _ := from.(*unix.SockaddrLinklayer)
			q, ok := p.parse(frame[:n])
			// The kernel marks frames of a VLAN in which the node has no interface as PACKET_OTHERHOST.
			if !ok || link == nil || link.Pkttype == unix.PACKET_OTHERHOST || time.Since(answered[q]) < answerPause {
				continue
			}
			mac, ok := macOf(q.target)
			if !ok || mac == q.senderMAC {
				continue
			}
			if len(answered) >= maxAnswered {
				clear(answered)
			}
			if answered[q] = time.Now(); bridgesFor(p, link.Ifindex) {
				answer := withTag(p.answer(q, mac), vlan)
				to := &unix.SockaddrLinklayer{Ifindex: link.Ifindex, Protocol: binary.NativeEndian.Uint16(answer[typeOffset:])}
				_ = unix.Sendto(int(fd), answer, 0, to) // after an error, the sender asks again
			}
		}
		return false
	})
	if ctx.Err() != nil {
		return nil // the socket was closed because ctx has ended
	}
	return err
}

// listen opens a packet socket for the frames of a protocol that reach the node's own stack. Frames that only pass a bridge do not.
func listen(p protocol, in segment) (*os.File, error) {
	if in.bridge != 0 {
		return listenTagged(p, in.bridge)
	}
	return packetsock.Listen(packetsock.Options{Protocol: p.etherType, Filter: p.filter})
}

// bridgesFor reports whether VMs are reached by their own MAC addresses on an interface. That is so on a bridge, unless the bridge does
// proxy ARP or NDP for routed VMs: such a VM would be unreachable while the router has cached the VM's own MAC address.
func bridgesFor(p protocol, index int) bool {
	link, err := netlink.LinkByIndex(index)
	if err != nil || !isMainBridge(link) {
		return false
	}
	for _, name := range []string{"all", link.Attrs().Name} {
		if value, err := os.ReadFile(fmt.Sprintf(p.proxySetting, name)); err == nil && strings.TrimSpace(string(value)) != "0" {
			return false
		}
	}
	return true
}

// isMainBridge reports whether an interface is a bridge, and not the firewall bridge of a single guest of Proxmox VE.
func isMainBridge(link netlink.Link) bool {
	return link.Type() == "bridge" && !strings.HasPrefix(link.Attrs().Name, "fwbr")
}
