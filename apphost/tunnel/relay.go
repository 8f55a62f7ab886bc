package tunnel

import (
	"errors"
	"io"
	"os"
	"sync"

	"golang.zx2c4.com/wireguard/tun"

	"github.com/palisade/palisade/apphost/hostapi"
)

// OpenRelay opens a tunnel without a network device. Each Read and Write on the argument packets carries one IP packet. The tunnel owns
// packets and closes it, also after an error. Only the options Name, Key and Log are used, and only the methods SetPeers, Peers and Close
// work.
func OpenRelay(o Options, packets io.ReadWriteCloser) (*Tunnel, error) {
	e, err := runProgram(&relayDevice{packets: packets, name: o.Name, events: make(chan tun.Event)}, o)
	if err != nil {
		return nil, err
	}
	return &Tunnel{name: o.Name, engine: e, peers: map[hostapi.Key]Peer{}, close: sync.OnceFunc(func() { _ = e.close() })}, nil
}

// relayDevice implements tun.Device.
type relayDevice struct {
	packets io.ReadWriteCloser
	name    string
	events  chan tun.Event // carries no events
}

func (d *relayDevice) Read(packets [][]byte, sizes []int, offset int) (_ int, err error) {
	if sizes[0], err = d.packets.Read(packets[0][offset:]); err != nil {
		return 0, err
	}
	return 1, nil
}

func (d *relayDevice) Write(packets [][]byte, offset int) (_ int, failed error) {
	for _, p := range packets {
		_, err := d.packets.Write(p[offset:])
		failed = errors.Join(failed, err)
	}
	return len(packets), failed
}

func (d *relayDevice) Close() error {
	close(d.events)
	return d.packets.Close()
}

func (d *relayDevice) File() *os.File           { return nil }
func (d *relayDevice) MTU() (int, error)        { return MTU, nil }
func (d *relayDevice) Name() (string, error)    { return d.name, nil }
func (d *relayDevice) Events() <-chan tun.Event { return d.events }
func (d *relayDevice) BatchSize() int           { return 1 }
