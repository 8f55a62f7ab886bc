// Package wireguard configures the kernel's WireGuard interface that encrypts a node's links. The interface needs no running agent.
package wireguard

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/util/files"
)

// ErrUnsupported means that the kernel can't make a WireGuard interface.
var ErrUnsupported = errors.New("its kernel has no module wireguard")

// The interface listens on the first free port of this range, which is above the ephemeral ports and the usual ones of WireGuard. No other
// node sends to that port: see linkrules.SharePort.
const firstPort, lastPort = 64789, 64888

// Device is the interface. It is safe for concurrent use, and works in the network namespace of the calling thread.
type Device struct {
	KeyFile string // has the private key; it is made if it is missing or damaged

	mu        sync.Mutex
	key       wgtypes.Key // zero until it has been read
	routes    map[netip.Addr]int
	restarted map[wgtypes.Key]time.Time // when the present handshake with a peer began
	heard     map[wgtypes.Key]reception // see ResetSilent
}

// Prepare makes the interface if it is missing, and returns the node's public key. A new interface is down, and so has no socket.
func (d *Device) Prepare() (public string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, err := d.prepare(); err != nil {
		return "", err
	}
	return d.key.PublicKey().String(), nil
}

func (d *Device) prepare() (netlink.Link, error) {
	link, err := find()
	if err == nil && link == nil {
		link, err = create()
	}
	if err == nil && d.key == (wgtypes.Key{}) {
		d.key, err = loadKey(d.KeyFile)
	}
	return link, err
}

// find returns the interface, nil if there is none.
func find() (netlink.Link, error) {
	link, err := netlink.LinkByName(state.WireGuardName)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", state.WireGuardName, err)
	}
	if link.Type() != "wireguard" || link.Attrs().Index != state.WireGuardIndex {
		return nil, fmt.Errorf("interface %s exists and is not Palisade's", state.WireGuardName)
	}
	return link, nil
}

// Try makes the interface and leaves it without a key. Call it in a temporary network namespace.
func Try() error {
	_, err := create()
	return err
}

func create() (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.Index = state.WireGuardName, state.WireGuardIndex
	link := &netlink.Wireguard{LinkAttrs: attrs}
	err := netlink.LinkAdd(link) // the kernel loads the module by itself
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil, ErrUnsupported
	}
	if err == nil {
		err = netlink.LinkSetAlias(link, feature.WireGuardAlias)
	}
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", state.WireGuardName, err)
	}
	return link, nil
}

func loadKey(path string) (wgtypes.Key, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return wgtypes.Key{}, fmt.Errorf("read the key of tunnels: %w", err)
	}
	if key, err := wgtypes.ParseKey(strings.TrimSpace(string(text))); err == nil && key != (wgtypes.Key{}) {
		return key, nil
	}
	key, err := wgtypes.GeneratePrivateKey()
	if err == nil {
		err = files.ReplaceBytes(path, []byte(key.String()+"\n"))
	}
	if err != nil {
		return wgtypes.Key{}, fmt.Errorf("make the key of tunnels: %w", err)
	}
	return key, nil
}

// Listen brings the interface up with the node's key, and returns its UDP port.
func (d *Device) Listen() (port uint16, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	link, err := d.prepare()
	if err != nil {
		return 0, err
	}
	if err := acceptNodeAddresses(link); err != nil {
		return 0, fmt.Errorf("%s: reverse path filter: %w", state.WireGuardName, err)
	}
	err = control(func(c *wgctrl.Client, now *wgtypes.Device) error {
		if now.PrivateKey.PublicKey() != d.key.PublicKey() {
			if err := c.ConfigureDevice(now.Name, wgtypes.Config{PrivateKey: &d.key}); err != nil {
				return err
			}
		}
		if link.Attrs().Flags&net.FlagUp != 0 && now.ListenPort >= firstPort {
			port = uint16(now.ListenPort)
			return nil
		}
		for port = firstPort; ; port++ { // the kernel binds the port at the later one of these two steps
			err := c.ConfigureDevice(now.Name, wgtypes.Config{ListenPort: new(int(port))})
			if err == nil {
				err = netlink.LinkSetUp(link)
			}
			if !errors.Is(err, unix.EADDRINUSE) || port == lastPort {
				return err
			}
		}
	})
	return port, err
}

// Stop removes the peers and routes of the interface, and closes its socket.
func (d *Device) Stop() error {
	link, err := find()
	if err != nil || link == nil {
		return err
	}
	if err := d.SetPeers(nil, true); err != nil {
		return err
	}
	return netlink.LinkSetDown(link)
}

// control calls f with the present settings of the interface.
func control(f func(c *wgctrl.Client, now *wgtypes.Device) error) error {
	c, err := wgctrl.New()
	if err != nil {
		return fmt.Errorf("configure %s: %w", state.WireGuardName, err)
	}
	defer func() { _ = c.Close() }()
	now, err := c.Device(state.WireGuardName)
	if err == nil {
		err = f(c, now)
	}
	if err != nil {
		return fmt.Errorf("configure %s: %w", state.WireGuardName, err)
	}
	return nil
}

// acceptNodeAddresses lets decrypted packets pass the kernel's reverse path filter. They have the address of the other node, whose route
// leads through the uplink. The loose mode of an interface overrides a strict one of the node, but only if the interface has an address.
// A loopback address is never used for other packets.
func acceptNodeAddresses(link netlink.Link) error {
	const rpFilter, loose = 8, 2 // IPV4_DEVCONF_RP_FILTER
	mode, _ := os.ReadFile("/proc/sys/net/ipv4/conf/" + state.WireGuardName + "/rp_filter")
	if strings.TrimSpace(string(mode)) != "2" { // udev sets it again for each new interface
		req := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
		msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
		msg.Index = state.WireGuardIndex
		spec := nl.NewRtAttr(unix.IFLA_AF_SPEC, nil)
		spec.AddRtAttr(unix.AF_INET, nil).AddRtAttr(unix.IFLA_INET_CONF, nil).AddRtAttr(rpFilter, nl.Uint32Attr(loose))
		req.AddData(msg)
		req.AddData(spec)
		if _, err := req.Execute(unix.NETLINK_ROUTE, 0); err != nil {
			return err
		}
	}
	address := &netlink.Addr{IPNet: netOf(netip.AddrFrom4([4]byte{127, 47, 89, 1})), Scope: unix.RT_SCOPE_HOST}
	if err := netlink.AddrAdd(link, address); !errors.Is(err, unix.EEXIST) {
		return err
	}
	return nil
}

func netOf(a netip.Addr) *net.IPNet {
	return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}
}
