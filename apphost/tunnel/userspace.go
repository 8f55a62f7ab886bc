package tunnel

import (
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"

	"github.com/palisade/palisade/apphost/hostapi"
)

// userspaceEngine is wireguard-go in this process, with a TUN device.
type userspaceEngine struct{ dev *device.Device }

func openProgram(namespace *os.File, o Options) (engine, error) {
	link, err := createIn(namespace, o.Name)
	if err != nil {
		return nil, err
	}
	return runProgram(link, o)
}

func runProgram(link tun.Device, o Options) (engine, error) {
	p := userspaceEngine{device.NewDevice(steady(yieldingDevice{link}), yieldingBind{conn.NewDefaultBind(), o.Port == 0},
		logger(o.Log, o.Name))}
	allow(deviceHeap)
	err := p.dev.IpcSet(fmt.Sprintf("private_key=%s\nlisten_port=%d\n", hex.EncodeToString(o.Key.Bytes()), o.Port))
	if err == nil {
		err = p.dev.Up() // opens the UDP socket in the namespace of the calling thread
	}
	if err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

// createIn creates a TUN device in a network namespace.
func createIn(namespace *os.File, name string) (dev tun.Device, err error) {
	err = within(namespace, func() (err error) {
		dev, err = tun.CreateTUN(name, MTU)
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		err = errors.New("this machine has no /dev/net/tun: load the kernel module tun " +
			"(in an LXC or OpenVZ container, its host must allow it)")
	}
	return dev, err
}

// steadyDevice is a TUN device that reports no events, and always has the MTU of all tunnels. If wireguard-go heard that the device is up,
// it would open the UDP socket itself, in the namespace of whichever thread runs, and ask for the MTU there.
type steadyDevice struct {
	tun.Device

	events chan tun.Event // carries no events; closed after the device
}

func steady(dev tun.Device) steadyDevice {
	s := steadyDevice{dev, make(chan tun.Event)}
	go func() {
		defer close(s.events)
		for range dev.Events() { // or the device would wait for a reader
		}
	}()
	return s
}

func (s steadyDevice) Events() <-chan tun.Event { return s.events }
func (s steadyDevice) MTU() (int, error)        { return MTU, nil }

func (p userspaceEngine) close() error {
	p.dev.Close()
	allow(-deviceHeap)
	return nil
}

// sameLine is the shortest time until the same line is logged again. Without it, a machine without a network would fill its log.
const sameLine = 10 * time.Minute

func logger(log *slog.Logger, name string) *device.Logger {
	var lock sync.Mutex
	logged := map[string]time.Time{}
	return &device.Logger{Verbosef: device.DiscardLogf, Errorf: func(format string, args ...any) {
		line := fmt.Sprintf(format, args...)
		if strings.Contains(line, "no known endpoint") { // a front knows where its backs are only after they have called
			return
		}
		lock.Lock()
		defer lock.Unlock()
		if now := time.Now(); now.Sub(logged[line]) > sameLine {
			if len(logged) > 100 {
				clear(logged)
			}
			logged[line] = now
			log.Warn("tunnel", "device", name, "err", line)
		}
	}}
}

func (p userspaceEngine) change(peers []change) error {
	var b strings.Builder
	for _, c := range peers {
		fmt.Fprintf(&b, "public_key=%s\n", hex.EncodeToString(c.Key[:]))
		if c.remove {
			b.WriteString("remove=true\n")
			continue
		}
		b.WriteString("replace_allowed_ips=true\n")
		if c.Endpoint.IsValid() {
			fmt.Fprintf(&b, "endpoint=%s\npersistent_keepalive_interval=%d\n", c.Endpoint, int(keepalive.Seconds()))
		}
		for _, a := range c.Allowed {
			fmt.Fprintf(&b, "allowed_ip=%s\n", a)
		}
	}
	return p.dev.IpcSet(b.String())
}

func (p userspaceEngine) peers() (map[hostapi.Key]PeerState, error) {
	text, err := p.dev.IpcGet()
	if err != nil {
		return nil, err
	}
	all := map[hostapi.Key]PeerState{}
	var key hostapi.Key
	var s PeerState
	var seconds int64
	known := false
	keep := func() {
		if known {
			all[key] = s
		}
	}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch name {
		case "public_key":
			keep()
			b, err := hex.DecodeString(value)
			known = err == nil && copy(key[:], b) == len(key)
			s = PeerState{}
		case "endpoint":
			s.Endpoint, _ = netip.ParseAddrPort(value) // the zero value if there is none
		case "last_handshake_time_sec":
			seconds, _ = strconv.ParseInt(value, 10, 64)
		case "last_handshake_time_nsec":
			if nano, _ := strconv.ParseInt(value, 10, 64); seconds != 0 || nano != 0 {
				s.Handshake = time.Unix(seconds, nano)
			}
		case "tx_bytes":
			s.Sent, _ = strconv.ParseUint(value, 10, 64)
		case "rx_bytes":
			s.Received, _ = strconv.ParseUint(value, 10, 64)
		}
	}
	keep()
	return all, nil
}
