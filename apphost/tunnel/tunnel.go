// Package tunnel connects containers and fronts through WireGuard: the kernel's, or wireguard-go in this process where the kernel has none.
// The network device of a tunnel can be in another network namespace than its UDP socket. For a container, this device is the only link. So
// the container needs no bridge, no published port and no firewall rule, and can't reach the network that its host is in.
package tunnel

import (
	"crypto/ecdh"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
)

// MTU of every tunnel, at both ends. With a larger one, downloads hang on lines whose packets are a little smaller than 1500 bytes: a back
// can't find out the MTU of its line.
const MTU = 1280

// keepalive is how often a back sends something, which keeps the mapping of its router open.
const keepalive = 25 * time.Second

// Options of a tunnel.
type Options struct {
	Name string // of the network device
	// Namespace is the file of the network namespace that gets the device, such as /proc/PID/ns/net. "" is the caller's own.
	Namespace string
	Key       *ecdh.PrivateKey
	Port      uint16 // UDP, outside the namespace; 0 for any
	Addresses []netip.Prefix
	// Gateway: packets to all other addresses go into the tunnel as well.
	Gateway bool
	Log     *slog.Logger

	inProcess bool // use wireguard-go even if the kernel has WireGuard; for tests
}

// Peer is the other end of a tunnel.
type Peer struct {
	Key      hostapi.Key
	Endpoint netip.AddrPort // the zero value: the peer calls us
	// Allowed are the addresses that are reached through this peer, and that it may send from.
	Allowed []netip.Prefix
}

// PeerState is what the tunnel knows about a peer.
type PeerState struct {
	Endpoint       netip.AddrPort // where it was last heard from
	Handshake      time.Time      // the last one; zero if there was none
	Sent, Received uint64         // bytes since the peer was set
}

// engine encrypts what goes through the device of a tunnel.
type engine interface {
	// change sets or removes some peers, and leaves the others alone.
	change(peers []change) error
	peers() (map[hostapi.Key]PeerState, error)
	// close removes the device.
	close() error
}

// change is the new state of a peer. Without an Endpoint it keeps the one that it has.
type change struct {
	Peer

	remove bool
}

// Tunnel is a WireGuard device. It is safe for concurrent use.
type Tunnel struct {
	name   string
	engine engine
	// namespace stays open, and so outlives the app: the kernel then still refuses connections to the app at once, while silence would cost
	// the front a time-out.
	namespace *os.File
	close     func()

	lock  sync.Mutex
	peers map[hostapi.Key]Peer
	last  map[hostapi.Key]PeerState // what Peers has last returned
	heard map[hostapi.Key]reception // see ResetSilent
}

// Open creates the device, with its addresses and routes. The tunnel works until Close. If this process crashes, a device in the namespace
// of a container ends with that namespace, and RemoveLeft removes others.
func Open(o Options) (*Tunnel, error) {
	path := o.Namespace
	if path == "" {
		path = "/proc/thread-self/ns/net"
	}
	namespace, err := os.OpenFile(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open the network namespace: %w", err)
	}
	t := &Tunnel{name: o.Name, namespace: namespace, peers: map[hostapi.Key]Peer{}}
	if t.engine, err = openEngine(namespace, o); err != nil {
		return nil, errors.Join(fmt.Errorf("tunnel %s: %w", o.Name, err), namespace.Close())
	}
	t.close = sync.OnceFunc(func() {
		if err := t.engine.close(); err != nil {
			o.Log.Warn("remove a tunnel", "device", o.Name, "err", err)
		}
		_ = t.namespace.Close()
	})
	if err := configure(namespace, o); err != nil {
		t.Close()
		return nil, fmt.Errorf("tunnel %s: %w", o.Name, err)
	}
	return t, nil
}

var withoutKernel sync.Once //nolint:gochecknoglobals // the whole process logs it once

func openEngine(namespace *os.File, o Options) (engine, error) {
	if !o.inProcess {
		k, err := openKernel(namespace, o)
		if err == nil {
			return k, nil
		}
		withoutKernel.Do(func() {
			o.Log.Info("tunnels run in this process, which takes more processor time than the kernel's WireGuard", "reason", err)
		})
	}
	return openProgram(namespace, o)
}

// Close removes the device.
func (t *Tunnel) Close() { t.close() }

// Peers returns the state of each peer. A front saves the endpoints of its backs: after a restart it has no other way to call those behind
// a router.
func (t *Tunnel) Peers() map[hostapi.Key]PeerState {
	t.lock.Lock() // while SetPeers runs, the kernel's list could lack peers
	defer t.lock.Unlock()
	if all, err := t.engine.peers(); err == nil {
		for key, s := range all {
			s.Sent, s.Received = s.Sent+t.heard[key].earlierSent, s.Received+t.heard[key].earlierReceived
			all[key] = s
		}
		t.last = all
	}
	return t.last // also after an error: if totals fell to 0 and came back, they would be billed twice
}

// SetPeers replaces the peers. Peers that stay the same keep their sessions.
func (t *Tunnel) SetPeers(peers []Peer) error {
	t.lock.Lock()
	defer t.lock.Unlock()
	wanted := map[hostapi.Key]Peer{}
	for _, p := range peers {
		wanted[p.Key] = p
	}
	var changes []change
	for key := range t.peers {
		if _, ok := wanted[key]; !ok {
			changes = append(changes, change{Peer: Peer{Key: key}, remove: true})
			delete(t.heard, key)
		}
	}
	for _, p := range peers {
		old, known := t.peers[p.Key]
		if known && old.Endpoint == p.Endpoint && slices.Equal(old.Allowed, p.Allowed) {
			continue
		}
		if old.Endpoint == p.Endpoint {
			p.Endpoint = netip.AddrPort{} // keep the endpoint that it has: the peer may have moved since
		}
		changes = append(changes, change{Peer: p})
	}
	if len(changes) == 0 {
		return nil
	}
	if err := t.engine.change(changes); err != nil {
		t.peers = map[hostapi.Key]Peer{} // a part may be done: the next call sets everything
		return fmt.Errorf("set the peers: %w", err)
	}
	t.peers = wanted
	return nil
}
