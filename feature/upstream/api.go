package upstream

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/upstream/speaker"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/loop"
)

// Upstream is the body of GET /v1/upstream.
type Upstream struct {
	UpstreamLimit
	Nodes  []NodeRouter      `json:"nodes" nullable:"false" doc:"Nodes that speak BGP with a router"`
	Silent []wire.SilentNode `json:"silent" nullable:"false" doc:"Nodes that did not answer"`
}

// NodeRouter is the state of one node.
type NodeRouter struct {
	Node string `json:"node"`
	Router
}

type output = feature.Output[Upstream]

func routes() []api.Route {
	return []api.Route{
		api.Get("/v1/upstream", "upstream", "Say which routes were sent to routers outside of the fleet", api.ScopeInfrastructure,
			func(ctx context.Context, f api.Fleet, _ *struct{}) (*output, error) { return show(ctx, f) }),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: "/v1/upstream", ID: "put-upstream", Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeUpgrade},
			Summary: "Set how many routes are announced at most",
		}, func(ctx context.Context, f api.Fleet, in *limitInput) (*output, error) {
			if _, err := f.Propose(ctx, in.WriteInput, kindLimit.Put(ofFleet, in.Body, nil), api.Fields{}); err != nil {
				return nil, err
			}
			return show(ctx, f)
		}),
	}
}

type limitInput struct {
	api.WriteInput
	Body UpstreamLimit
}

func show(ctx context.Context, f api.Fleet) (*output, error) {
	nodes, silent := ask(ctx, f)
	return &output{Body: Upstream{UpstreamLimit: UpstreamLimit{maxRoutes(f.View())}, Nodes: nodes, Silent: silent}}, nil
}

// ask returns the states of all nodes that have a router, and the nodes that did not answer.
func ask(ctx context.Context, f api.Fleet) (nodes []NodeRouter, silent []wire.SilentNode) {
	answers, silent := fanout.Ask(ctx, f, askState, struct{}{})
	nodes = []NodeRouter{}
	for _, a := range answers {
		if a.Answer.Peer != "" {
			nodes = append(nodes, NodeRouter{a.Node, *a.Answer})
		}
	}
	return nodes, silent
}

// routers implements api.Upstream.
type routers struct{}

// Check implements api.Upstream.
func (routers) Check(ctx context.Context, f api.Fleet, op fsm.AddBlock) error {
	const field = "body.upstream"
	if p := f.Needs(ctx, fsm.ScopeOperator, "upstream"); p != nil {
		return p
	}
	view := f.View()
	if op.Target.VM != "" {
		vm, err := f.ResolveVM("target.vm", op.Target.VM)
		if err != nil {
			return err
		}
		op.Target.VM = vm.ID
	}
	switch {
	case op.Shape() != fsm.ShapeDrop && !op.ClosesPorts() && !op.IsFilter() && !op.SparesReplies(): // the last two have other targets
		return api.RefuseField(field, true, "goes with the kinds drop and ports: a router can't %s", op.Kind)
	case op.Direction == fsm.Out:
		return api.RefuseField(field, true, "stops what comes to the target; the direction is out")
	case op.Target.VM == "" && !op.Target.Prefix.IsSingleIP():
		return api.RefuseField(field, true, "needs a single address or a VM as the target")
	case op.Target.VM == "" && !isOurs(view, op.Target.Prefix):
		return api.RefuseField(field, true,
			"no VM has the address %s, and routers must not discard what goes to others; if it is yours, declare it with palisade vm set", op.Target)
	}
	more := routesOf(view, op.Target, op.Ports)
	if len(more) == 0 {
		return api.RefuseField(field, true, "the target has no single address that may be blocked; block an assigned address by itself")
	}
	announced, _ := wanted(view)
	more = slices.DeleteFunc(more, func(r speaker.Route) bool { return announced[r] != nil })
	if limit := maxRoutes(view); len(announced)+len(more) > limit {
		return api.Refuse(wire.CodeTooMany, "there are %d routes, %d more are needed, and the limit is %d; see palisade upstream",
			len(announced), len(more), limit)
	}
	if nodes, _ := ask(ctx, f); len(nodes) == 0 {
		return api.RefuseField(field, true, "%s", errNoSpeaker)
	}
	return nil
}

