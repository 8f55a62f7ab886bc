package capture

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/gopacket/gopacket/afpacket"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
)

const (
	// proofTime is how long packets are looked at for a proof, and proofPackets the largest number of these packets.
	proofTime    = 2 * time.Second
	proofPackets = 200_000
	// window is how far an acknowledgement may be behind what the VM sent last, in bytes.
	window = 1 << 20
	// fewestPackets is how many packets of an address are needed to judge it.
	fewestPackets = 10
	// largePayload is the least payload of packets that belong to a transfer, such as a backup.
	largePayload = 1_100
)

// connection names a TCP connection of a VM by its two ends.
type connection struct {
	remote, guest netip.AddrPort
}

// proof finds out which addresses certainly flood a VM. Only a host that gets the VM's packets can acknowledge their sequence
// numbers, which are random. So the only packets that prove their source are requests within a TCP connection. That an address has a
// connection does not prove that it floods: somebody else may forge the address. Therefore most packets of the address must be such
// requests, and these alone must be a flood. The requests of a busy customer are not a flood, whatever others send with the customer's
// address.
type proof struct {
	sent   map[connection]uint32 // end of what the VM has sent, as a sequence number
	proven map[netip.Addr]int    // requests that acknowledge what the VM has sent
	all    map[netip.Addr]int    // packets, without those of transfers
}

func newProof() *proof {
	return &proof{sent: map[connection]uint32{}, proven: map[netip.Addr]int{}, all: map[netip.Addr]int{}}
}

// add counts a packet.
func (p *proof) add(h *Headers, fromGuest bool) {
	from, to := netip.AddrPortFrom(h.Source, h.SourcePort), netip.AddrPortFrom(h.Destination, h.DestinationPort)
	tcp := h.Protocol == "TCP" && !h.Fragment
	if fromGuest {
		// Ignore resets, because a forger can predict their sequence numbers without seeing them. A reset echoes the ACK number of the
		// packet that caused it, or uses 0 if that packet had none (RFC 9293, section 3.5.2).
		if tcp && !h.reset {
			p.sent[connection{to, from}] = h.end
		}
		return
	}
	last, known := p.sent[connection{from, to}]
	acknowledges := tcp && known && h.ACK && !h.SYN && last-h.acknowledged < window
	if acknowledges && (h.payload == 0 || h.payload >= largePayload) {
		return // the packet confirms a download, or belongs to an upload
	}
	p.all[h.Source]++
	if acknowledges {
		p.proven[h.Source]++
	}
}

// holds reports whether a source has provably sent at least this number of requests, and whether these are most of its packets.
func (p *proof) holds(source netip.Prefix, requests float64) bool {
	all, proven := 0, 0
	for a, n := range p.all {
		if source.Contains(a) {
			all, proven = all+n, proven+p.proven[a]
		}
	}
	return all >= fewestPackets && 2*proven > all && float64(proven) >= requests
}

// ProveSources returns the sources in the list that certainly flood the VM: in the next two seconds, each has provably sent at least the
// given number of requests a second. The addresses of a network are judged together. It is for attacks by TCP; other sources are never
// proven. Like Run, it must be called in the network namespace of the interface, and needs CAP_NET_RAW.
func ProveSources(ctx context.Context, device string, sources []netip.Prefix, requests float64) (proven []netip.Prefix, err error) {
	on, err := netlink.LinkByName(device)
	if err != nil {
		return nil, fmt.Errorf("look at the packets of %s: %w", device, err)
	}
	ring, err := open(on, append(among(sources, true, false), bpf.RetConstant{Val: SnapLength}))
	if err != nil {
		return nil, err
	}
	defer ring.Close()
	p := newProof()
	isSource := func(a netip.Addr) bool {
		return slices.ContainsFunc(sources, func(s netip.Prefix) bool { return s.Contains(a) })
	}
	begin := time.Now()
	end := begin.Add(proofTime)
	for n := 0; n < proofPackets && ctx.Err() == nil && time.Now().Before(end); n++ {
		data, _, err := ring.next()
		if errors.Is(err, afpacket.ErrTimeout) {
			continue
		}
		if err != nil {
			break // the VM has stopped or migrated
		}
		// The direction follows from the addresses: the ring does not tell it.
		switch h := readHeaders(data); {
		case isSource(h.Source):
			p.add(&h, false)
		case isSource(h.Destination):
			p.add(&h, true)
		}
	}
	requests *= time.Since(begin).Seconds()
	return slices.DeleteFunc(slices.Clone(sources), func(s netip.Prefix) bool { return !p.holds(s, requests) }), nil
}
