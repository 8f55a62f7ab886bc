package peer

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/identity"
)

// FreshCaller returns a client that opens a new connection for each call, and closes it afterwards. It is for probes: a stateful firewall
// lets established connections pass, and a probe that gets stuck must not hold up other calls.
func (p *Port) FreshCaller() Caller { return freshCaller{p.peers} }

type freshCaller struct{ *httpPeers }

func (f freshCaller) Call(ctx context.Context, id, verb string, req, resp proto.Message) error {
	member, ok := f.port.opts.Members.Peer(id)
	if !ok {
		return fmt.Errorf("%w: no peer %q", ErrNotSent, id)
	}
	conn, err := f.port.dial(ctx, id, member.Address, identity.ProtoRPC)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	defer conn.NetConn().Close()
	protocols := &http.Protocols{}
	protocols.SetHTTP2(true)
	client := &http.Client{Transport: &http.Transport{
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Protocols:      protocols,
	}}
	single := &httpPeers{port: f.port, clients: map[string]*httpPeer{id: {address: member.Address, client: client}}}
	return single.Call(ctx, id, verb, req, resp)
}
