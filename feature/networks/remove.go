package networks

import (
	"context"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/addrscope"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

type removeInput struct {
	api.WriteInput
	api.ForceInput
	Prefix string `query:"prefix" required:"true" maxLength:"64" example:"10.20.0.0/16"`
}

func remove(ctx context.Context, f api.Fleet, in *removeInput) (*output, error) {
	fields := api.Fields{"prefix": api.At("query.prefix", in.Prefix), "id": api.At("query.prefix", in.Prefix)}
	p, refused := api.ParsePrefix("prefix", in.Prefix)
	if refused != nil {
		return nil, api.Refusal(refused, fields)
	}
	view, id := f.View(), fsm.Network{Prefix: p}.Put().ID
	if _, listed := view.Object(fsm.ObjectNetwork, id); !listed && !f.Answered(ctx, in.Key) {
		return nil, api.Refuse(wire.CodeNotFound, "network %s is not listed", p)
	}
	if why := whyNodesAdd(view, p); why != "" {
		return nil, api.Refuse(wire.CodeConflict, "%s %s, so nodes would list it again; change its type instead", p, why)
	}
	if _, err := f.Propose(ctx, in.With(in.ForceInput), shared.Networks.Delete(id, 0), fields); err != nil {
		return nil, err
	}
	return list(f.View()), nil
}

// whyNodesAdd returns why the next start of an agent would add a network again, or "". See missing.
func whyNodesAdd(view *fsm.View, p netip.Prefix) string {
	if slices.Contains(addrscope.PrivateRanges(), p) {
		return "is a private range"
	}
	if !slices.ContainsFunc(addrscope.PrivateRanges(), p.Overlaps) {
		return ""
	}
	networks := view.Networks()
	for node := range view.Nodes() {
		at, _ := netip.ParseAddrPort(node.Address) // no network contains an invalid address
		smallest := slices.IndexFunc(networks, func(n fsm.Network) bool { return n.Prefix.Contains(at.Addr().Unmap()) })
		if smallest >= 0 && networks[smallest].Prefix == p {
			return "is the network of node " + node.ID
		}
	}
	return ""
}
