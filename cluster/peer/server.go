package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/palisade/palisade/cluster/internal/hclogslog"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
)

// Limits of peer calls.
const (
	// MaxCommandBytes limits an encoded command, and with it an entry of the log.
	MaxCommandBytes  = 4 << 20
	maxRequestBytes  = MaxCommandBytes + 64<<10
	maxResponseBytes = 32 << 20
	maxCallTime      = 2 * time.Minute
	maxStreams       = 512 // calls at once on one connection
	// maxIntake limits the total size of the bodies that one peer may be sending to this node.
	maxIntake = 32 << 20
	// timeoutHeader has the time until the caller's deadline, in milliseconds. It is a duration because clocks differ.
	timeoutHeader = "Palisade-Timeout-Ms"
)

// Handler answers one kind of call. from is the caller's node id, as its certificate proves it.
type Handler func(ctx context.Context, from string, body []byte) (proto.Message, error)

// errBadBody is the error for a body that is not the expected message.
var errBadBody = errors.New("the body can't be read")

// Handle returns a Handler that calls a function with typed messages.
func Handle[Q, R proto.Message](serve func(context.Context, string, Q) (R, error)) Handler {
	return func(ctx context.Context, from string, body []byte) (proto.Message, error) {
		var none Q
		req := none.ProtoReflect().New().Interface().(Q) // this needs only the type of none, which is nil
		if err := proto.Unmarshal(body, req); err != nil {
			return nil, fmt.Errorf("%w: %w", errBadBody, err)
		}
		return serve(ctx, from, req)
	}
}

// newServer returns the HTTP server that answers calls.
func (p *Port) newServer() *http.Server {
	mux := http.NewServeMux()
	in := &bodies{of: map[string]int64{}}
	for verb, h := range p.opts.Handlers {
		mux.Handle("POST /v1/"+verb, p.answer(h, in, verb != string(Who)))
	}
	mux.HandleFunc("POST /v1/follow", p.serveFollow)
	protocols := &http.Protocols{}
	protocols.SetHTTP2(true)
	quiet := func(_ string, l slog.Level) slog.Level { return min(l, slog.LevelDebug) }
	return &http.Server{
		Handler:           p.membersOnly(understood(ownProtocols(), p.opts.Version, mux)),
		Protocols:         protocols,
		ReadHeaderTimeout: 5 * time.Second,
		MaxHeaderBytes:    16 << 10,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: 15 * time.Second, PingTimeout: 5 * time.Second},
		BaseContext:       func(net.Listener) context.Context { return p.base },
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			if c, ok := conn.(*tls.Conn); ok {
				return context.WithValue(ctx, connKey{}, c.NetConn())
			}
			return ctx
		},
		ErrorLog: hclogslog.NewStandard(p.opts.Logger, quiet),
	}
}

// membersOnly refuses calls from a node that was retired, or whose key was replaced, after it had opened its connection. Port.Tidy closes
// such connections, but only a moment after the list of members has changed.
func (p *Port) membersOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.opts.Members.MustCut(memberOf(r.TLS)) {
			http.Error(w, "the calling node has been retired, or its key has been replaced", http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// connKey is the context key of a call's *peerConn.
type connKey struct{}

// bodies limits the total size of the bodies that each peer may be sending. A body is read completely before it is decoded.
type bodies struct {
	mu sync.Mutex
	of map[string]int64 // bytes, by peer
}

// take reserves n bytes for a body. n is -1 if the length is not known. It returns false if the peer is sending too much.
func (i *bodies) take(peer string, n int64) (release func(), ok bool) {
	if n < 0 || n > maxRequestBytes {
		n = maxRequestBytes
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.of[peer]+n > maxIntake {
		return nil, false
	}
	i.of[peer] += n
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.of[peer] -= n; i.of[peer] == 0 {
			delete(i.of, peer)
		}
	}, true
}

// readBody reads a whole body, until ctx ends at the latest.
func readBody(ctx context.Context, w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if deadline, ok := ctx.Deadline(); ok {
		if err := http.NewResponseController(w).SetReadDeadline(deadline); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
}

// answer answers one kind of call. check reports whether the caller must be accepted first.
func (p *Port) answer(serve Handler, in *bodies, check bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := peerOf(r.TLS)
		limit := maxCallTime
		if v := r.Header.Get(timeoutHeader); v != "" {
			ms, err := strconv.ParseInt(v, 10, 64)
			if err != nil || ms <= 0 {
				http.Error(w, "bad "+timeoutHeader, http.StatusBadRequest)
				return
			}
			limit = min(limit, time.Duration(min(ms, maxCallTime.Milliseconds()))*time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(r.Context(), limit)
		defer cancel()
		p.Contacts.addHeaders(w.Header())
		if check {
			if err := p.Contacts.checkCaller(ctx, from, r.Header); err != nil {
				refuse(w, err)
				return
			}
		}
		p.opts.Heard(from)
		release, ok := in.take(from, r.ContentLength)
		if !ok {
			http.Error(w, "this node has too much of the caller's to read", http.StatusServiceUnavailable)
			return
		}
		defer release()
		body, err := readBody(ctx, w, r)
		if err != nil {
			http.Error(w, "read the call: "+err.Error(), statusOfBody(err))
			return
		}
		resp, err := serve(ctx, from, body)
		var out []byte
		if err == nil {
			out, err = proto.Marshal(resp)
		}
		if err != nil {
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		w.Header().Set("Content-Type", "application/x-protobuf")
		_, _ = w.Write(out) // the caller is gone if it fails
	})
}

// statusOfBody returns the HTTP status for a body that could not be read. Unless it is too large, the caller can try again, because nothing
// was done.
func statusOfBody(err error) int {
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return http.StatusRequestEntityTooLarge
	}
	return http.StatusServiceUnavailable
}

// statusOf maps an error to the HTTP status that is sent to the calling node. errorOf maps the status back to the error.
func statusOf(err error) int {
	switch {
	case errors.Is(err, errBadBody):
		return http.StatusBadRequest
	case errors.Is(err, fsm.ErrUnavailable):
		return http.StatusServiceUnavailable
	case errors.Is(err, fsm.ErrUnknown):
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}

// refuse answers a caller that this node does not accept.
func refuse(w http.ResponseWriter, err error) {
	status := http.StatusBadRequest
	if refused, ok := errors.AsType[*refusal](err); ok {
		w.Header().Set(refusalHeader, refused.word)
		status = http.StatusConflict
	}
	http.Error(w, err.Error(), status)
}

// peerOf returns the node id in the caller's certificate, "" if it has none. The common name is not enough: it is a shortened id, which may
// be that of another node.
func peerOf(cs *tls.ConnectionState) string { return memberOf(cs).Node }

// memberOf returns what the caller's certificate says about it, or the zero value if it has none.
func memberOf(cs *tls.ConnectionState) pki.Member {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return pki.Member{}
	}
	member, err := pki.ReadMember(cs.PeerCertificates[0])
	if err != nil {
		return pki.Member{}
	}
	return member
}
