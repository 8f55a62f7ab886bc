// Package capture looks at the packets of a VM for a short time, and says who sent them.
package capture

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/afpacket"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"

	"github.com/palisade/palisade/internal/state/incident"
)

const (
	// SnapLength is how much of a packet is kept at most, in bytes. Of TCP packets only the headers are kept, see Headers.
	SnapLength = 128
	// MaxPackets is how many packets are kept at most.
	MaxPackets = 4_000
	// Time is how long a capture takes at most.
	Time = 3 * time.Second
)

// Options say what is captured.
type Options struct {
	Interface string             // of the VM, on the host
	Addresses []netip.Addr       // of the VM, if it shares the interface with others
	FromGuest bool               // capture what the VM sends; else what is sent to it
	Rate      float64            // packets of the VM in that direction, a second
	Keep      func(*Packet) bool // the packets of interest
}

// Packet is a captured packet with its parsed headers.
type Packet struct {
	info gopacket.CaptureInfo
	data []byte
	Headers
}

// Capture is the result of Run.
type Capture struct {
	Packets []Packet
	OneOf   int // the kernel passed one in so many packets, chosen at random, so that a flood costs no more than other traffic
	Looked  int // packets that were looked at, also those that were not kept
}

// Run captures packets until it has MaxPackets, Time has passed, or ctx ends. It must be called in the network namespace of the interface,
// and needs CAP_NET_RAW.
func Run(ctx context.Context, o Options) (*Capture, error) {
	out := &Capture{OneOf: max(1, int(math.Ceil(o.Rate*Time.Seconds()/MaxPackets)))}
	on, err := netlink.LinkByName(o.Interface)
	if err != nil {
		return nil, fmt.Errorf("look at the packets of %s: %w", o.Interface, err)
	}
	ring, err := open(on, append(among(singles(o.Addresses), o.FromGuest), sample(o.FromGuest == isMacvtap(on), out.OneOf)...))
	if err != nil {
		return nil, err
	}
	defer ring.Close()
	begin := time.Now() // earlier packets came before the filter was set
	for end := begin.Add(Time); ctx.Err() == nil && time.Now().Before(end) && len(out.Packets) < MaxPackets; {
		data, info, err := ring.next()
		if errors.Is(err, afpacket.ErrTimeout) {
			continue
		}
		if errors.Is(err, afpacket.ErrPoll) { // the interface was removed: the VM has stopped or migrated
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read the packets of %s: %w", o.Interface, err)
		}
		if info.Timestamp.Before(begin) {
			continue
		}
		out.Looked++
		p := Packet{info: info, Headers: readHeaders(data)}
		if o.Keep(&p) {
			p.data = append([]byte(nil), data[:min(len(data), p.keep, SnapLength)]...)
			p.info.CaptureLength = len(p.data)
			out.Packets = append(out.Packets, p)
		}
	}
	return out, nil
}

// Merge joins captures that were made with the same rate into one, in the order of time.
func Merge(all []*Capture) *Capture {
	out := &Capture{}
	for _, c := range all {
		out.Packets, out.OneOf, out.Looked = append(out.Packets, c.Packets...), c.OneOf, out.Looked+c.Looked
	}
	slices.SortStableFunc(out.Packets, func(a, b Packet) int { return a.info.Timestamp.Compare(b.info.Timestamp) })
	out.Packets = out.Packets[:min(len(out.Packets), MaxPackets)]
	return out
}

// isMacvtap reports whether the packets that the host sends on a VM's interface come from the VM. On other interfaces they go to the VM.
func isMacvtap(l netlink.Link) bool { return l.Type() == "macvtap" || l.Type() == "ipvtap" }

// isBare reports whether an interface has no Ethernet frames; an example is venet0.
func isBare(l netlink.Link) bool { return l.Attrs().EncapType != "ether" }

// ring receives the packets of an interface, or of several.
type ring struct {
	*afpacket.TPacket
	bare map[int]bool // see isBare; by the index of the interface
}

