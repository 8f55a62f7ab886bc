package nics

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/fsm"
)

// packet describes a packet between a guest and the remote host.
type packet struct {
	port      int // of both ends
	toVM      bool
	tcp, ipv6 bool
	forged    bool   // its source address is not the guest's
	tags      string // VLAN tags, as they are in the frame
}

// Each frame ends with magic and the id of its burst.
const (
	magic   = "palisade"
	idBytes = 8
)

func inBothFamilies(packets []packet) []packet {
	all := slices.Clone(packets)
	for _, p := range packets {
		p.ipv6 = true
		all = append(all, p)
	}
	return all
}

func (p packet) ends(g *Guest) (from, to *Guest) {
	if p.toVM {
		return g.remote, g
	}
	return g, g.remote
}

func be16(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }

// frame returns the packet without a checksum of UDP or TCP, since no IP stack receives it.
func (p packet) frame(g *Guest, id uint64) []byte {
	from, to := p.ends(g)
	nextHop, sources := to.MAC, from.Addresses
	if g.Network == fsm.NetworkRouted {
		nextHop = routerMAC()
	}
	if p.forged {
		sources = guestAddresses(250)
	}
	payload := binary.BigEndian.AppendUint64([]byte(magic), id)
	protocol, header := byte(unix.IPPROTO_UDP), append(be16(8+len(payload)), 0, 0)
	if p.tcp { // acknowledges the same packet of the other direction
		protocol, header = unix.IPPROTO_TCP, []byte{0, 0, 1, 0, 0, 0, 1, byte(len(payload)), 0x50, 0x18, 0xff, 0xff, 0, 0, 0, 0}
	}
	segment := slices.Concat(be16(p.port), be16(p.port), header, payload)
	ethernet := slices.Concat(nextHop[:], from.MAC[:], []byte(p.tags))
	family := 0
	if p.ipv6 {
		family = 1
	}
	return append(ethernet, ipPacket(sources[family], to.Addresses[family], protocol, segment)...)
}

// ipPacket returns an EtherType, and a packet behind it.
func ipPacket(source, destination netip.Addr, protocol byte, segment []byte) []byte {
	addresses := slices.Concat(source.AsSlice(), destination.AsSlice())
	if source.Is6() {
		return slices.Concat(be16(unix.ETH_P_IPV6), []byte{0x60, 0, 0, 0}, be16(len(segment)), []byte{protocol, 64}, addresses, segment)
	}
	header := slices.Concat([]byte{0x45, 0}, be16(20+len(segment)), []byte{0, 0, 0, 0, 64, protocol, 0, 0}, addresses)
	copy(header[10:], checksum(header))
	return slices.Concat(be16(unix.ETH_P_IP), header, segment)
}

// checksum returns the Internet checksum of an even number of bytes.
func checksum(data []byte) []byte {
	sum := 0
	for word := range slices.Chunk(data, 2) {
		sum += int(binary.BigEndian.Uint16(word))
	}
	return be16(^(sum % 0xffff))
}

func (g *Guest) write(frame []byte) error {
	g.SentBytes += uint64(len(frame))
	_, err := unix.Write(g.fd, frame)
	return err
}

// drain reads the frames that wait at a NIC, and counts them for their bursts.
func (g *Guest) drain(bursts []*burst) {
	g.read(func(id uint64) {
		for _, b := range bursts {
			if _, to := b.ends(b.guest); to == g && b.id == id {
				b.arrived++
			}
		}
	})
}

// read reads the frames that wait at a NIC, and passes on the ids of those that this package has sent.
func (g *Guest) read(found func(id uint64)) {
	var buffer [2048]byte
	for {
		n, err := unix.Read(g.fd, buffer[:])
		if err != nil {
			return
		}
		if _, id, _ := bytes.Cut(buffer[:n], []byte(magic)); len(id) == idBytes {
			g.ReceivedBytes += uint64(n)
			found(binary.BigEndian.Uint64(id))
		}
	}
}
