package testenv

import (
	"math/rand/v2"
	"net"
	"sync"
	"testing"
)

//nolint:gochecknoglobals // one for the process
var givenPorts sync.Map

// FreeAddress returns a loopback address whose port is free for TCP and UDP. It never returns a port twice. It avoids ephemeral ports,
// because the kernel could give one to another socket before the caller binds it.
func FreeAddress(t testing.TB) *net.TCPAddr {
	t.Helper()
	const lowest, highest = 12_000, 30_000
	for range 200 {
		address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: lowest + rand.IntN(highest-lowest)}
		if _, given := givenPorts.LoadOrStore(address.Port, true); !given && isFree(address) {
			return address
		}
	}
	t.Fatal("no free port")
	return nil
}

func isFree(address *net.TCPAddr) bool {
	tcp, err := net.ListenTCP("tcp", address)
	if err != nil {
		return false
	}
	_ = tcp.Close()
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: address.IP, Port: address.Port})
	return err == nil && udp.Close() == nil
}
