package wireguard

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// keepalive makes the kernel begin a handshake as soon as it has a peer, and not only with the first packet of a VM.
const keepalive = 25 * time.Second

// Peer is a node at the far end of links.
type Peer struct {
	Key      string         // public, in base64
	Endpoint netip.AddrPort // its address is the only one that the peer may have inside the encryption, too
	MTU      int            // of the packets inside the encryption
}

// SetPeers adds peers with their routes, and corrects those that differ. If only is true, it also removes all others. A key or an address
// must not occur twice.
func (d *Device) SetPeers(peers []Peer, only bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.setRoutes(peers, only); err != nil {
		return err
	}
	return control(func(c *wgctrl.Client, now *wgtypes.Device) (failed error) {
		var changes []wgtypes.PeerConfig
		wanted := map[wgtypes.Key]time.Time{}
		for _, p := range peers {
			key, err := wgtypes.ParseKey(p.Key)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("the key of %v: %w", p.Endpoint.Addr(), err))
				continue
			}
			wanted[key] = d.restarted[key]
			if !slices.ContainsFunc(now.Peers, func(has wgtypes.Peer) bool { return has.PublicKey == key && p.matches(&has) }) {
				wanted[key] = time.Now()
				changes = append(changes, peerConfig(key, net.UDPAddrFromAddrPort(p.Endpoint), []net.IPNet{*netOf(p.Endpoint.Addr())}))
			}
		}
		for _, has := range now.Peers {
			if _, stays := wanted[has.PublicKey]; only && !stays {
				changes = append(changes, wgtypes.PeerConfig{PublicKey: has.PublicKey, Remove: true})
			}
		}
		d.restarted = wanted
		if len(changes) == 0 {
			return failed
		}
		return errors.Join(failed, c.ConfigureDevice(now.Name, wgtypes.Config{Peers: changes}))
	})
}

func (p *Peer) matches(has *wgtypes.Peer) bool {
	own := netOf(p.Endpoint.Addr())
	if has.Endpoint == nil || !has.Endpoint.IP.Equal(own.IP) || has.Endpoint.Port != int(p.Endpoint.Port()) {
		return false
	}
	return len(has.AllowedIPs) == 1 && has.AllowedIPs[0].String() == own.String()
}

func peerConfig(key wgtypes.Key, endpoint *net.UDPAddr, allowed []net.IPNet) wgtypes.PeerConfig {
	return wgtypes.PeerConfig{
		PublicKey: key, Endpoint: endpoint, PersistentKeepaliveInterval: new(keepalive), ReplaceAllowedIPs: true, AllowedIPs: allowed,
	}
}

// Hurry begins the first handshake with a peer again if it has not succeeded within the given time. The kernel would wait 5 s, which is
// longer than a takeover may take. A first handshake is easily lost: both nodes begin theirs at once, and they cancel each other.
func (d *Device) Hurry(peer string, after time.Duration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	key, err := wgtypes.ParseKey(peer)
	if began, known := d.restarted[key]; err != nil || !known || time.Since(began) < after {
		return err
	}
	return control(func(c *wgctrl.Client, now *wgtypes.Device) error {
		i := slices.IndexFunc(now.Peers, func(p wgtypes.Peer) bool { return p.PublicKey == key })
		if i < 0 || !now.Peers[i].LastHandshakeTime.IsZero() {
			return nil
		}
		d.restarted[key] = time.Now()
		return c.ConfigureDevice(now.Name, wgtypes.Config{Peers: reset(&now.Peers[i])})
	})
}

// reset returns the changes that remove a peer and add it again. The kernel then forgets all about it, and begins a handshake.
func reset(p *wgtypes.Peer) []wgtypes.PeerConfig {
	return []wgtypes.PeerConfig{{PublicKey: p.PublicKey, Remove: true}, peerConfig(p.PublicKey, p.Endpoint, p.AllowedIPs)}
}

// Session reports whether the interface has a peer, and whether a handshake with it has succeeded.
func (d *Device) Session(peer string) (known, shaken bool, err error) {
	err = control(func(_ *wgctrl.Client, now *wgtypes.Device) error {
		i := slices.IndexFunc(now.Peers, func(p wgtypes.Peer) bool { return p.PublicKey.String() == peer })
		known, shaken = i >= 0, i >= 0 && !now.Peers[i].LastHandshakeTime.IsZero()
		return nil
	})
	return known, shaken, err
}
