package sense

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// flowsGrace is how long a node may take after a capture to explain its packets and to send the answer.
const flowsGrace = 10 * time.Second

type flowsInput struct {
	ID      string `path:"id" maxLength:"255" doc:"The VM's id, or a name that only one has"`
	Seconds int    `query:"seconds" minimum:"1" maximum:"60" default:"5" doc:"How long to capture. The answer comes after this time"`
	Order   string `query:"order" enum:"bytes,packets" default:"bytes" doc:"What the flows are sorted by, the largest first"`
	Limit   int    `query:"limit" minimum:"1" maximum:"500" default:"50"`
}

func flowsOperation(path, id, summary string, scope fsm.Scope) api.Operation {
	return api.Operation{
		Method: http.MethodGet, Path: path, ID: id, Summary: summary, Scope: scope,
		Description: fmt.Sprintf("The request is recorded in the audit log. A node runs %d captures at a time.", maxFlowCaptures),
		Codes:       []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous, wire.CodeConflict, wire.CodeTooMany, wire.CodeNoQuorum},
	}
}

func flowsRoute() api.Route {
	o := flowsOperation("/v1/vms/{id}/flows", "vm-flows", "Capture a VM's traffic, and list it by remote address, port and verdict",
		fsm.ScopeSupport)
	return api.NewRoute(o, func(ctx context.Context, in *flowsInput) (*feature.Output[wire.Flows], error) {
		got, err := captureFlows(ctx, api.FleetOf(ctx), in, false)
		if err != nil {
			return nil, err
		}
		return &feature.Output[wire.Flows]{Body: got.Flows}, nil
	}, api.LongAnswer)
}

func flowPacketsRoute() api.Route {
	o := flowsOperation("/v1/vms/{id}/flows/packets", "vm-flow-packets", "Capture a VM's traffic, and get its flows and a pcap file",
		fsm.ScopeOperator)
	return api.NewRoute(o, func(ctx context.Context, in *flowsInput) (*feature.Output[wire.FlowCapture], error) {
		got, err := captureFlows(ctx, api.FleetOf(ctx), in, true)
		if err != nil {
			return nil, err
		}
		return &feature.Output[wire.FlowCapture]{Body: *got}, nil
	}, api.LongAnswer)
}

// captureFlows has the node of a VM capture its packets.
func captureFlows(ctx context.Context, f api.Fleet, in *flowsInput, pcap bool) (*wire.FlowCapture, error) {
	vm, err := f.ResolveVM("id", in.ID)
	if err != nil {
		return nil, err
	}
	if vm.State != fsm.VMRunning && vm.State != fsm.VMMigrating {
		return nil, api.Refuse(wire.CodeConflict, "VM %s is not running: its state is %s", vm.ID, vm.State)
	}
	if err := f.RecordDownload(ctx, fmt.Sprintf("traffic of VM %s for %d s", vm.ID, in.Seconds)); err != nil {
		return nil, err
	}
	q := flowsQuery{VM: vm.ID, Length: time.Duration(in.Seconds) * time.Second, ByPackets: in.Order == "packets", Limit: in.Limit, Pcap: pcap}
	answer, err := api.AskOneFor(ctx, f, q.Length+flowsGrace, askFlows, q, vm.Node)
	switch {
	case err != nil:
		return nil, api.Refuse(wire.CodeConflict, "%s, the node of VM %s, %s", vm.Node, vm.ID, err)
	case answer == nil:
		return nil, api.Refuse(wire.CodeConflict, "%s can't capture flows: it has an older version, or its feature sense is off", vm.Node)
	case answer.Busy:
		return nil, api.Refuse(wire.CodeTooMany, "%s is running %d captures already; try again when one has ended", vm.Node, maxFlowCaptures)
	case answer.Problem != "":
		return nil, api.Refuse(wire.CodeConflict, "%s can't capture the packets of VM %s: %s", vm.Node, vm.ID, answer.Problem)
	}
	markProtected(f.View(), answer.Capture.Flows.Flows)
	return &answer.Capture, nil
}

func markProtected(view *fsm.View, flows []wire.Flow) {
	for i := range flows {
		if remote, err := netip.ParseAddr(flows[i].Remote); err == nil {
			flows[i].Protected = view.Protects(remote)
		}
	}
}
