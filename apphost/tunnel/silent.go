package tunnel

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
)

const (
	// pingSilence is how long a peer may send nothing before ResetSilent pings it. WireGuard answers each packet within 10 seconds.
	pingSilence = 15 * time.Second
	// MaxSilence is how long a peer may send nothing before ResetSilent resets it.
	MaxSilence = 30 * time.Second
)

// reception is what ResetSilent has noted about a peer.
type reception struct {
	bytes uint64    // the engine's count of received bytes
	at    time.Time // when that last changed
	// The engine's counters begin at zero after a reset. These are their sums until then.
	earlierSent, earlierReceived uint64
}

// ResetSilent removes the peers that were heard once, but not for MaxSilence, and adds them again with their endpoints and counters.
// WireGuard ignores a handshake whose time is not later than that of the peer's last one, so a machine whose clock was set back could not
// connect until the clock has caught up. Peers that are only idle are pinged in time, and keep their sessions. Call it every few seconds.
func (t *Tunnel) ResetSilent(ctx context.Context, now time.Time) error {
	idle, err := t.resetSilent(now)
	if err != nil || len(idle) == 0 {
		return err
	}
	_, err = t.Ping(ctx, idle, 0) // the next call finds the answers in the counters
	return err
}

// resetSilent returns the addresses that ResetSilent pings.
func (t *Tunnel) resetSilent(now time.Time) (idle []netip.Addr, err error) {
	t.lock.Lock()
	defer t.lock.Unlock()
	states, err := t.engine.peers()
	if err != nil {
		return nil, fmt.Errorf("read the peers: %w", err)
	}
	if t.heard == nil {
		t.heard = map[hostapi.Key]reception{}
	}
	for key, p := range t.peers {
		s, r := states[key], t.heard[key]
		switch silence := now.Sub(r.at); {
		case s.Received == 0: // there is nothing to forget
		case s.Received != r.bytes:
			r.bytes, r.at = s.Received, now
		case silence >= MaxSilence:
			p.Endpoint = s.Endpoint
			if err := t.engine.change([]change{{Peer: Peer{Key: key}, remove: true}, {Peer: p}}); err != nil {
				delete(t.peers, key) // it may be gone: the next SetPeers sets it
				return nil, fmt.Errorf("reset a peer: %w", err)
			}
			r = reception{earlierSent: r.earlierSent + s.Sent, earlierReceived: r.earlierReceived + s.Received}
		case silence >= pingSilence:
			idle = append(idle, ipv4Hosts(p.Allowed)...)
		}
		t.heard[key] = r
	}
	return idle, nil
}

func ipv4Hosts(prefixes []netip.Prefix) (hosts []netip.Addr) {
	for _, p := range prefixes {
		if p.Addr().Is4() && p.IsSingleIP() {
			hosts = append(hosts, p.Addr())
		}
	}
	return hosts
}
