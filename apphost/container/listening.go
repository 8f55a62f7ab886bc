package container

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
)

// Listening returns nil if the app accepts TCP connections on a port from outside its container. Otherwise the error says where the app
// listens instead. Listening reads the kernel's list of sockets, and makes no connection.
func (c *Container) Listening(port uint16) error {
	var others []string
	loopback := false
	all, err := askListeners(c.Namespace())
	if err != nil { // the kernel has no module tcp_diag, or the app has ended
		all = readListeners(c.init.Pid)
	}
	for _, at := range all {
		switch {
		case at.Port() == hostapi.NotReadyPort: // the host listens there
		case at.Port() != port:
			others = append(others, strconv.Itoa(int(at.Port())))
		case !at.Addr().Unmap().IsLoopback():
			return nil
		default:
			loopback = true
		}
	}
	switch {
	case loopback:
		return fmt.Errorf("the app listens on port %d of 127.0.0.1 only, where nobody reaches it: make it listen on 0.0.0.0", port)
	case len(others) > 0:
		slices.Sort(others)
		return fmt.Errorf("the app does not listen on port %d, but on %s", port, strings.Join(slices.Compact(others), ", "))
	}
	return fmt.Errorf("the app does not listen on port %d yet", port)
}

// askListeners asks the kernel for the listening TCP sockets of a network namespace, as described in sock_diag(7).
func askListeners(namespace string) ([]netip.AddrPort, error) {
	const (
		requestSize, statesAt         = 56, 4    // struct inet_diag_req_v2
		answerSize, portAt, addressAt = 72, 4, 8 // struct inet_diag_msg
	)
	file, err := os.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	c, err := netlink.Dial(unix.NETLINK_SOCK_DIAG, &netlink.Config{NetNS: int(file.Fd())})
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	var all []netip.AddrPort
	for family, size := range map[byte]int{unix.AF_INET: net.IPv4len, unix.AF_INET6: net.IPv6len} {
		request := make([]byte, requestSize)
		request[0], request[1] = family, unix.IPPROTO_TCP
		binary.NativeEndian.PutUint32(request[statesAt:], 1<<unix.BPF_TCP_LISTEN)
		answer, err := c.Execute(netlink.Message{
			Header: netlink.Header{Type: unix.SOCK_DIAG_BY_FAMILY, Flags: netlink.Request | netlink.Dump}, Data: request,
		})
		if err != nil {
			return nil, err
		}
		for _, m := range answer {
			if len(m.Data) >= answerSize {
				a, _ := netip.AddrFromSlice(m.Data[addressAt:][:size])
				all = append(all, netip.AddrPortFrom(a, binary.BigEndian.Uint16(m.Data[portAt:])))
			}
		}
	}
	return all, nil
}

// readListeners returns the listening TCP sockets in the network namespace of a process. It works with every kernel, but takes many
// milliseconds: for these files, the kernel goes through the connections of all namespaces.
func readListeners(pid int) (all []netip.AddrPort) {
	for _, file := range []string{"tcp", "tcp6"} {
		b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, file)) // the app may have ended, or there is no IPv6
		for line := range strings.Lines(string(b)) {
			if at, ok := listener(line); ok {
				all = append(all, at)
			}
		}
	}
	return all
}

const listen = "0A" // the state of a socket that listens

// listener reads a line of /proc/net/tcp or tcp6. There, an address is hex text: 32-bit words in the byte order of the machine
// (little-endian).
func listener(line string) (netip.AddrPort, bool) {
	f := strings.Fields(line)
	if len(f) < 4 || f[3] != listen {
		return netip.AddrPort{}, false
	}
	address, port, _ := strings.Cut(f[1], ":")
	b, err := hex.DecodeString(address)
	if err != nil || len(b)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for word := range slices.Chunk(b, 4) {
		slices.Reverse(word)
	}
	a, ok := netip.AddrFromSlice(b)
	n, err := strconv.ParseUint(port, 16, 16)
	return netip.AddrPortFrom(a, uint16(n)), ok && err == nil
}
