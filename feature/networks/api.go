package networks

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// networks is the body of the answers.
type networks struct {
	Items []listedNetwork `json:"items" nullable:"false" doc:"By address. The smallest network around an address decides; addresses outside of all are shared"`
}

type network struct {
	Prefix string `json:"prefix" minLength:"1" maxLength:"64" example:"10.20.0.0/16"`
	Shared bool   `json:"shared" doc:"true: an address means the same machine on all nodes. false: it is private, and several customers may use it"`
	Ours   bool   `json:"ours,omitempty" doc:"true: it is one of your public networks. Needs shared"`
	Force  bool   `json:"force,omitempty" doc:"true: do it even if a block then cuts off an address from which the fleet is administered"`
}

type listedNetwork struct {
	Prefix string    `json:"prefix" example:"10.20.0.0/16"`
	Shared bool      `json:"shared" doc:"true: an address means the same machine on all nodes. false: it is private, and several customers may use it"`
	Ours   bool      `json:"ours,omitempty" doc:"It is one of your public networks"`
	Actor  string    `json:"actor" doc:"Who has set it. Nodes add the private ranges, and their own networks as shared" example:"user:ann"`
	Since  time.Time `json:"since"`
}

type output = feature.Output[networks]

func routes() []api.Route {
	return []api.Route{
		api.Get("/v1/networks", "list-networks", "List the private and the shared networks", api.ScopeInfrastructure,
			func(_ context.Context, f api.Fleet, _ *struct{}) (*output, error) { return list(f.View()), nil }),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/networks", ID: "set-network", Scope: fsm.ScopeAdmin,
			Codes:   []wire.Code{wire.CodeTooMany, wire.CodeConflict, wire.CodeUpgrade},
			Summary: "Say that a network is shared by all nodes, or private",
		}, set),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: "/v1/networks", ID: "delete-network", Scope: fsm.ScopeAdmin,
			Codes:   []wire.Code{wire.CodeNotFound, wire.CodeTooMany, wire.CodeConflict, wire.CodeUpgrade},
			Summary: "Remove a network from the list, so that the network around it decides",
		}, remove),
	}
}

func list(view *fsm.View) *output {
	out := &output{Body: networks{Items: []listedNetwork{}}}
	for _, n := range slices.SortedFunc(slices.Values(view.Networks()), func(a, b fsm.Network) int { return a.Prefix.Compare(b.Prefix) }) {
		if o, stored := view.Object(fsm.ObjectNetwork, n.Put().ID); stored {
			out.Body.Items = append(out.Body.Items, listedNetwork{n.Prefix.String(), n.Shared, n.Ours, o.Actor, o.ChangedAt})
		}
	}
	return out
}

type setInput struct {
	api.WriteInput
	Body network
}

func set(ctx context.Context, f api.Fleet, in *setInput) (*output, error) {
	fields := api.Fields{"prefix": {Location: "body.prefix", Value: in.Body.Prefix}}
	p, refused := api.ParsePrefix("prefix", in.Body.Prefix)
	if refused != nil {
		return nil, api.Refusal(refused, fields)
	}
	if in.Body.Ours && !in.Body.Shared {
		return nil, api.RefuseField("body.ours", true, "needs shared: a private network is not only yours")
	}
	widest := fsm.MinPrefixBits6
	if p.Addr().Is4() {
		widest = fsm.MinPrefixBits4
	}
	if in.Body.Ours && p.Bits() < widest {
		return nil, api.RefuseField("body.prefix", in.Body.Prefix,
			"is wider than /%d, so strangers' addresses would count as yours; name each of your networks", widest)
	}
	write := in.With(api.ForceInput{Force: in.Body.Force})
	if _, err := f.Propose(ctx, write, fsm.Network{Prefix: p, Shared: in.Body.Shared, Ours: in.Body.Ours}.Put(), fields); err != nil {
		return nil, err
	}
	return list(f.View()), nil
}
