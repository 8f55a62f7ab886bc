package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// missingForHoster returns the Debian packages that the option Hoster needs and that are not installed.
func missingForHoster() (missing []string) {
	for _, need := range [][2]string{{"busybox", "busybox-static"}, {"dnsmasq", "dnsmasq-base"}} {
		if _, err := exec.LookPath(need[0]); err != nil {
			missing = append(missing, need[1])
		}
	}
	return missing
}

// addPrivateNICs connects a guest to the bridges of its customer. The node has no address on them.
func addPrivateNICs(ctx context.Context, g Guest, n Node) error {
	for i, c := range g.PrivateNICs {
		dev := fmt.Sprintf("eth%d", i+1)
		var lines []string
		if _, err := tool(ctx, "", "ip", "-n", n.Netns, "link", "show", c.Bridge); err != nil {
			lines = append(lines, "link add "+c.Bridge+" type bridge mcast_snooping 0", mute(c.Bridge))
		}
		lines = append(lines,
			fmt.Sprintf("link add %s type veth peer name %s address %s netns %s", c.Tap, dev, c.MAC, g.Netns),
			"link set "+c.Tap+" addrgenmode none", "link set "+c.Tap+" master "+c.Bridge+" up")
		if err := ip(ctx, n.Netns, lines...); err != nil {
			return err
		}
		if err := ip(ctx, g.Netns, "link set "+dev+" up", "addr add "+c.Address+"/24 dev "+dev); err != nil {
			return err
		}
	}
	return nil
}

// natRules masquerade a guest behind its node's address, and forward a port to it. The format arguments are the port and the guest's
// address.
const natRules = `table ip vps {
	chain in {
		type nat hook prerouting priority dstnat;
		meta l4proto { tcp, udp } th dport %d fib daddr type local dnat to %s:7
	}
	chain out {
		type nat hook postrouting priority srcnat;
		ip saddr 172.16.0.0/16 oifname "br0" masquerade
	}
}
`

// putBehindNAT moves a guest to a bridge behind its node. Each node has the same addresses there.
func putBehindNAT(ctx context.Context, g Guest, n Node) error {
	gateway := []netip.Addr{netip.MustParseAddr("172.16.0.1"), netip.MustParseAddr("fd00:16::1")}
	lines := append(bridge(g.Bridge, "02:90:00:00:03:"+g.MAC[15:]), assign(g.Bridge, gateway)...)
	if err := ip(ctx, n.Netns, append(lines, "link set "+g.Tap+" master "+g.Bridge)...); err != nil {
		return err
	}
	if err := ip(ctx, g.Netns, "route add default via "+gateway[0].String(), "route add default via "+gateway[1].String()); err != nil {
		return err
	}
	_, err := tool(ctx, fmt.Sprintf(natRules, ForwardedPort, g.Addresses[0]), "ip", "netns", "exec", n.Netns, "nft", "-f", "-")
	return err
}

// routeNetworks makes a guest use the failover address and the routed networks. The router reaches the failover address directly on its
// link, and the networks through the guest's own addresses.
func routeNetworks(ctx context.Context, g Guest, router string) error {
	first := func(network string) string { return netip.MustParsePrefix(network).Addr().Next().String() }
	return errors.Join(
		ip(ctx, g.Netns, "addr add "+FailoverAddress+"/32 dev eth0", "addr add "+first(RoutedNetwork4)+"/32 dev eth0",
			"addr add "+first(RoutedNetwork6)+"/128 dev eth0 nodad preferred_lft 0"),
		ip(ctx, router, "route add "+FailoverAddress+" dev br0", "route add "+RoutedNetwork4+" via "+g.Addresses[0],
			"route add "+RoutedNetwork6+" via "+g.Addresses[1]))
}

// leaseScript is what udhcpc runs when it gets a lease. The kernel removes the address when the lease ends.
const leaseScript = `#!/bin/sh
case $1 in bound | renew)
	ip addr replace "$ip/$mask" dev "$interface" valid_lft "$lease" preferred_lft "$lease" && ip route replace default via "$router"
esac
`

// leaseAddress starts a DHCP server on the outside host, and lets a guest get its IPv4 address from there, for two minutes at a time.
func (f *Fleet) leaseAddress(ctx context.Context, g Guest) error {
	s, dir := f.snapshot(), filepath.Join(f.dir, guestsDir)
	script := filepath.Join(dir, "lease.sh")
	if err := os.WriteFile(script, []byte(leaseScript), 0o700); err != nil {
		return err
	}
	server := []string{
		"ip", "netns", "exec", s.outside(), "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro", "--no-ping",
		"--dhcp-authoritative", "--dhcp-range=" + s.Subnet.prefix().Addr().String() + ",static,255.255.0.0",
		"--dhcp-host=" + g.VM + "," + g.Addresses[0] + ",2m",
	}
	client := []string{"ip", "netns", "exec", g.Netns, "busybox", "udhcpc", "-f", "-T", "1", "-A", "1", "-s", script, "-x", "hostname:" + g.VM}
	// A reinstalled guest has a new MAC address. A fixed DHCP client id (option 61) lets it renew its old lease.
	client = append(client, "-x", "0x3d:01"+strings.ReplaceAll(g.MAC, ":", ""))
	if _, err := f.launch(server, nil, filepath.Join(dir, "dhcp-server.log")); err != nil {
		return err
	}
	if err := ip(ctx, g.Netns, "addr del "+g.Addresses[0]+"/16 dev eth0"); err != nil {
		return err
	}
	if _, err := f.launch(client, nil, filepath.Join(dir, "dhcp-client.log")); err != nil {
		return err
	}
	return Until(ctx, readyLimit, 20*time.Millisecond, func() error {
		out, err := tool(ctx, "", "ip", "-4", "-n", g.Netns, "route", "show", "default")
		if err == nil && len(out) == 0 {
			err = fmt.Errorf("it has no lease; %s", tail(filepath.Join(dir, "dhcp-server.log"), 8))
		}
		return err
	})
}

// dockerRules are those that Docker writes, with the exception in DOCKER-USER that a hoster needs for the bridges of its VMs.
const dockerRules = `table ip filter {
	chain DOCKER-USER {
		iifname { "br0", "bob0", "nat0" } accept
	}
	chain FORWARD {
		type filter hook forward priority filter; policy drop;
		jump DOCKER-USER
		oifname "docker0" ct state related,established accept
		iifname "docker0" accept
	}
}
table ip nat {
	chain POSTROUTING {
		type nat hook postrouting priority srcnat;
		ip saddr 172.17.0.0/16 oifname != "docker0" masquerade
	}
}
`

// actLikeDocker turns on br_netfilter in a node, and loads Docker's rules.
func actLikeDocker(ctx context.Context, node string) error {
	if err := setBridgeNetfilter(ctx, node, 1); err != nil {
		return fmt.Errorf("%w (modprobe br_netfilter loads the module)", err)
	}
	_, err := tool(ctx, dockerRules, "ip", "netns", "exec", node, "nft", "-f", "-")
	return err
}

func setBridgeNetfilter(ctx context.Context, node string, value int) error {
	_, err := tool(ctx, "", "ip", "netns", "exec", node, "sysctl", "-qw", fmt.Sprint("net.bridge.bridge-nf-call-iptables=", value),
		fmt.Sprint("net.bridge.bridge-nf-call-ip6tables=", value))
	return err
}
