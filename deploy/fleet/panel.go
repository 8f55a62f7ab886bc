package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
)

// The methods here do to a light guest what a hoster's panel does to a VM.

// StopGuest powers a guest off: its taps leave their bridges, and the hypervisor reports it as stopped.
func (f *Fleet) StopGuest(ctx context.Context, vm string) error {
	g, n, err := f.onItsNode(vm)
	if err != nil {
		return err
	}
	return errors.Join(unplug(ctx, g, n), announce(n, g, "stopped"))
}

// StartGuest undoes StopGuest.
func (f *Fleet) StartGuest(ctx context.Context, vm string) error {
	g, n, err := f.onItsNode(vm)
	if err != nil {
		return err
	}
	return plugIn(ctx, g, n)
}

// Reinstall deletes a guest, and makes a new VM with the same name and addresses. It has another id, and another MAC address on its first
// NIC. Nobody tells Palisade that the two belong together.
func (f *Fleet) Reinstall(ctx context.Context, vm string) (Guest, error) {
	old, n, err := f.onItsNode(vm)
	if err != nil {
		return old, err
	}
	mac, err := net.ParseMAC(old.MAC)
	if err != nil {
		return old, err
	}
	mac[2]++ // counts the reinstallations
	g := old
	g.VM, g.MAC = fmt.Sprintf("vm%d", 1000*int(mac[2])+100+int(mac[5])), mac.String()
	if err := errors.Join(unplug(ctx, old, n), withdraw(n, old), ip(ctx, g.Netns, "link set eth0 address "+g.MAC)); err != nil {
		return old, err
	}
	if err := f.update(func(s *state) { *s.guest(old.VM) = g }); err != nil {
		return old, err
	}
	if err := plugIn(ctx, g, n); err != nil {
		return g, err
	}
	// A system that starts announces its addresses. With these settings, the kernel does that whenever a MAC address is set.
	notify := map[string]string{"net/ipv4/conf/eth0/arp_notify": "1", "net/ipv6/conf/eth0/ndisc_notify": "1"}
	if err := setSysctls(g.Netns, notify); err != nil {
		return g, err
	}
	return g, ip(ctx, g.Netns, "link set eth0 address "+g.MAC)
}

func (f *Fleet) onItsNode(vm string) (Guest, Node, error) {
	g, err := f.Guest(vm)
	if err != nil {
		return g, Node{}, err
	}
	return f.light(vm, g.Node)
}

// bridges returns the bridge of each of a guest's taps.
func (g Guest) bridges() map[string]string {
	all := map[string]string{g.Tap: cmp.Or(g.Bridge, "br0")}
	for _, c := range g.PrivateNICs {
		all[c.Tap] = c.Bridge
	}
	return all
}

func unplug(ctx context.Context, g Guest, n Node) error {
	var lines []string
	for tap := range g.bridges() {
		lines = append(lines, "link set "+tap+" down nomaster")
	}
	return ip(ctx, n.Netns, lines...)
}

func plugIn(ctx context.Context, g Guest, n Node) error {
	if err := announce(n, g, "running"); err != nil {
		return err
	}
	for tap, bridge := range g.bridges() {
		if err := errors.Join(ip(ctx, n.Netns, "link set "+tap+" master "+bridge+" up"), forwards(ctx, n.Netns, tap)); err != nil {
			return err
		}
	}
	return rarp(g)
}
