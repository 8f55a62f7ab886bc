package front

import (
	"context"
	"net"

	"golang.org/x/sys/unix"
)

// keepaliveSeconds is how long a visitor may be silent before the kernel probes the connection, and the time between two probes.
const keepaliveSeconds = 15

// listen opens the port for visitors. It differs from net.Listen in two points, which both make a new connection cheaper: connections
// inherit their keepalive settings from the listener, and there is no Multipath TCP.
func listen(address string) (net.Listener, error) {
	config := net.ListenConfig{KeepAlive: -1, Control: setOptions(
		socketOption{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		socketOption{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepaliveSeconds},
		socketOption{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, keepaliveSeconds},
	)}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", address)
}
