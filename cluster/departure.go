package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"strconv"
	"time"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/stream"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/loop"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/wan"
	"github.com/palisade/palisade/pki"
)

// A retired node is cut off at once, often before it has the log entry that says so. It then only sees that its certificate is refused,
// which has other causes too, and is no reason to delete data. So it asks members by the protocol for joining, which needs no certificate.

const (
	departureAsked = 7                // members in one attempt
	reportWipeTime = 20 * time.Second // outlasts an election
	departureTime  = wan.CallTimeout
)

// WipeIfRetired calls wipe if this node was certainly retired, and then tells the fleet, as far as a member answers. It is for a node on
// which Run has ended with a RefusedError. wipe may delete the identity's files.
func WipeIfRetired(ctx context.Context, id *Identity, wipe func() error) error {
	roster, err := members.Load(id.Dir())
	if err != nil {
		return err
	}
	list, err := members.NewListing(roster)
	if err != nil {
		return err
	}
	if !list.All[id.Node()].Retired && !sendDeparture(ctx, id, list, false) {
		return nil
	}
	if err := wipe(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reportWipeTime)
	defer cancel()
	for !sendDeparture(ctx, id, list, true) {
		if !loop.Sleep(ctx, time.Second) {
			break
		}
	}
	return nil
}

// sendDeparture reports whether a member confirms that this node was retired.
func sendDeparture(ctx context.Context, id *Identity, list *members.Listing, wiped bool) bool {
	public, _ := x509.MarshalPKIXPublicKey(id.Key().Public()) // a key that was read can be encoded
	signature, err := ecdsa.SignASN1(rand.Reader, id.Key(), departureDigest(id, id.Node(), wiped))
	if err != nil {
		return false
	}
	req := &peerpb.AdmitRequest{Node: id.Node(), Departure: &peerpb.Departure{Key: public, Wiped: wiped, Signature: signature}}
	others := stream.Shuffled(list.Others(id.Node()))
	for _, other := range others[:min(len(others), departureAsked)] {
		verify := func(chain []*x509.Certificate) error {
			m, err := pki.Trust{Fleet: id.Fleet(), Authorities: list.Trusted}.Verify(chain, time.Now())
			if err == nil && m.Node != other {
				return errors.New("another node has this address")
			}
			return err
		}
		call, cancel := context.WithTimeout(ctx, departureTime)
		resp, err := callJoinPort(call, list.All[other].Address, verify, req)
		cancel()
		if err == nil && resp.GetRefusal().GetCode() == string(fsm.CodeNodeRetired) {
			return true
		}
	}
	return false
}

// onDeparture answers sendDeparture. The response is empty unless the caller has the key of a retired node.
func (c *Cluster) onDeparture(ctx context.Context, node string, d *peerpb.Departure) *peerpb.AdmitResponse {
	view := c.store.View()
	n, known := view.Node(node)
	if !known || n.Member() || n.KeyHash != sha256.Sum256(d.GetKey()) {
		return &peerpb.AdmitResponse{}
	}
	public, _ := x509.ParsePKIXPublicKey(d.GetKey()) // nil after an error
	key, ok := public.(*ecdsa.PublicKey)
	if !ok || !ecdsa.VerifyASN1(key, departureDigest(c.identity, node, d.GetWiped()), d.GetSignature()) {
		return &peerpb.AdmitResponse{}
	}
	if _, recorded := shared.Wipes.Object(view, node); d.GetWiped() && !recorded {
		if err := c.step(ctx, shared.Wipes.Put(node, struct{}{}, nil)); err != nil {
			c.log.Warn("a retired node has deleted its data, but that can't be recorded", "peer", node, "err", err)
			return &peerpb.AdmitResponse{}
		}
	}
	return &peerpb.AdmitResponse{Refusal: &peerpb.Refusal{Code: string(fsm.CodeNodeRetired)}}
}

// departureDigest covers the epoch, so that a node that has missed a restore gets no confirmation: its data may be newer than the fleet's.
func departureDigest(own *Identity, node string, wiped bool) []byte {
	digest := pki.Digest("palisade departure 1", own.Epoch(), own.Fleet(), node, strconv.FormatBool(wiped))
	return digest[:]
}
