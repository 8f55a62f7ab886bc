package peer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/stall"
)

// keepIdle is how long a connection without calls stays open. One request, such as a block that waits for its receipts, can connect this
// node with all others.
const keepIdle = 2 * time.Minute

// httpPeers makes calls over HTTP/2, with one connection to each peer.
type httpPeers struct {
	port *Port

	mu      sync.Mutex
	clients map[string]*httpPeer
}

type httpPeer struct {
	address string
	client  *http.Client
}

// client returns the client for a member, with its present address; nil for other nodes.
func (h *httpPeers) client(id string) *http.Client {
	peer, ok := h.port.opts.Members.Peer(id)
	h.mu.Lock()
	defer h.mu.Unlock()
	known := h.clients[id]
	if ok && known != nil && known.address == peer.Address {
		return known.client
	}
	if known != nil {
		known.client.CloseIdleConnections()
		delete(h.clients, id)
	}
	if !ok {
		return nil
	}
	protocols := &http.Protocols{}
	protocols.SetHTTP2(true)
	client := &http.Client{Transport: &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return h.port.dial(ctx, id, peer.Address, identity.ProtoRPC)
		},
		Protocols:           protocols,
		ForceAttemptHTTP2:   true,
		DisableCompression:  true,
		MaxIdleConnsPerHost: 2,
		IdleConnTimeout:     keepIdle,
		// Pings detect a peer that stopped answering. They are only sent while a call waits, or after the connection was idle for this
		// long.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 3 * time.Second},
	}}
	h.clients[id] = &httpPeer{peer.Address, client}
	return client
}

func (h *httpPeers) tidy() {
	h.mu.Lock()
	ids := slices.Collect(maps.Keys(h.clients))
	h.mu.Unlock()
	for _, id := range ids {
		h.client(id)
	}
}

func (h *httpPeers) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.clients {
		c.client.CloseIdleConnections()
	}
}

func (h *httpPeers) Call(ctx context.Context, id, verb string, req, resp proto.Message) error {
	client := h.client(id)
	if client == nil {
		return fmt.Errorf("%w: no peer %q", ErrNotSent, id)
	}
	body, err := proto.Marshal(req)
	if err != nil {
		return fmt.Errorf("%w: encode %s: %w", ErrNotSent, verb, err)
	}
	// The peer acts only on a complete body. So a call certainly had no effect if the transport has not read the last byte of the body.
	// left records whether it has.
	var left atomic.Bool
	hr, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://peer/v1/"+verb, &sentBody{*bytes.NewReader(body), &left})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	h.port.Contacts.addHeaders(hr.Header)
	hr.ContentLength = int64(len(body))
	hr.Header.Set(protocolHeader, ownProtocols().String())
	hr.GetBody = func() (io.ReadCloser, error) { return &sentBody{*bytes.NewReader(body), &left}, nil }
	if deadline, ok := ctx.Deadline(); ok {
		hr.Header.Set(timeoutHeader, strconv.FormatInt(budget(time.Until(deadline), h.port.opts.Distance.RoundTrip()).Milliseconds(), 10))
	}
	res, err := client.Do(hr)
	if err != nil {
		h.port.Contacts.noteFailure(id, err)
		err = h.port.Contacts.diagnose(id, err)
		if !left.Load() {
			err = fmt.Errorf("%w: %w", ErrNotSent, err)
		}
		return fmt.Errorf("%s of peer %s: %w", verb, id, err)
	}
	defer res.Body.Close()
	data, err := io.ReadAll(io.LimitReader(stall.Reader(ctx, res.Body), maxResponseBytes+1))
	if err == nil && len(data) > maxResponseBytes {
		err = fmt.Errorf("answer of more than %d bytes", maxResponseBytes)
	}
	if err != nil {
		return fmt.Errorf("%s of peer %s: %w", verb, id, err)
	}
	h.port.Contacts.noteAnswer(id, res.Header, strings.TrimSpace(string(data)))
	if res.StatusCode != http.StatusOK {
		err := h.port.Contacts.diagnoseRefusal(id, res.Header, errorOf(res.StatusCode, strings.TrimSpace(string(data))))
		return fmt.Errorf("%s of peer %s: %w", verb, id, err)
	}
	if err := proto.Unmarshal(data, resp); err != nil {
		return fmt.Errorf("%s of peer %s: decode the answer: %w", verb, id, err)
	}
	return nil
}

// sentBody records when the transport has read the last byte of a request.
type sentBody struct {
	bytes.Reader
	left *atomic.Bool
}

func (b *sentBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.Len() == 0 {
		b.left.Store(true)
	}
	return n, err
}

// WriteTo hides the method of the embedded Reader, which would bypass Read.
func (b *sentBody) WriteTo(w io.Writer) (int64, error) { return io.Copy(w, struct{ io.Reader }{b}) }

func (*sentBody) Close() error { return nil }

// budget returns how much of the caller's remaining time the peer may use. The rest is for the way back, so that the answer arrives before
// the deadline.
func budget(left, roundTrip time.Duration) time.Duration {
	return max(left-min(left/10, 100*time.Millisecond)-min(left/4, roundTrip), time.Millisecond)
}

// remoteError is an error of a peer, in the peer's words. The text of the outcome is not added: a peer that could not read a call has done
// nothing, like one without a quorum, but the fleet may well have a leader.
type remoteError struct {
	text    string
	outcome error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.outcome }

func errorOf(status int, text string) error {
	switch status {
	case http.StatusUpgradeRequired: // the peer did nothing
		return fmt.Errorf("%w: %s", ErrNotSent, text)
	case http.StatusServiceUnavailable:
		return &remoteError{text, fsm.ErrUnavailable}
	case http.StatusGatewayTimeout:
		return &remoteError{text, fsm.ErrUnknown}
	}
	return fmt.Errorf("%s: %s", http.StatusText(status), text)
}
