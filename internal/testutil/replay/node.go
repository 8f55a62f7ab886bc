// Package replay sends the same random frames through a node several times, so that a test can compare two rulesets exactly.
package replay

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// Ports returns the node's interfaces. The first three are ports of the bridge br0, and the others are routed.
func Ports() []string { return []string{"vnet1", "vnet2", "eth0", "rt0", "up0"} }

// Node has no traffic but that of Replay, and learns nothing from it: it sends nothing itself, needs no ARP, and its bridge floods.
type Node struct {
	testnet.Namespace
	Index  map[string]int // of each port
	t      *testing.T
	socket int // on all peers
}

const setup = `
link add br0 address ` + bridgeMAC + ` arp off up type bridge mcast_snooping 0
link add br1 up type bridge mcast_snooping 0
link set vnet1 master br0
link set vnet2 master br0
link set eth0 master br0
link set end0 master br1
link set end1 master br1
link set vnet1 type bridge_slave learning off
link set vnet2 type bridge_slave learning off
link set eth0 type bridge_slave learning off
route add 10.7.0.0/24 dev br0
route add fd07::/64 dev br0
route add 10.8.0.0/24 dev rt0
route add fd08::/64 dev rt0
route add 0.0.0.0/0 dev up0
route add ::/0 dev up0
`

// New builds a node.
func New(t *testing.T) *Node {
	t.Helper()
	n, peers := &Node{Namespace: testnet.NewNamespace(t), Index: map[string]int{}, t: t}, testnet.NewNamespace(t)
	peers.Run("sysctl", "-qw", "net.ipv6.conf.default.disable_ipv6=1")
	n.Run("nft", "add table inet silent; add chain inet silent output { type filter hook output priority -1000; policy drop; }")
	n.Run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
	for i, name := range append(Ports(), "end0", "end1") {
		n.Index[name] = 100 + i
		n.RunInput(fmt.Sprintf("link add %[1]s index %[2]d address %[3]s arp off up type veth peer name %[1]s index %[4]d netns %[5]s",
			name, n.Index[name], bridgeMAC, n.Index[name]+peerOffset, peers.Path()), "ip", "-batch", "-")
		peers.Run("ip", "link", "set", name, "up")
	}
	n.RunInput(setup, "ip", "-batch", "-")
	wait.Until(t, "all ports forward", func() bool {
		return strings.Count(n.Run("bridge", "link"), "state forwarding") == 5 && strings.Count(n.Run("ip", "link"), "state UP") == 9 &&
			strings.Count(peers.Run("ip", "link"), "state UP") == 7
	})
	peers.Do(func() (err error) {
		const allProtocols = 0x0300 // ETH_P_ALL in network order
		n.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, allProtocols)
		timeout := unix.NsecToTimeval(wait.Patience.Nanoseconds())
		return errors.Join(err, unix.SetsockoptTimeval(n.socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout))
	})
	t.Cleanup(func() { _ = unix.Close(n.socket) })
	return n
}

const peerOffset = 100 // from the index of a port to that of its peer

// Netfilter turns br_netfilter on or off.
func (n *Node) Netfilter(on bool) {
	value := "0"
	if on {
		value = "1"
	}
	n.Run("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables="+value, "net.bridge.bridge-nf-call-ip6tables="+value)
}

// Replay sends frames, and returns for each what has come out of the node: "" if nothing, otherwise the interfaces and the bytes.
func (n *Node) Replay(frames []Frame) (results []string) {
	n.t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine inherits the affinity
		err := stayOnOneCPU()
		for i := 0; i < len(frames) && err == nil; i++ {
			var result string
			result, err = n.pass(frames[i])
			results = append(results, result)
		}
		done <- err
	}()
	if err := <-done; err != nil {
		n.t.Fatal(err)
	}
	return results
}

// stayOnOneCPU puts all frames of the calling thread into the same queue of the kernel, which keeps their order.
func stayOnOneCPU() error {
	var cpus unix.CPUSet
	err := unix.SchedGetaffinity(0, &cpus)
	for cpu := 0; cpus.Count() > 1; cpu++ {
		cpus.Clear(cpu)
	}
	return errors.Join(err, unix.SchedSetaffinity(0, &cpus))
}

// pass sends a frame, and then a marker through another bridge. When the marker has arrived, the node is done with the frame.
func (n *Node) pass(f Frame) (string, error) {
	marker := Frame{"end0", append([]byte{2, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 2, 0x88, 0xb5}, make([]byte, 46)...)}
	for _, f := range []Frame{f, marker} {
		if err := unix.Sendto(n.socket, f.Bytes, 0, &unix.SockaddrLinklayer{Ifindex: n.Index[f.Port] + peerOffset}); err != nil {
			return "", fmt.Errorf("send %v: %w", f, err)
		}
	}
	var result strings.Builder
	for buffer := make([]byte, 256); ; {
		size, from, err := unix.Recvfrom(n.socket, buffer, 0)
		link, received := from.(*unix.SockaddrLinklayer)
		switch {
		case errors.Is(err, unix.EINTR):
		case !received:
			return "", fmt.Errorf("wait for the marker: %w", err)
		case link.Ifindex == n.Index["end1"]+peerOffset:
			return result.String(), nil
		default:
			fmt.Fprintf(&result, "%d:%x ", link.Ifindex-peerOffset, buffer[:size])
		}
	}
}

// Compare fails the test at the first frame whose results differ.
func Compare(t *testing.T, frames []Frame, got, want []string) {
	t.Helper()
	for i, f := range frames {
		if got[i] != want[i] {
			t.Fatalf("%v came out as %q, want %q", f, got[i], want[i])
		}
	}
}
