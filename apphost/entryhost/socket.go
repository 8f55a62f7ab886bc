package entryhost

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketOption is an option of setsockopt(2) with its value.
type socketOption struct{ level, name, value int }

// setOptions returns a Control function for net.Dialer and net.ListenConfig that sets the options on each new socket.
func setOptions(options ...socketOption) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		var refused error
		err := c.Control(func(fd uintptr) {
			for _, o := range options {
				refused = errors.Join(refused, unix.SetsockoptInt(int(fd), o.level, o.name, o.value))
			}
		})
		return errors.Join(err, refused)
	}
}
