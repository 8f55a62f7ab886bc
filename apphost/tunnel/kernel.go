package tunnel

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/linux/netdump"
)

// kernel is a device of the kernel's WireGuard.
type kernel struct {
	name      string
	namespace *os.File
	control   *wgctrl.Client // its socket is in the namespace
	// self is the address of the tunnel's own UDP socket. It is set as the endpoint of peers that have not called yet: the kernel drops
	// packets to a peer without an endpoint, so a visitor would wait a second for the next attempt. With an endpoint that does not answer, the
	// kernel keeps the packets until the peer calls, as wireguard-go does.
	self netip.AddrPort
}

// openKernel creates the device directly in its namespace, so that its name only has to be unique there. The device's UDP socket will be in
// the namespace of the calling thread. The kernel loads the module wireguard by itself.
func openKernel(namespace *os.File, o Options) (engine, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.Namespace = o.Name, MTU, netlink.NsFd(namespace.Fd())
	if err := netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: attrs}); errors.Is(err, unix.EOPNOTSUPP) {
		return nil, errors.New("the kernel has no module wireguard")
	} else if err != nil {
		return nil, fmt.Errorf("create a device: %w", err)
	}
	k := &kernel{name: o.Name, namespace: namespace, self: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), o.Port)}
	err := within(namespace, func() (err error) {
		k.control, err = wgctrl.New()
		return err
	})
	if err == nil {
		key, port := wgtypes.Key(o.Key.Bytes()), int(o.Port)
		err = k.control.ConfigureDevice(o.Name, wgtypes.Config{PrivateKey: &key, ListenPort: &port})
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("configure a device: %w", err), k.close())
	}
	return k, nil
}

func (k *kernel) close() error {
	var err error
	if k.control != nil {
		err = k.control.Close()
	}
	h, e := netlink.NewHandleAt(netns.NsHandle(k.namespace.Fd()), unix.NETLINK_ROUTE)
	if e != nil {
		return errors.Join(err, e)
	}
	defer h.Close()
	link, e := h.LinkByName(k.name)
	if e == nil {
		e = h.LinkDel(link)
	}
	return errors.Join(err, e)
}

func (k *kernel) change(peers []change) error {
	known, err := k.peers()
	if err != nil {
		return err
	}
	var c wgtypes.Config
	for _, p := range peers {
		to := wgtypes.PeerConfig{PublicKey: wgtypes.Key(p.Key), Remove: p.remove, ReplaceAllowedIPs: !p.remove}
		if p.Endpoint.IsValid() {
			every := keepalive
			to.Endpoint, to.PersistentKeepaliveInterval = net.UDPAddrFromAddrPort(p.Endpoint), &every
		} else if _, ok := known[p.Key]; !ok && !p.remove {
			to.Endpoint = net.UDPAddrFromAddrPort(k.self)
		}
		for _, a := range p.Allowed {
			to.AllowedIPs = append(to.AllowedIPs, *ipNet(a))
		}
		c.Peers = append(c.Peers, to)
	}
	return k.control.ConfigureDevice(k.name, c)
}

func (k *kernel) peers() (map[hostapi.Key]PeerState, error) {
	d, err := k.control.Device(k.name)
	if err != nil {
		return nil, err
	}
	all := map[hostapi.Key]PeerState{}
	for _, p := range d.Peers {
		s := PeerState{Handshake: p.LastHandshakeTime}
		s.Sent, s.Received = uint64(p.TransmitBytes), uint64(p.ReceiveBytes)
		if p.Endpoint != nil && p.Endpoint.AddrPort() != k.self {
			s.Endpoint = p.Endpoint.AddrPort()
		}
		all[hostapi.Key(p.PublicKey)] = s
	}
	return all, nil
}

// RemoveLeft removes the devices in this network namespace whose names begin with prefix. Devices of the kernel's WireGuard stay when their
// process crashes. No other process may have devices with such names here.
func RemoveLeft(prefix string) error {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("look for tunnels that a crash has left: %w", err)
	}
	for _, l := range links {
		if name := l.Attrs().Name; strings.HasPrefix(name, prefix) {
			if e := netlink.LinkDel(l); e != nil {
				err = errors.Join(err, fmt.Errorf("remove the tunnel %s, which a crash has left: %w", name, e))
			}
		}
	}
	return err
}
