package guests

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/packetsock"
)

// listenFor waits until the guest announces itself from its tap, which shows that it runs: with the RARP request that QEMU sends at the end
// of a migration, a gratuitous ARP or an unsolicited neighbour advertisement. This also works for blocked guests, because packet sockets
// see packets before any rule. It fails if the tap is missing or disappears, and when ctx ends.
func listenFor(ctx context.Context, tap string, mac fsm.MAC) (err error) {
	announcements, err := openAnnouncements(tap, mac)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, announcements.Close()) }()
	defer context.AfterFunc(ctx, func() { _ = announcements.SetReadDeadline(time.Unix(1, 0)) })()
	if _, err := announcements.Read(make([]byte, 64)); err != nil {
		return errors.Join(ctx.Err(), err)
	}
	return nil
}

// openAnnouncements opens a packet socket on a tap. Each read returns the first 64 bytes of a frame in which the guest announces itself.
func openAnnouncements(tap string, mac fsm.MAC) (*os.File, error) {
	port, err := net.InterfaceByName(tap)
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", tap, err)
	}
	filter, err := announcementFilter(mac)
	if err != nil {
		return nil, fmt.Errorf("packet filter: %w", err)
	}
	return packetsock.Listen(packetsock.Options{Protocol: unix.ETH_P_ALL, Index: port.Index, Filter: filter})
}

// announcementFilter accepts only the announcements of the guest with this hardware address.
func announcementFilter(mac fsm.MAC) ([]unix.SockFilter, error) {
	const outgoing, rarp, arp, ipv6, icmp6, advertisement, solicited = 4, 0x8035, 0x0806, 0x86dd, 58, 136, 0x40
	raw, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: outgoing, SkipTrue: 19}, // a frame to the guest
		bpf.LoadAbsolute{Off: 6, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: binary.BigEndian.Uint32(mac[:4]), SkipTrue: 17},
		bpf.LoadAbsolute{Off: 10, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(binary.BigEndian.Uint16(mac[4:])), SkipTrue: 15},
		bpf.LoadAbsolute{Off: 12, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: rarp, SkipTrue: 12},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: arp, SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: ipv6, SkipTrue: 4, SkipFalse: 11},
		bpf.LoadAbsolute{Off: 28, Size: 4}, // the sender's address equals the target's: a gratuitous ARP
		bpf.TAX{},
		bpf.LoadAbsolute{Off: 38, Size: 4},
		bpf.JumpIfX{Cond: bpf.JumpEqual, SkipTrue: 6, SkipFalse: 7},
		bpf.LoadAbsolute{Off: 20, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: icmp6, SkipTrue: 5},
		bpf.LoadAbsolute{Off: 54, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: advertisement, SkipTrue: 3},
		bpf.LoadAbsolute{Off: 58, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: solicited, SkipTrue: 1},
		bpf.RetConstant{Val: 64},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return nil, err
	}
	program := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		program[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	return program, nil
}
