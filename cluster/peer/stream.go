package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/peerpb"
)

const (
	// maxFrame limits a message to a non-voter: one entry of any size, or a batch of small ones.
	maxFrame = MaxCommandBytes + 64<<10
	// maxUpFrame limits a message of a non-voter.
	maxUpFrame = 4 << 10
	// takeTime is how long a non-voter may take to read pieceBytes of a message before its connection is closed.
	takeTime   = 10 * time.Second
	pieceBytes = 32 << 10
)

// Upstream is the non-voter's end of a stream. Send and Receive may be called concurrently with each other. Receive blocks. Close ends both
// and does not wait.
type Upstream interface {
	Send(m *peerpb.FollowUp) error
	Receive() (*peerpb.FollowDown, error)
	Close()
}

// Downstream is the end of a stream at the node that sends the log. Send blocks while the non-voter reads nothing, for ten seconds at most.
type Downstream interface {
	Send(m *peerpb.FollowDown) error
	Receive() (*peerpb.FollowUp, error)
}

// WriteMessage writes a message with its length in front.
func WriteMessage(w io.Writer, m proto.Message) error {
	buf, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, 4, 4+proto.Size(m)), m)
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
	_, err = w.Write(buf)
	return err
}

// ReadMessage reads one message, as written by WriteMessage, and decodes it into m. It refuses a message of more than limit bytes.
func ReadMessage(r io.Reader, limit uint32, m proto.Message) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > limit {
		return fmt.Errorf("a message of %d bytes, at most %d are taken", n, limit)
	}
	buf := make([]byte, n)
	if _, err := io.ReadFull(r, buf); err != nil {
		return err
	}
	return proto.Unmarshal(buf, m)
}

// httpUpstreamConn is one HTTP/2 call. The body of the request has the messages of the non-voter, and the body of the answer those of the
// other node.
type httpUpstreamConn struct {
	cancel context.CancelFunc
	body   io.ReadCloser

	partial atomic.Int64 // bytes that have arrived of the next message

	mu  sync.Mutex
	out *io.PipeWriter
}

// Follow opens a stream from a peer. The stream lives until Close is called or ctx ends.
func (h *httpPeers) Follow(ctx context.Context, id string, first *peerpb.FollowUp) (Upstream, error) {
	client := h.client(id)
	if client == nil {
		return nil, fmt.Errorf("%w: no peer %q", ErrNotSent, id)
	}
	ctx, cancel := context.WithCancel(ctx)
	in, out := io.Pipe()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://peer/v1/follow", in)
	if err != nil {
		cancel()
		return nil, err
	}
	h.port.Contacts.addHeaders(req.Header)
	req.Header.Set(protocolHeader, ownProtocols().String())
	u := &httpUpstreamConn{cancel: cancel, out: out}
	go func() { _ = u.Send(first) }() // ends when the transport has read the message, or has closed the body
	res, err := client.Do(req)
	if err != nil {
		h.port.Contacts.noteFailure(id, err)
		cancel()
		return nil, fmt.Errorf("follow peer %s: %w", id, err)
	}
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
		text := strings.TrimSpace(string(body))
		_ = res.Body.Close()
		cancel()
		h.port.Contacts.noteAnswer(id, res.Header, text)
		return nil, fmt.Errorf("follow peer %s: %s: %s", id, res.Status, text)
	}
	h.port.Contacts.noteAnswer(id, res.Header, "")
	u.body = res.Body
	return u, nil
}

func (u *httpUpstreamConn) Send(m *peerpb.FollowUp) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return WriteMessage(u.out, m)
}

func (u *httpUpstreamConn) Receive() (*peerpb.FollowDown, error) {
	m := &peerpb.FollowDown{}
	defer u.partial.Store(0)
	return m, ReadMessage(u, maxFrame, m)
}

func (u *httpUpstreamConn) Read(p []byte) (int, error) {
	n, err := u.body.Read(p)
	u.partial.Add(int64(n))
	return n, err
}

// Partial returns how many bytes have arrived of the message that Receive waits for.
func (u *httpUpstreamConn) Partial() int64 { return u.partial.Load() }

func (u *httpUpstreamConn) Close() {
	u.cancel()
	_ = u.out.CloseWithError(context.Canceled)
	_ = u.body.Close()
}

// httpDownstreamConn is the same call at the node that sends the log.
type httpDownstreamConn struct {
	r  *http.Request
	w  http.ResponseWriter
	rc *http.ResponseController
}

// Write gives each piece its own deadline, so that a large message gets through a slow link.
func (d *httpDownstreamConn) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, pieceBytes) {
		if err := d.rc.SetWriteDeadline(time.Now().Add(takeTime)); err != nil {
			return written, err
		}
		n, err := d.w.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (d *httpDownstreamConn) Send(m *peerpb.FollowDown) error {
	if err := WriteMessage(d, m); err != nil {
		return err
	}
	return d.rc.Flush()
}

func (d *httpDownstreamConn) Receive() (*peerpb.FollowUp, error) {
	m := &peerpb.FollowUp{}
	return m, ReadMessage(d.r.Body, maxUpFrame, m)
}

// serveFollow answers a non-voter that asks for the log.
func (p *Port) serveFollow(w http.ResponseWriter, r *http.Request) {
	peer := peerOf(r.TLS)
	p.Contacts.addHeaders(w.Header())
	ctx, cancel := context.WithTimeout(r.Context(), takeTime)
	err := p.Contacts.checkCaller(ctx, peer, r.Header)
	cancel()
	if err != nil {
		refuse(w, err)
		return
	}
	p.opts.Heard(peer)
	d := &httpDownstreamConn{r: r, w: w, rc: http.NewResponseController(w)}
	_ = d.rc.SetReadDeadline(time.Now().Add(takeTime)) // HTTP/2 supports this
	first, err := d.Receive()
	_ = d.rc.SetReadDeadline(time.Time{})
	switch {
	case err != nil:
		http.Error(w, "first message: "+err.Error(), http.StatusBadRequest)
		return
	case first.GetNode() != peer:
		http.Error(w, "the first message is not of the node that called", http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_ = p.opts.Follow(r.Context(), first, d) // the non-voter sees the end of the stream, and looks for another upstream
}
