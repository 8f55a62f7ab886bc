package cluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/cluster/peer"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// Only the leader signs certificates: it has the authority's key, and the newest state.

// leads returns the fleet's time, for a decision that only the leader may take, or an error if this node does not lead.
func (c *Cluster) leads(ctx context.Context) (now time.Time, err error) {
	if r := c.running.Load(); r == nil || r.leadership.current() == nil {
		return now, fmt.Errorf("%w: node %q does not lead", fsm.ErrUnavailable, c.id)
	}
	if now, err = c.opts.Clock(ctx); err != nil {
		return now, fmt.Errorf("%w: the fleet's time is not known: %w", fsm.ErrUnavailable, err)
	}
	return now, nil
}

// onAdmit answers the request of a joining node, which another member may have forwarded. A refusal is part of the answer, not an error.
func (c *Cluster) onAdmit(ctx context.Context, from string, req *peerpb.AdmitRequest) (*peerpb.AdmitResponse, error) {
	now, err := c.leads(ctx)
	if err != nil {
		return nil, err
	}
	c.admitting.Lock() // so that placeOf does not give two nodes the same unused token
	defer c.admitting.Unlock()
	op, refused := admission(req)
	if refused == nil {
		op.Token = placeOf(c.store.View(), op.Token, op.Hash, op.Node.ID)
		op.Node.NotAfter = pki.NodeTerms{Lifetime: c.opts.Lifetime}.NotAfter(now)
		refused = checkAdmission(c.store.View(), op, now) // a request without a valid token must not get into the log
	}
	if refused != nil {
		return &peerpb.AdmitResponse{Refusal: encodeRefusal(refused)}, nil
	}
	res, err := c.proposeFor(ctx, from, fsm.Command{Actor: "node:" + op.Node.ID, From: req.GetFrom(), Op: op})
	if err != nil {
		return nil, err
	}
	if refused := res.Err; refused != nil {
		return &peerpb.AdmitResponse{Refusal: encodeRefusal(refused)}, nil
	}
	view := c.store.View()
	chain, err := c.issueNode(view, res.Node, req.GetRequest(), now)
	if err != nil {
		return nil, err
	}
	r, _ := members.FromView(view)
	f, _ := view.Fleet()
	keys, err := gossip.OpenKeys(f, c.sealKeys().Current())
	if err != nil {
		return nil, err
	}
	c.log.Info("a node was admitted", "peer", op.Node.ID, "address", op.Node.Address, "token", op.Token)
	return &peerpb.AdmitResponse{Fleet: f.ID, Chain: chain, Roster: members.Encode(r), Keys: keys.Encode(),
		EpochProof: encodeProof(c.identity.EpochProof()), Generation: max(res.Node.Generation, c.contacts.Newest(op.Node.ID))}, nil
}

// checkAdmission returns the reason why the fleet would not admit a node, nil if it would.
func checkAdmission(view *fsm.View, op fsm.AdmitNode, now time.Time) *fsm.Error {
	refused := view.CheckAdmission(op, now)
	spent := refused != nil && (refused.Code == fsm.CodeTokenUsed || refused.Code == fsm.CodeTokenExpired)
	if old, known := view.Node(op.Node.ID); !spent || !known || old.State != fsm.NodeRetired {
		return refused
	}
	// A reinstalled machine that has lost the answer begins with its retired id again. It must go on to the id that it was admitted with.
	for n := range view.Nodes() {
		if n.Member() && n.KeyHash == op.Node.KeyHash {
			return &fsm.Error{Code: fsm.CodeNodeRetired, Field: "node.id",
				Detail: "node " + op.Node.ID + " was retired; this machine was admitted as " + n.ID}
		}
	}
	return refused
}

// admission decodes the request of a joining node.
func admission(req *peerpb.AdmitRequest) (fsm.AdmitNode, *fsm.Error) {
	hash, err := pki.RequestKey(req.GetRequest())
	if err != nil {
		return fsm.AdmitNode{}, &fsm.Error{Code: fsm.CodeInvalid, Field: "request", Detail: err.Error()}
	}
	return fsm.AdmitNode{
		Token: req.GetToken(), Hash: sha256.Sum256(req.GetSecret()),
		Node: fsm.Admission{
			ID: req.GetNode(), Name: req.GetName(), Zone: req.GetZone(),
			Address: req.GetAddress(), Gossip: req.GetGossip(), API: req.GetApi(), KeyHash: hash,
			Format: req.GetFormat(),
		},
	}, nil
}

