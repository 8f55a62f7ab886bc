package vmport

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// packet is a whole IPv4 packet with a TCP segment.
type packet []byte

const (
	leastHeader               = 20 // of both IPv4 and TCP
	sourceAt, destinationAt   = 12, 16
	flagFIN, flagPSH, flagCWR = 0x01, 0x08, 0x80
)

// parse returns the packet at the start of b, or nil if it is a fragment, damaged, or of another protocol.
func parse(b []byte) packet {
	const fragmentBits = 0x3fff
	if len(b) < leastHeader || b[0]>>4 != 4 || b[9] != unix.IPPROTO_TCP || binary.BigEndian.Uint16(b[6:])&fragmentBits != 0 {
		return nil
	}
	p, size := packet(b), int(binary.BigEndian.Uint16(b[2:]))
	if size > len(b) || p.tcpAt() < leastHeader || p.tcpAt()+leastHeader > size || p.dataAt() < p.tcpAt()+leastHeader || p.dataAt() > size {
		return nil
	}
	return p[:size]
}

func (p packet) tcpAt() int  { return int(p[0]&0x0f) * 4 }
func (p packet) dataAt() int { return p.tcpAt() + int(p[p.tcpAt()+12]>>4)*4 }

func (p packet) source() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(p[sourceAt:])), binary.BigEndian.Uint16(p[p.tcpAt():]))
}

func (p packet) destination() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(p[destinationAt:])), binary.BigEndian.Uint16(p[p.tcpAt()+2:]))
}

// setChecksums recomputes the IP and TCP checksums. An incremental update would not work, because a VM offloads the TCP checksum to its
// NIC.
func (p packet) setChecksums() {
	header, tcp := p[:p.tcpAt()], p[p.tcpAt():]
	clear(header[10:12])
	binary.BigEndian.PutUint16(header[10:], checksum(0, header))
	clear(tcp[16:18])
	pseudoHeader := uint32(^checksum(unix.IPPROTO_TCP+uint32(len(tcp)), header[sourceAt:leastHeader]))
	binary.BigEndian.PutUint16(tcp[16:], checksum(pseudoHeader, tcp))
}

// checksum returns the Internet checksum (RFC 1071) of b, beginning with the partial sum in sum.
func checksum(sum uint32, b []byte) uint16 {
	for ; len(b) > 1; b = b[2:] {
		sum += uint32(binary.BigEndian.Uint16(b))
	}
	if len(b) == 1 {
		sum += uint32(b[0]) << 8
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// segments splits the packet into copies of at most mtu bytes each, with checksums. A VM offloads segmentation to its NIC, and
// sends up to 64 KiB at once.
func (p packet) segments(mtu int) (all []packet) {
	headers, data := p[:p.dataAt()], p[p.dataAt():]
	for done := 0; done == 0 || done < len(data); done += mtu - len(headers) {
		end := min(len(data), done+mtu-len(headers))
		s := append(append(make(packet, 0, len(headers)+end-done), headers...), data[done:end]...)
		tcp := s[s.tcpAt():]
		binary.BigEndian.PutUint16(s[2:], uint16(len(s)))
		binary.BigEndian.PutUint32(tcp[4:], binary.BigEndian.Uint32(tcp[4:])+uint32(done))
		if done > 0 {
			tcp[13] &^= flagCWR
		}
		if end < len(data) {
			tcp[13] &^= flagFIN | flagPSH
		}
		s.setChecksums()
		all = append(all, s)
	}
	return all
}
