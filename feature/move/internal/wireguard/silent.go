package wireguard

import (
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// MaxSilence is how long a peer may send nothing before ResetSilent resets it. It is longer than the interval of keepalives.
const MaxSilence = 30 * time.Second

// reception is a peer's count of received bytes, and when it last changed.
type reception struct {
	bytes int64
	at    time.Duration
}

// ResetSilent resets the peers that were heard once, but not for MaxSilence. WireGuard ignores a handshake whose time is not later than
// that of the peer's last one, so a node whose clock was set back could not connect until the clock has caught up. uptime is the reading
// of a monotonic clock.
func (d *Device) ResetSilent(uptime time.Duration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return control(func(c *wgctrl.Client, now *wgtypes.Device) error {
		var changes []wgtypes.PeerConfig
		heard := map[wgtypes.Key]reception{}
		for i := range now.Peers {
			p := &now.Peers[i]
			switch last := d.heard[p.PublicKey]; {
			case p.ReceiveBytes == 0: // there is nothing to forget
			case p.ReceiveBytes != last.bytes:
				heard[p.PublicKey] = reception{bytes: p.ReceiveBytes, at: uptime}
			case uptime-last.at < MaxSilence:
				heard[p.PublicKey] = last
			default:
				changes = append(changes, reset(p)...)
			}
		}
		d.heard = heard
		if len(changes) == 0 {
			return nil
		}
		return c.ConfigureDevice(now.Name, wgtypes.Config{Peers: changes})
	})
}
