package sense

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/sense/capture"
	"github.com/palisade/palisade/feature/sense/flows"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

const (
	// maxFlowCaptures is how many captures a node runs at a time. Each one adds a little to every packet that the node receives.
	maxFlowCaptures = 2
	maxFlowLength   = time.Minute
)

// askFlows has a node capture the packets of one of its VMs. The answer comes when the capture has ended.
const askFlows fsm.Question[flowsQuery, flowsAnswer] = "flows"

type flowsQuery struct {
	VM        string
	Length    time.Duration
	ByPackets bool
	Limit     int
	Pcap      bool
}

type flowsAnswer struct {
	Capture wire.FlowCapture
	Busy    bool   // the node runs maxFlowCaptures already
	Problem string // why there is no capture
}

// flowCaptures runs the captures that staff ask for. It holds no lock that the enforcement of blocks needs.
type flowCaptures struct {
	node    feature.Node
	running chan struct{}
}

func newFlowCaptures(n feature.Node) *flowCaptures {
	return &flowCaptures{node: n, running: make(chan struct{}, maxFlowCaptures)}
}

// Answer answers askFlows.
func (c *flowCaptures) Answer(ctx context.Context, q flowsQuery) *flowsAnswer {
	select {
	case c.running <- struct{}{}:
		defer func() { <-c.running }()
	default:
		return &flowsAnswer{Busy: true}
	}
	got, err := c.capture(ctx, q)
	if err != nil {
		return &flowsAnswer{Problem: err.Error()}
	}
	return &flowsAnswer{Capture: got}
}

func (c *flowCaptures) capture(ctx context.Context, q flowsQuery) (out wire.FlowCapture, err error) {
	vm, known := c.node.View().VM(q.VM)
	if !known {
		return out, errors.New("it does not know the VM yet")
	}
	plan, err := planCapture(c.node.View(), vm, c.node.Guests())
	if err != nil {
		return out, err
	}
	watch, err := capture.StartWatch(plan.guest)
	if err != nil {
		return out, err
	}
	watched, err := watch.Run(ctx, min(q.Length, maxFlowLength))
	if err := errors.Join(err, ctx.Err()); err != nil {
		return out, err
	}
	view := c.node.View()
	if now, still := view.VM(q.VM); still {
		vm = now
	}
	blocks := feature.Find[feature.Evidence](c.node.Extras).Explainer(ctx, vm)
	out.Flows = flows.Summarize(watched, blocks, flows.Options{ByPackets: q.ByPackets, Limit: q.Limit})
	out.VM, out.Node, out.Gaps = vm.ID, c.node.ID, plan.gapsOf(view, vm, watched, blocks.Passive)
	if q.Pcap {
		var file bytes.Buffer
		err = watched.WritePcap(&file)
		out.Pcap = file.Bytes()
	}
	return out, err
}
