package notify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/outbound"
)

const (
	heartbeatEvery   = time.Minute
	heartbeatTimeout = 20 * time.Second
)

// heartbeat calls a watchdog outside of the fleet every minute, as long as this node hears a leader, has caught up with it and has the same
// state. Without a leader, the fleet can't send messages. The calls stop then, so that the watchdog tells people.
type heartbeat struct {
	file  string        // has the URL
	doubt func() string // see whySilent
	log   *slog.Logger
	why   atomic.Pointer[string] // why the last call failed, nil if it did not

	tunnel func() (*url.URL, error) // see outbound.Network
	nodes  func() []netip.Addr      // see outbound.Network
}

var errClearHeartbeat = errors.New("its URL is a secret, which plain http would expose outside your private networks: use https")

func (h *heartbeat) round(ctx context.Context) (time.Duration, error) {
	if h.file == "" {
		return reconcile.Idle, nil
	}
	err := h.beat(ctx)
	if err == nil {
		h.why.Store(nil)
	} else if ctx.Err() == nil {
		h.why.Store(new(err.Error()))
	}
	return heartbeatEvery, err
}

// whySilent returns why the fleet may be unable to send notifications, "" if there is no such reason.
func whySilent(n *feature.Node) string {
	if n.View().WaitsBelowFloor() {
		return "nodes run a release before " + fsm.FloorRelease
	}
	return n.Doubt()
}

// watchdogNetwork lets the URL name any address, because whoever writes the file may do anything on this node.
func watchdogNetwork() *outbound.Network {
	return &outbound.Network{Local: true, Proxy: http.ProxyFromEnvironment, Advice: "use it as the host in the URL"}
}

// watchdogServer returns the rules for the connection of a request.
func watchdogServer(ctx context.Context, network *outbound.Network, r *http.Request) (outbound.Server, error) {
	s := outbound.Server{Host: r.URL.Hostname(), Inner: true, Plain: r.URL.Scheme == "http"}
	// The dialer sees only the proxy's address. Fail closed: a name that this node can't resolve may be public.
	if s.Plain && network.Proxied(r) {
		if inner, _ := network.Inner(ctx, s.Host); !inner {
			return s, errClearHeartbeat
		}
	}
	return s, nil
}

// beat calls the watchdog, unless the fleet may be unable to send notifications. Its errors do not have the URL, because that is a secret.
func (h *heartbeat) beat(ctx context.Context) error {
	if why := h.doubt(); why != "" {
		h.log.Warn("the watchdog outside of the fleet is not called", "why", why)
		return nil
	}
	text, err := files.ReadSecret(h.file)
	if err != nil {
		return err
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return fmt.Errorf("%s has no URL that begins with https:// or http://", h.file)
	}
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), http.NoBody)
	if err != nil {
		return errors.New("the URL can't be called")
	}
	network := watchdogNetwork()
	network.Nodes = h.nodes
	if u.Scheme == "https" && h.tunnel != nil {
		network.Proxy, network.Tunnel = nil, h.tunnel
	}
	server, err := watchdogServer(ctx, network, r)
	if err != nil {
		return err
	}
	answer, err := network.Client(server, 0).Do(r)
	if errors.Is(err, outbound.ErrPlainToPublic) {
		return errClearHeartbeat
	}
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", u.Hostname(), channel.WithoutURL(err))
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.CopyN(io.Discard, answer.Body, 1<<10)
	if answer.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s answers %s", u.Hostname(), answer.Status)
	}
	return nil
}

func (h *heartbeat) problem(time.Time) string {
	if why := h.why.Load(); why != nil {
		return "the watchdog outside of the fleet can't be called: " + *why
	}
	return ""
}