// next returns the next packet with an Ethernet header. It is valid until the next call.
func (r *ring) next() ([]byte, gopacket.CaptureInfo, error) {
	data, info, err := r.ZeroCopyReadPacketData()
	if err == nil && r.bare[info.InterfaceIndex] {
		data, info.Length = framed(data), info.Length+etherHeader
	}
	return data, info, err
}

// open returns a ring that receives the packets that pass a filter. At first, it also has packets that came before the filter was set.
func open(on netlink.Link, filter []bpf.Instruction) (*ring, error) {
	r, err := newRing(on.Attrs().Name, map[int]bool{on.Attrs().Index: isBare(on)}, filter)
	if err != nil {
		return nil, fmt.Errorf("look at the packets of %s: %w", on.Attrs().Name, err)
	}
	return r, nil
}

// newRing is open for an interface's name, or for all interfaces if that is empty.
func newRing(device string, bare map[int]bool, filter []bpf.Instruction) (*ring, error) {
	const block, blocks = 128 << 10, 8
	packets, err := afpacket.NewTPacket(afpacket.OptInterface(device), afpacket.OptBlockSize(block), afpacket.OptNumBlocks(blocks),
		afpacket.OptPollTimeout(100*time.Millisecond), afpacket.TPacketVersion3)
	if err != nil {
		return nil, err
	}
	r := &ring{packets, bare}
	if err := r.setFilter(filter); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *ring) setFilter(filter []bpf.Instruction) error {
	program, err := bpf.Assemble(filter)
	if err == nil {
		err = r.SetBPF(program)
	}
	if err != nil {
		return fmt.Errorf("set a socket filter: %w", err)
	}
	return nil
}

// WritePcap writes the packets as a file for tcpdump and Wireshark.
func (c *Capture) WritePcap(w io.Writer) error {
	const nanoseconds, major, minor, ethernet = 0xa1b23c4d, 2, 4, 1
	b := binary.LittleEndian.AppendUint32(nil, nanoseconds) // the unit of the times
	b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(b, major), minor)
	for _, n := range []uint32{0, 0, SnapLength, ethernet} {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	for _, p := range c.Packets {
		at := p.info.Timestamp
		for _, n := range []int64{at.Unix(), int64(at.Nanosecond()), int64(len(p.data)), int64(p.info.Length)} {
			b = binary.LittleEndian.AppendUint32(b, uint32(n))
		}
		b = append(b, p.data...)
	}
	_, err := w.Write(b)
	return err
}

// mostShares is the largest number of shares of each kind in a summary. It is small, because summaries go into the replicated state.
const mostShares = 5

// Summary counts the packets that were kept.
func (c *Capture) Summary() *incident.Summary {
	from, to, fromPort, toPort := map[netip.Addr]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	out := &incident.Summary{Packets: len(c.Packets), OneOf: c.OneOf}
	length := 0
	for i := range c.Packets {
		p := &c.Packets[i]
		length += p.info.Length
		from[p.Source]++
		to[p.Destination.String()]++
		if p.SourcePort != 0 || p.DestinationPort != 0 {
			fromPort[p.Protocol+" "+strconv.Itoa(int(p.SourcePort))]++
			toPort[p.Protocol+" "+strconv.Itoa(int(p.DestinationPort))]++
		}
	}
	out.AllSources, out.AllTargets = len(from), len(to)
	out.Sources, out.Destinations = mainShares(bySource(from, len(c.Packets)), len(c.Packets)), mainShares(to, len(c.Packets))
	out.FromPorts, out.ToPorts = mainShares(fromPort, len(c.Packets)), mainShares(toPort, len(c.Packets))
	if len(c.Packets) > 0 {
		out.Length = length / len(c.Packets)
	}
	return out
}

// mainShares returns the largest shares, without those below one percent.
func mainShares(counts map[string]int, all int) []incident.Share {
	out := []incident.Share{}
	for _, what := range slices.SortedFunc(maps.Keys(counts),
		func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }) {
		if percent := 100 * counts[what] / all; percent > 0 && len(out) < mostShares {
			out = append(out, incident.Share{Of: what, Percent: percent})
		}
	}
	return out
}
