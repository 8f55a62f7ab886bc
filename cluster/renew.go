package cluster

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// onRenew signs a new certificate for the calling member. The request is never forwarded, because the caller's certificate is the only
// proof of who asks.
func (c *Cluster) onRenew(ctx context.Context, from string, req *peerpb.RenewRequest) (*peerpb.RenewResponse, error) {
	now, err := c.leads(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.knows(from); err != nil {
		return nil, err
	}
	hash, err := pki.RequestKey(req.GetRequest())
	if err != nil {
		return nil, err
	}
	res, err := c.proposeFor(ctx, from, fsm.Command{Actor: "node:" + from, Op: fsm.RenewNode{
		ID: from, Using: serialOf(c.store.View(), from, req.GetUsing()), KeyHash: hash,
		NotAfter: pki.NodeTerms{Lifetime: c.opts.Lifetime}.NotAfter(now),
	}})
	if err != nil {
		return nil, err
	}
	if refused := res.Err; refused != nil {
		return &peerpb.RenewResponse{Refusal: encodeRefusal(refused)}, nil
	}
	chain, err := c.issueNode(c.store.View(), res.Node, req.GetRequest(), now)
	if err != nil {
		return nil, err
	}
	return &peerpb.RenewResponse{Chain: chain}, nil
}

// serialOf returns the serial by which the state identifies a certificate. That is the certificate's own serial, or the one in the state
// if that is lower, as it can be after a recovery or a restore.
func serialOf(view *fsm.View, id string, serial uint64) uint64 {
	if n, known := view.Node(id); known {
		return min(serial, n.Serial)
	}
	return serial
}

// Renew gets a new certificate for this node from the leader and replaces the present one. Open connections stay. It blocks until that is
// done or ctx ends. It can be called at any time and repeated. After an error the present certificate stays in use. A refusal is an
// *fsm.Error.
//
// The fleet refuses the old certificate only after this node has confirmed the new one, so a lost answer does no harm.
func (c *Cluster) Renew(ctx context.Context) error {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	request, err := pki.Request(c.identity.Key())
	if err != nil {
		return err
	}
	req := &peerpb.RenewRequest{Request: request, Using: c.identity.Certificate().Serial}
	resp, err := toLeader(ctx, c, peer.Renew, req, c.onRenew)
	if err != nil {
		return fmt.Errorf("renew the certificate: %w", err)
	}
	if resp.GetRefusal() != nil {
		return fmt.Errorf("renew the certificate: %w", decodeRefusal(resp.GetRefusal()))
	}
	if err := c.identity.Replace(resp.GetChain()); err != nil {
		return err
	}
	// If this fails, the next renewal confirms a certificate.
	serial := c.identity.Certificate().Serial
	if err := c.step(ctx, fsm.ConfirmNode{ID: c.id, Serial: serial}); err != nil {
		return fmt.Errorf("confirm the renewed certificate: %w", err)
	}
	c.log.Info("the certificate was renewed", "serial", serial, "until", c.identity.Certificate().NotAfter)
	return nil
}

// Reload reads this node's certificate and the other members' addresses from the disk. Join writes a new certificate there for a node whose
// old one has expired. Reload reports whether the certificate is new.
func (c *Cluster) Reload() (bool, error) {
	changed, err := c.identity.Reload()
	if err != nil || !changed {
		return false, err
	}
	r, err := members.Load(c.identity.Dir())
	if err != nil {
		return true, err
	}
	if r.Epoch == c.dir.Now().Roster.Epoch { // a later epoch is learned from the peers, with a proof
		c.enforce(r)
	}
	c.log.Info("this node has a new certificate from the disk", "until", c.identity.Certificate().NotAfter)
	return true, nil
}

// Certificate describes this node's present certificate. Renew is due at the result's RenewAt, or at once while AuthorityChanged returns
// true.
func (c *Cluster) Certificate() pki.Member { return c.identity.Certificate() }

// AuthorityChanged reports whether this node's certificate is of an earlier authority, or not confirmed. Then Renew is due.
func (c *Cluster) AuthorityChanged() bool {
	view := c.store.View()
	f, ok := view.Fleet()
	n, known := view.Node(c.id)
	if !ok || !known {
		return false
	}
	ca, _ := f.CurrentCA()
	return n.Confirmed <= ca.Index || c.Certificate().Serial <= ca.Index
}
