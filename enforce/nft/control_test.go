package nft

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestPartialBlocksSpareControlPackets(t *testing.T) {
	h := newBlockBed(t)
	vm := fsm.Target{VM: h.Blocked.Name}
	closed := h.commit(fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 1}, {Protocol: 58}}}})
	h.CheckPings(t, "ICMP closed", h.Blocked)
	h.CheckTooBig(t, "ICMP closed", h.Blocked)
	h.CheckNeighbours(t, "ICMP closed")
	h.lift(closed)

	h.commit(fsm.AddBlock{Target: vm, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 1}}})
	h.CheckNeighbours(t, "limited")
	h.CheckTooBig(t, "limited", h.Blocked)
}

func TestALimitOfPacketsBoundsMergedOnes(t *testing.T) {
	h := newBlockBed(t)
	h.commit(fsm.AddBlock{Target: fsm.Target{VM: h.Blocked.Name}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 100}}})
	h.CheckMerged(t, "out", h.Blocked, h.Innocent, 100)
	h.CheckMerged(t, "in", h.Innocent, h.Blocked, 100)
}
