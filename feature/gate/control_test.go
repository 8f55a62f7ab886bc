package gate

import (
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestAGateSparesTooBigAndBoundsMergedPackets(t *testing.T) {
	b := newBed(t)
	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 1}}})
	b.reconcile()
	b.CheckTooBig(t, "a narrow gate", b.Blocked)

	b.apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-3"}, Terms: fsm.Terms{Kind: fsm.Gate, Rate: fsm.Rate{Packets: 30}}})
	b.reconcile()
	const allClasses = 700 // a packet may pass by several limits, each with its burst
	b.CheckMerged(t, "a gate", b.Outside, b.Routed, allClasses)
}