// issueNode signs a certificate with the serial that the state has for the node, and returns its chain.
func (c *Cluster) issueNode(view *fsm.View, n *fsm.Node, request []byte, now time.Time) ([][]byte, error) {
	if view.Index() < n.Serial {
		return nil, fmt.Errorf("%w: this leader lags behind its log", fsm.ErrUnavailable)
	}
	a, f, err := c.authority(view)
	if err != nil {
		return nil, err
	}
	// The state has the certificate's end of validity, so repeated requests for one serial give the same certificate.
	terms := pki.NodeTerms{Fleet: f.ID, Node: n.ID, Serial: n.Serial, Lifetime: c.opts.Lifetime}
	leaf, err := a.IssueNode(request, terms, now.Add(n.NotAfter.Sub(terms.NotAfter(now))))
	if err != nil {
		return nil, err
	}
	return a.Chain(leaf), nil
}

// Limits for joining nodes, because everyone who reaches the peer port can claim to be one.
const (
	maxAdmitRequest  = 16 << 10
	maxAdmitResponse = 8 << 20
	joinReadTime     = 5 * time.Second
	joinTime         = 15 * time.Second
)

// answerJoin answers one node that wants to join: one request, one answer. This node forwards the request to the leader, with the secret of
// the join token. A compromised member could use that secret first, but a token admits only a limited number of nodes.
func (c *Cluster) answerJoin(conn net.Conn) {
	ctx, cancel := context.WithTimeout(c.callCtx, joinTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	_ = conn.SetReadDeadline(time.Now().Add(joinReadTime))
	req := &peerpb.AdmitRequest{}
	if err := peer.ReadMessage(conn, maxAdmitRequest, req); err != nil {
		c.log.Debug("the request of a joining node can't be read", "remote", members.RemoteHost(conn), "err", err)
		return
	}
	req.From = members.RemoteHost(conn)
	if d := req.GetDeparture(); d != nil {
		_ = peer.WriteMessage(conn, c.onDeparture(ctx, req.GetNode(), d)) // after an error, the node asks another member
		return
	}
	if resp := c.callBack(ctx, req); resp != nil {
		_ = peer.WriteMessage(conn, resp) // after an error, the joining machine reports that it got no answer
		return
	}
	resp, err := toLeader(ctx, c, peer.Admit, req, c.onAdmit)
	switch {
	case err != nil:
		c.log.Warn("a joining node could not be admitted", "remote", req.From, "peer", req.GetNode(), "err", err)
		resp = &peerpb.AdmitResponse{Problem: sayProblem(err)}
	case resp.GetRefusal() != nil:
		c.log.Warn("a joining node was refused", "remote", req.From, "peer", req.GetNode(), "token", req.GetToken(), "code",
			resp.GetRefusal().GetCode())
	}
	_ = conn.SetWriteDeadline(time.Now().Add(joinReadTime))
	if err := peer.WriteMessage(conn, resp); err != nil {
		c.log.Debug("the answer to a joining node did not get through", "remote", req.From, "err", err)
	}
}

// sayProblem returns the error text for a joining node. It says no more than the node needs to act, because anyone can pretend to be one.
func sayProblem(err error) string {
	switch {
	case errors.Is(err, fsm.ErrUnknown):
		return "it is not known whether the node was admitted; the same command again is safe"
	case errors.Is(err, fsm.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return "the fleet has no leader that can admit a node now; try again"
	}
	return "the fleet could not admit the node; its leader's log says why"
}

func encodeRefusal(e *fsm.Error) *peerpb.Refusal {
	return &peerpb.Refusal{Code: string(e.Code), Field: e.Field, Detail: e.Detail}
}

func decodeRefusal(p *peerpb.Refusal) *fsm.Error {
	return &fsm.Error{Code: fsm.Code(p.GetCode()), Field: p.GetField(), Detail: p.GetDetail()}
}
