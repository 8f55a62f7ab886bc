package cluster

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/internal/peerpb"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/idscope"
	"github.com/palisade/palisade/internal/state/sharedconfig"
	"github.com/palisade/palisade/internal/util/wan"
)

// A machine that wants to join can first ask a member to call it back. That is a request for admission without a key, so nothing is
// admitted and the token is not used up. In place of a name, the request has the hash of the machine's key, in hex. The hash
// proves nothing; it only lets the member predict the answer to a join.

const (
	codeCalledBack = "called_back" // code of the refusal whose detail is the CallBack, as JSON
	codeNoLeader   = "no_leader"
	callBackTime   = wan.DialTimeout
	leaderTime     = 5 * time.Second
	paddingBytes   = 10_000 // request and answer fill a jumbo frame, so that a smaller MTU on the path shows
)

// CallBack is what a member has found out about a machine that wants to join.
type CallBack struct {
	Gossip string    `json:"gossip"` // the member's own address for gossip
	Time   time.Time `json:"time"`   // by the member's clock, when it answered
	// Errors of connections to the machine's two TCP ports; empty if they were made. A datagram was sent to its gossip port, too.
	PeerError   string `json:"peer_error,omitempty"`
	GossipError string `json:"gossip_error,omitempty"`
	// IDs has the VM ids that the fleet uses.
	IDs *idscope.Usage `json:"ids,omitempty"`
	// Config has the config keys that must be equal on all nodes.
	Config *sharedconfig.Keys `json:"config,omitempty"`
}

// callBackAnswer is the detail of a refusal with codeCalledBack.
type callBackAnswer struct {
	CallBack
	Refusal *peerpb.Refusal `json:"refusal,omitempty"` // with which Join would fail
}

// AskForCallBack makes the member at o.Remote connect to o.Address and o.Gossip. The result is nil if the member does not do that,
// because the token is not valid or used. If the fleet would refuse Join, the error is that *fsm.Error, also beside a result.
func AskForCallBack(ctx context.Context, o JoinOptions) (*CallBack, error) {
	resp, err := askToJoin(ctx, o.Remote, o.Token.Pin(), "", &peerpb.AdmitRequest{
		Token: o.Token.ID(), Secret: o.Token.Secret(), Node: o.Node, Address: o.Address, Gossip: o.Gossip, Format: fsm.Format,
		Name: hex.EncodeToString(keyHashIn(o.DataDir)), From: strings.Repeat(" ", paddingBytes), // the member overwrites From
	})
	switch refusal := resp.GetRefusal(); {
	case refusal == nil, refusal.GetField() == "request":
		return nil, err
	case refusal.GetCode() != codeCalledBack:
		return nil, decodeRefusal(refusal)
	}
	var out callBackAnswer
	if err := json.Unmarshal([]byte(resp.GetRefusal().GetDetail()), &out); err != nil {
		return nil, err
	}
	if out.Refusal != nil {
		return &out.CallBack, decodeRefusal(out.Refusal)
	}
	return &out.CallBack, nil
}

// keyHashIn returns the hash of the key that Join would use. If Join would make a new key, the hash is random.
func keyHashIn(dataDir string) []byte {
	key, err := identity.LoadKey(filepath.Join(dataDir, identity.DirName))
	if err != nil {
		return pki.NewSecret()
	}
	public, _ := x509.MarshalPKIXPublicKey(&key.PublicKey) // a key that was read can be encoded
	hash := sha256.Sum256(public)
	return hash[:]
}

