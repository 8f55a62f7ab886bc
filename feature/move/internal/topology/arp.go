package topology

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// arpTime is how long a node waits for replies to ARP, in each of two rounds.
const arpTime = 50 * time.Millisecond

// WhoAnswers asks hosts of a place by ARP, and returns those that reply, ordered by address. The requests are probes (RFC 5227): they have
// no sender address, so no host changes its ARP table.
func (i Interfaces) WhoAnswers(place string, uplinks []links.Link, hosts []ether.Neighbour) (found []ether.Neighbour, err error) {
	_, vlan := SplitPlace(place)
	l, err := ether.Listen(unix.ETH_P_ARP, vlan != 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	silent := map[netip.Addr]fsm.MAC{}
	for _, h := range slices.Backward(hosts) {
		silent[h.Address] = h.MAC
	}
	take := func(at ether.Ingress, frame []byte) bool {
		p, ok := ether.ParseARP(frame)
		if _, asked := silent[p.Sender.Address]; ok && asked && p.Operation == ether.ARPReply && i.Entered(at) == place {
			delete(silent, p.Sender.Address)
			found = append(found, p.Sender)
		}
		return len(silent) == 0
	}
	for round := 0; round < 2 && len(silent) > 0 && err == nil; round++ {
		var probes []ether.FrameFrom
		for address, mac := range silent {
			probes = append(probes, func(from net.HardwareAddr) []byte {
				return ether.Probe(from, ether.Neighbour{Address: address, MAC: mac})
			})
			silent[address] = fsm.MAC{} // the second round is a broadcast
		}
		if err = i.SendIn(place, uplinks, probes...); err == nil {
			err = l.Read(time.Now().Add(arpTime), take)
		}
	}
	slices.SortFunc(found, func(a, b ether.Neighbour) int { return a.Address.Compare(b.Address) })
	return found, err
}
