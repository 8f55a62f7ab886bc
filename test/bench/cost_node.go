package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/deploy/fleet"
)

// The node of a costNode, and its guests by their order. Two more are blocked after blockedGuest.
const (
	costHost                                         = "node-1"
	bridgedGuests, routedGuests                      = 50, 50
	freeGuest, blockedGuest, secondFree, routedGuest = 0, 1, 4, bridgedGuests
	outsideHost                                      = -1
)

// costNode is a fleet of one node, through which packets are timed.
type costNode struct {
	*fleet.Fleet
	outside      string // network namespace of the outside host
	fds          []int  // open sockets
	vhost        vhost  // has no NICs while the guests are behind veths
	usesIPTables bool
	monitor      *fastNetMon // nil if none runs
	cost         []float64   // of a packet on each of costPaths, as last measured
}

// way is a sender, a receiver and an IP version.
type way struct {
	from, to int // a guest or outsideHost
	ipv6     bool
}

func (n *costNode) closeSockets() (err error) {
	for _, fd := range n.fds {
		err = errors.Join(err, unix.Close(fd))
	}
	n.fds = nil
	return err
}

func (n *costNode) close(ctx context.Context) error {
	return errors.Join(n.closeSockets(), n.vhost.close(), n.Down(context.WithoutCancel(ctx)))
}

// inNetns calls open in a network namespace. A socket stays in the namespace in which it was opened.
func inNetns[T any](name string, open func() (T, error)) (socket T, err error) {
	err = fleet.Inside(name, func() (err error) {
		socket, err = open()
		return err
	})
	return socket, err
}

func (n *costNode) useNetfilter(ctx context.Context, on bool) error {
	set := func(where, value string) error {
		_, err := n.Exec(ctx, where, "sysctl", "-qw", "net.bridge.bridge-nf-call-iptables="+value, "net.bridge.bridge-nf-call-ip6tables="+value)
		return err
	}
	return errors.Join(set(fleet.Outside, "0"), set(costHost, map[bool]string{false: "0", true: "1"}[on]))
}

// framesOfGuest returns how many frames freeGuest has sent and received.
func (n *costNode) framesOfGuest(ctx context.Context) (sent, received float64, err error) {
	const dir = "/sys/class/net/eth0/statistics/"
	netns := n.Guests()[freeGuest].Netns
	out, err := exec.CommandContext(ctx, "ip", "netns", "exec", netns, "cat", dir+"tx_packets", dir+"rx_packets").Output()
	if err == nil {
		_, err = fmt.Sscan(string(out), &sent, &received)
	}
	return sent, received, err
}

func (n *costNode) endpoint(host int, ipv6 bool) endpoint {
	i := 0 // the fleet lists IPv4 first
	if ipv6 {
		i = 1
	}
	if host == outsideHost {
		return endpoint{n.outside, n.OutsideAddresses()[i]}
	}
	g := n.Guests()[host]
	return endpoint{g.Netns, netip.MustParseAddr(g.Addresses[i])}
}