// predictRefusal returns the refusal that the asking machine would get for Join, nil if there is none. It changes nothing.
func (c *Cluster) predictRefusal(ctx context.Context, req *peerpb.AdmitRequest) *peerpb.Refusal {
	key, err := hex.DecodeString(req.GetName())
	if err != nil || len(key) != sha256.Size { // a request without the hash can't be predicted
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	if _, err := c.ReadIndex(ctx); err != nil { // the token may be newer than this node's state
		return &peerpb.Refusal{Code: codeNoLeader, Detail: sayProblem(fsm.ErrUnavailable)}
	}
	view, hash := c.store.View(), sha256.Sum256(req.GetSecret())
	op := fsm.AdmitNode{Token: placeOf(view, req.GetToken(), hash, req.GetNode()), Hash: hash, Node: fsm.Admission{
		ID: req.GetNode(), Address: req.GetAddress(), Gossip: req.GetGossip(), KeyHash: [sha256.Size]byte(key), Format: req.GetFormat(),
	}}
	refused := checkAdmission(view, op, time.Now())
	if refused == nil {
		return nil
	}
	if n, known := view.Node(op.Node.ID); known && !n.Member() && n.KeyHash == op.Node.KeyHash && refused.Code != fsm.CodeTokenUnknown {
		refused = &fsm.Error{Code: fsm.CodeNodeRetired, Field: "node.id", Detail: "node " + n.ID + " was retired"} // no token would help
	}
	return encodeRefusal(refused)
}

// callBack answers AskForCallBack. It returns nil for other requests. It calls only if the token is valid and unused, so that strangers
// can't make this node open connections.
func (c *Cluster) callBack(ctx context.Context, req *peerpb.AdmitRequest) *peerpb.AdmitResponse {
	if len(req.GetRequest()) > 0 {
		return nil
	}
	refusal := c.predictRefusal(ctx, req)
	view, hash := c.store.View(), sha256.Sum256(req.GetSecret())
	t, known := view.JoinToken(placeOf(view, req.GetToken(), hash, ""))
	self, isMember := view.Node(c.id)
	if !known || !isMember || t.Hash != hash || t.UsedBy != "" || time.Now().After(t.ExpiresAt) {
		if refusal == nil {
			return nil
		}
		return &peerpb.AdmitResponse{Refusal: refusal}
	}
	if len(req.GetVms()) > 0 {
		return preview(view, req)
	}
	out := callBackAnswer{CallBack: CallBack{Gossip: self.Gossip, IDs: idscope.UsageOf(view)}, Refusal: refusal}
	out.Config = new(sharedconfig.OfFleet(view))
	var calls sync.WaitGroup
	calls.Go(func() { out.PeerError = call(ctx, "tcp", req.GetAddress()) })
	calls.Go(func() { out.GossipError = call(ctx, "tcp", req.GetGossip()) })
	for range 3 { // a datagram may get lost
		call(ctx, "udp", req.GetGossip())
	}
	calls.Wait()
	out.Time = time.Now()
	detail, _ := json.Marshal(out) // plain data can always be encoded
	return &peerpb.AdmitResponse{Refusal: &peerpb.Refusal{Code: codeCalledBack, Detail: string(detail) + strings.Repeat(" ", paddingBytes)}}
}

// call connects to an address and returns the text of the error, "" if there is none. It sends data only over UDP.
func call(ctx context.Context, network, address string) string {
	conn, err := (&net.Dialer{Timeout: callBackTime}).DialContext(ctx, network, address)
	if op, is := errors.AsType[*net.OpError](err); is {
		err = op.Err
	}
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	if network == "udp" {
		_, _ = conn.Write([]byte("palisade check")) // the receiver finds out whether it arrives
	}
	return ""
}

// placeOf returns the id of the token with which a node is to be admitted. A token for several nodes is stored as one token for each, all
// with the same hash. So the state needs no count. A node that asks again gets the one that it has used.
func placeOf(view *fsm.View, id string, hash [sha256.Size]byte, node string) string {
	free := ""
	if n, known := view.Node(node); known && n.State == fsm.NodeRetired { // a reinstalled machine needs an unused token
		node = ""
	}
	if first, known := view.JoinToken(id); !known || first.Hash != hash {
		return id
	}
	for t := range view.JoinTokens() {
		switch {
		case t.Hash != hash:
		case t.UsedBy != "" && t.UsedBy == node:
			return t.ID
		case t.UsedBy == "" && free == "":
			free = t.ID
		}
	}
	if free == "" {
		return id
	}
	return free
}
