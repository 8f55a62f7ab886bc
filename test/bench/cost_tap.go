package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// vhost does the work of the kernel's vhost-net: it moves frames with their virtio headers between a VM's tap on the node and the guest.
// The guest is a network namespace, whose NIC is a second tap.
type vhost struct {
	nics     []tapPair
	buffers  [batchSize][1<<16 + 256]byte // the largest segment, with its headers
	nodeTime time.Duration                // CPU time of the calls on the node's taps: copying, bridging and filtering
}

// tapPair has the file descriptors of both ends of a NIC.
type tapPair struct{ node, guest int }

func openTap(netns, name string) (int, error) {
	const virtioHeaderSize = 12
	request, err := unix.NewIfreq(name)
	if err != nil {
		return 0, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	return inNetns(netns, func() (int, error) {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return 0, fmt.Errorf("open /dev/net/tun: %w", err)
		}
		if err := errors.Join(
			unix.IoctlIfreq(fd, unix.TUNSETIFF, request),
			unix.IoctlSetPointerInt(fd, unix.TUNSETVNETHDRSZ, virtioHeaderSize),
			unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4|unix.TUN_F_TSO6|unix.TUN_F_TSO_ECN),
		); err != nil {
			return 0, fmt.Errorf("make the tap %s: %w", name, errors.Join(err, unix.Close(fd)))
		}
		return fd, nil
	})
}

// useTap replaces the veth of a bridged guest with taps. Name, MAC and IPv4 address stay, so the agent's inventory is still right.
func (n *costNode) useTap(ctx context.Context, guest int) (err error) {
	g := n.Guests()[guest]
	if _, err := n.Exec(ctx, costHost, "ip", "link", "del", g.Tap); err != nil {
		return err
	}
	var nic tapPair
	if nic.node, err = openTap(n.Nodes()[0].Netns, g.Tap); err != nil {
		return err
	}
	if nic.guest, err = openTap(g.Netns, "eth0"); err != nil {
		return errors.Join(err, unix.Close(nic.node))
	}
	n.vhost.nics = append(n.vhost.nics, nic)
	const onNode = `tc qdisc replace dev $0 root noqueue; ip link set $0 addrgenmode none; ip link set $0 master br0 up`
	if _, err := n.Exec(ctx, costHost, "sh", "-ec", onNode, g.Tap); err != nil {
		return err
	}
	_, err = n.Exec(ctx, g.VM, "sh", "-ec", `ip link set eth0 address $0 up; ip addr add $1/24 dev eth0`, g.MAC, g.Addresses[0])
	return err
}

func (v *vhost) close() (err error) {
	for _, nic := range v.nics {
		err = errors.Join(err, unix.Close(nic.node), unix.Close(nic.guest))
	}
	return err
}

// forward moves a batch of frames from each guest to the node, and then from the node to each guest.
func (v *vhost) forward() error {
	for _, nic := range v.nics {
		_, writing, err := v.move(nic.guest, nic.node)
		if err != nil {
			return err
		}
		v.nodeTime += writing
	}
	for _, nic := range v.nics {
		reading, _, err := v.move(nic.node, nic.guest)
		if err != nil {
			return err
		}
		v.nodeTime += reading
	}
	return nil
}

// move returns the CPU time of both halves. Looking at an empty tap does not count, because vhost-net sleeps until there is a frame.
func (v *vhost) move(from, to int) (reading, writing time.Duration, err error) {
	batch := make([][]byte, 0, batchSize)
	begin := threadTime()
	for i := range v.buffers {
		size, err := unlessBusy(unix.Read(from, v.buffers[i][:]))
		if err != nil {
			return 0, 0, fmt.Errorf("read from a tap: %w", err)
		}
		if size == 0 {
			break
		}
		batch = append(batch, v.buffers[i][:size])
	}
	if len(batch) == 0 {
		return 0, 0, nil
	}
	middle := threadTime()
	for _, frame := range batch {
		if _, err := unix.Write(to, frame); err != nil {
			return 0, 0, fmt.Errorf("write to a tap: %w", err)
		}
	}
	return middle - begin, threadTime() - middle, nil
}

// withoutGuests makes turns return only the node's share of the CPU time.
func withoutGuests(open traffic) traffic {
	return func(n *costNode) (turn, error) {
		send, err := open(n)
		return func() (time.Duration, error) {
			n.vhost.nodeTime = 0
			_, err := send()
			return n.vhost.nodeTime, err
		}, err
	}
}
