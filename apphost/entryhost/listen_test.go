package entryhost

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// Without keepalive probes, a WebSocket of a visitor who has vanished would stay open for ever.
func TestConnectionsOfVisitorsAreProbed(t *testing.T) {
	l, err := listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	visitor, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer visitor.Close()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var on, idle, interval int
	err = raw.Control(func(fd uintptr) {
		on, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE)
		idle, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
		interval, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL)
	})
	if err != nil || on != 1 || idle != keepaliveSeconds || interval != keepaliveSeconds {
		t.Errorf("keepalive %d, after %d s, every %d s; %v", on, idle, interval, err)
	}
}
