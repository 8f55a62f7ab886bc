package test

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/fsm"
)

// shapeException says that some blocks let packets pass at a moment. It must be true of each sample and NIC that it names.
type shapeException struct {
	when        []moment
	shapes      []fsm.Shape
	targets     []string // see fsmtest.Form
	network     string   // of the NIC; empty for all
	unexplained bool     // explain does not know that the packets pass
	why         string
}

func shapeExceptions() []shapeException {
	customers, limit, gate := []string{"vm", "account"}, []fsm.Shape{fsm.ShapeLimit}, []fsm.Shape{fsm.ShapeGate}
	return []shapeException{{
		when: []moment{beforeArrivalIsKnown, afterTransientHook}, shapes: gate, targets: customers,
		why: "a node has gates only for its own VMs, because a gate must first learn the connections that it spares",
	}, {
		when: []moment{beforeArrivalIsKnown}, shapes: limit, targets: customers, network: fsm.NetworkRouted,
		why: "a limit matches a VM of another node only by its MAC address, which the rules for routed packets don't read",
	}, {
		when: []moment{afterBoot}, shapes: limit, targets: customers,
		why: "to count each packet once, a limit matches a VM of this node only by its taps, whose names are not loaded at boot",
	}, {
		when: []moment{behindPortForward}, shapes: limit, targets: []string{"address"}, unexplained: true,
		why: "to count each packet once, a limit matches addresses only where it comes in, before its destination is translated",
	}, {
		when: []moment{withWrongOwner}, targets: []string{"account"},
		shapes: []fsm.Shape{
			fsm.ShapeDrop, fsm.ShapeReject, fsm.ShapeRedirect, fsm.ShapePorts, fsm.ShapePublicPorts, fsm.ShapeLimit, fsm.ShapePublicLimit,
			fsm.ShapeGate,
		},
		why: "the block stays on its account, and the fleet can't know that the VM still belongs there",
	}}
}

func (x shapeException) names(s *shapeSample) bool {
	return slices.Contains(x.shapes, s.Block.Shape()) && slices.Contains(x.targets, s.Target)
}

func exceptionFor(when moment, s *shapeSample, network string) (_ shapeException, found bool) {
	for _, x := range shapeExceptions() {
		if slices.Contains(x.when, when) && x.names(s) && (x.network == "" || x.network == network) {
			return x, true
		}
	}
	return shapeException{}, false
}

// checkExceptions refuses an exception that could never be found needless.
func checkExceptions(t *testing.T, samples []*shapeSample) {
	t.Helper()
	for _, x := range shapeExceptions() {
		if x.why == "" || len(x.when) == 0 || !slices.ContainsFunc(samples, x.names) {
			t.Errorf("an exception needs a reason, a moment and a sample: %+v", x)
		}
	}
}