// isOurs reports whether a VM or an account has an address, not counting those that a customer may have invented or billing
// mistyped. A route for somebody else's address would make it unreachable for everybody behind the router.
func isOurs(view *fsm.View, address netip.Prefix) bool {
	for range shared.AccountsWith(view, address.Addr()) {
		return true
	}
	for vm := range view.Targeted(fsm.Target{Prefix: address}) {
		if slices.ContainsFunc(vm.WithoutReported().HeldAddresses(), func(p netip.Prefix) bool { return p.Contains(address.Addr()) }) {
			return true
		}
	}
	return false
}

// Announce implements api.Upstream. It marks the block, and the nodes that have a router announce routes for marked blocks.
func (routers) Announce(ctx context.Context, f api.Fleet, b *fsm.Block) error {
	if _, marked := kindMark.Object(f.View(), b.ID); marked || b.State.Over() {
		return nil
	}
	res, err := f.Commit(ctx, kindMark.Put(b.ID, struct{}{}, nil))
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return err
}

// pollPause is the time between two questions to the nodes while not all routers have the routes yet.
const pollPause = 10 * time.Millisecond

// Routes implements api.Upstream.
func (routers) Routes(ctx context.Context, f api.Fleet, b *fsm.Block, wait time.Duration) (out []wire.UpstreamRoute) {
	if _, marked := kindMark.Object(f.View(), b.ID); !marked || b.State == fsm.BlockPending {
		return nil
	}
	for end := time.Now().Add(wait); ; {
		nodes, _ := ask(ctx, f)
		out = out[:0]
		done := true
		for _, n := range nodes {
			mine := n.routes(b.ID)
			out = append(out, mine...)
			done = done && len(mine) > 0 && !slices.ContainsFunc(mine, func(r wire.UpstreamRoute) bool { return r.At.IsZero() && r.Why == "" })
		}
		if done || time.Now().After(end) || !loop.Sleep(ctx, pollPause) {
			break
		}
	}
	if len(out) > 0 || b.State != fsm.BlockActive {
		return out
	}
	for _, r := range routesOf(f.View(), b.Target, b.Ports) {
		out = append(out, wire.UpstreamRoute{Route: r.String(), Why: "no node that answers announces it; see palisade upstream"})
	}
	return out
}

// routes returns the node's routes that are announced for one of the given blocks or incidents.
func (n *NodeRouter) routes(by ...string) (out []wire.UpstreamRoute) {
	for _, r := range n.Routes {
		if slices.ContainsFunc(r.By, func(id string) bool { return slices.Contains(by, id) }) {
			out = append(out, wire.UpstreamRoute{Route: r.Route, Node: n.Node, Peer: n.Peer, At: r.At, Why: r.Why})
		}
	}
	return out
}

// VMRoutes is what the API's answers about a VM have under details.upstream.
type VMRoutes struct {
	Routes []wire.UpstreamRoute `json:"routes" nullable:"false" doc:"What routers outside of the fleet are asked to discard of the packets to this VM"`
}

func detail(ctx context.Context, f api.Fleet, vm *fsm.VM) *VMRoutes {
	own := addressesOf(f.View(), fsm.Target{VM: vm.ID})
	var by []string
	for _, c := range claims(f.View()) {
		if slices.Contains(own, c.To) && !slices.Contains(by, c.by) {
			by = append(by, c.by)
		}
	}
	if len(by) == 0 {
		return nil
	}
	out := &VMRoutes{Routes: []wire.UpstreamRoute{}}
	nodes, _ := ask(ctx, f)
	for _, n := range nodes {
		out.Routes = append(out.Routes, n.routes(by...)...)
	}
	return out
}
