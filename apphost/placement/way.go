package placement

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	pingEvery = time.Second
	pingWait  = 700 * time.Millisecond
	maxMissed = 5                // pings in a row; a line with 1 % loss misses two several times an hour
	setupTime = 10 * time.Second // until the first handshake with a front
	// maxHandshakeAge is how old the last handshake can be in a tunnel that works: handshakes are 2 minutes apart.
	maxHandshakeAge = 200 * time.Second
	explainEvery    = 30 * time.Second
	// pingSingleEvery is how often a container pings its only front. If that front has lost the session, WireGuard begins a new handshake 15
	// seconds after an unanswered ping. Keepalives need no answer, so with them alone it would wait for two minutes.
	pingSingleEvery = 10 * time.Second
)

// ways connects a container with its fronts. The container reaches the internet through one of them. When that front goes silent, another
// one is used, and stays in use when the first is back: each change breaks the app's connections.
type ways struct {
	link *tunnel.Tunnel
	log  *slog.Logger

	lock   sync.Mutex
	fronts []hostapi.FrontPeer
	way    string // id of the front that leads to the internet
	missed map[string]int
	since  time.Time // when the fronts were last set
	asked  time.Time // when explain was last started
	why    string
}

func (w *ways) set(fronts []hostapi.FrontPeer) error {
	w.lock.Lock()
	defer w.lock.Unlock()
	if !slices.ContainsFunc(fronts, func(f hostapi.FrontPeer) bool { return f.ID == w.way }) {
		w.way = ""
		if len(fronts) > 0 {
			w.way = fronts[0].ID
		}
	}
	w.fronts, w.missed, w.since = fronts, map[string]int{}, time.Now()
	return w.link.SetPeers(peersOf(fronts, w.way))
}

func peersOf(fronts []hostapi.FrontPeer, way string) []tunnel.Peer {
	peers := make([]tunnel.Peer, 0, len(fronts))
	for _, f := range fronts {
		p := tunnel.Peer{Key: f.Key, Endpoint: f.Endpoint, Allowed: hosts(f.Addresses)}
		if f.ID == way {
			p.Allowed = append(p.Allowed, netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0))
		}
		peers = append(peers, p)
	}
	return peers
}

func hosts(addresses []netip.Addr) []netip.Prefix {
	all := make([]netip.Prefix, 0, len(addresses)+2)
	for _, a := range addresses {
		all = append(all, netip.PrefixFrom(a, a.BitLen()))
	}
	return all
}

// watch pings the fronts until ctx ends, and changes the way to the internet if need be.
func (w *ways) watch(ctx context.Context) {
	for pinged := (time.Time{}); loop.Sleep(ctx, pingEvery-pingWait); {
		w.lock.Lock()
		fronts := w.fronts
		w.lock.Unlock()
		if len(fronts) < 2 && time.Since(pinged) < pingSingleEvery { // there is no other way
			loop.Sleep(ctx, pingWait)
			continue
		}
		pinged = time.Now()
		addresses := make([]netip.Addr, len(fronts))
		for i, f := range fronts {
			addresses[i] = f.Addresses[0]
		}
		answered, err := w.link.Ping(ctx, addresses, pingWait)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = w.heard(answered)
		}
		if err != nil {
			w.log.Warn("look for a way to the internet", "err", err)
		}
	}
}

// heard makes another front the way to the internet if the present one has missed too many pings and the other one has answered.
func (w *ways) heard(answered []netip.Addr) error {
	w.lock.Lock()
	defer w.lock.Unlock()
	for _, f := range w.fronts {
		if w.missed[f.ID]++; slices.Contains(answered, f.Addresses[0]) {
			w.missed[f.ID] = 0
		}
	}
	if w.missed[w.way] < maxMissed {
		return nil
	}
	i := slices.IndexFunc(w.fronts, func(f hostapi.FrontPeer) bool { return w.missed[f.ID] == 0 })
	if i < 0 {
		return nil
	}
	w.way = w.fronts[i].ID
	if err := w.link.SetPeers(peersOf(w.fronts, w.way)); err != nil {
		return err
	}
	return w.link.Abort(func(remote netip.Addr) bool {
		return slices.ContainsFunc(w.fronts, func(f hostapi.FrontPeer) bool { return slices.Contains(f.Addresses, remote) })
	})
}

// problem says why there is no tunnel to one of the fronts, so that its visitors can't reach the app. It returns "" if all
// tunnels work, and while new ones are being set up.
func (w *ways) problem() string {
	w.lock.Lock()
	defer w.lock.Unlock()
	if time.Since(w.since) < setupTime {
		return ""
	}
	state := w.link.Peers()
	for _, f := range w.fronts {
		if time.Since(state[f.Key].Handshake) < maxHandshakeAge {
			continue
		}
		if time.Since(w.asked) > explainEvery {
			w.asked = time.Now()
			go w.explain(f.Endpoint)
		}
		return cmp.Or(w.why, fmt.Sprintf("the entry host at %s does not answer", f.Endpoint))
	}
	w.why = ""
	return ""
}

// explain finds out why there is no tunnel to a front. It takes some seconds.
func (w *ways) explain(front netip.AddrPort) {
	ctx, cancel := context.WithTimeout(context.Background(), explainEvery)
	defer cancel()
	why := tunnel.Explain(ctx, front)
	w.lock.Lock()
	defer w.lock.Unlock()
	w.why = why
}
