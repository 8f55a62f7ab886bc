package tunnel

import (
	"runtime"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/tun"
)

// yield lets other goroutines forward the packets that were already read. wireguard-go reads until there are no more packets. On one core,
// that would delay each packet, and a fast transfer would fill the heap with buffers of 64 KiB.
func yield() { runtime.Gosched() }

// yieldingDevice is a TUN device that calls yield.
type yieldingDevice struct{ tun.Device }

func (d yieldingDevice) Read(packets [][]byte, sizes []int, offset int) (int, error) {
	yield()
	return d.Device.Read(packets, sizes, offset)
}

// yieldingBind is a pair of UDP sockets that calls yield.
type yieldingBind struct {
	conn.Bind

	// roaming is true if this end calls its peers. The kernel then chooses the source address of each packet. Otherwise the source is the
	// address at which the peer's last packet arrived. wireguard-go clears that address when routes change, but only for its own Bind
	// type.
	roaming bool
}

func (b yieldingBind) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	receivers, port, err := b.Bind.Open(port)
	for i, receive := range receivers {
		receivers[i] = func(packets [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
			yield()
			n, err := receive(packets, sizes, from)
			for j := range n {
				if b.roaming && sizes[j] > 0 { // an empty packet has no endpoint
					from[j].ClearSrc()
				}
			}
			return n, err
		}
	}
	return receivers, port, err
}
