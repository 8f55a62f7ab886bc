package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// ServingCertificate gets a certificate for this node's API from the leader. request is a certificate request for a key of the caller, made
// by pki.Request. The leader leaves out names and addresses of other nodes. ServingCertificate returns the chain in DER, the new
// certificate first. It blocks until the leader has answered or ctx ends.
func (c *Cluster) ServingCertificate(ctx context.Context, request []byte, names []string, addresses []netip.Addr) ([][]byte, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	req := &peerpb.ServingRequest{Request: request, Names: names}
	for _, a := range addresses {
		req.Addresses = append(req.Addresses, a.AsSlice())
	}
	resp, err := toLeader(ctx, c, peer.Serving, req, c.onServing)
	if err != nil {
		return nil, fmt.Errorf("get a certificate for the API: %w", err)
	}
	return resp.GetChain(), nil
}

// maxServingNames limits the names, and the addresses, of one serving certificate.
const maxServingNames = 256

func (c *Cluster) onServing(ctx context.Context, from string, req *peerpb.ServingRequest) (*peerpb.ServingResponse, error) {
	now, err := c.leads(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.knows(from); err != nil {
		return nil, err
	}
	if len(req.GetNames()) > maxServingNames || len(req.GetAddresses()) > maxServingNames {
		return nil, errors.New("too many names")
	}
	view := c.store.View()
	a, _, err := c.authority(view)
	if err != nil {
		return nil, err
	}
	terms := pki.ServingTerms{Node: from, Names: slices.Clone(req.GetNames()), Lifetime: c.opts.Lifetime}
	for _, b := range req.GetAddresses() {
		if addr, ok := netip.AddrFromSlice(b); ok {
			terms.Addresses = append(terms.Addresses, addr.Unmap())
		}
	}
	othersOut(view, from, &terms)
	leaf, err := a.IssueServing(req.GetRequest(), terms, now)
	if err != nil {
		return nil, err
	}
	return &peerpb.ServingResponse{Chain: a.Chain(leaf)}, nil
}

// othersOut removes the names and addresses of other members from a serving certificate, so that a node can't impersonate the API of
// another. Loopback addresses are allowed for every node.
func othersOut(view *fsm.View, from string, terms *pki.ServingTerms) {
	names, addrs := map[string]bool{}, map[netip.Addr]bool{}
	for n := range view.Members() {
		if n.ID == from {
			continue
		}
		for _, name := range []string{n.ID, n.Name, members.Host(n.Address), members.Host(n.API), members.Host(n.Gossip)} {
			if a, err := netip.ParseAddr(name); err == nil && !a.IsLoopback() {
				addrs[a.Unmap()] = true
			}
			if !strings.EqualFold(name, "localhost") {
				names[strings.ToLower(name)] = true
			}
		}
		for _, a := range n.Addresses {
			if !a.IsLoopback() {
				addrs[a] = true
			}
		}
	}
	terms.Names = slices.DeleteFunc(terms.Names, func(s string) bool { return names[strings.ToLower(s)] })
	terms.Addresses = slices.DeleteFunc(terms.Addresses, func(a netip.Addr) bool { return addrs[a] })
}
