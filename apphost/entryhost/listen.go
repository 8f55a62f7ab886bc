package entryhost

import (
	"context"
	"net"

	"golang.org/x/sys/unix"
)

// keepaliveSeconds is how long a visitor may be silent before the kernel probes the connection, and the time between two probes.
const keepaliveSeconds = 15

// listen opens the port for visitors. Accepting a connection is cheaper than with net.Listen: the connection inherits its keepalive
// options from the listener, and Multipath TCP is off.
func listen(address string) (net.Listener, error) {
	config := net.ListenConfig{KeepAlive: -1, Control: setOptions(
		socketOption{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		socketOption{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, keepaliveSeconds},
		socketOption{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, keepaliveSeconds},
	)}
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", address)
}
