package entryhost

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
)

const (
	table       = "palisade_apps"
	closedChain = "only_apps"
	// DevicePrefix begins the names of the tunnels' devices on a front.
	DevicePrefix = "palapp-"
)

// Device returns the name of the tunnel device for a place on a front. The name has a hash instead of the place's id, because the kernel
// takes only 15 characters.
func Device(place string) string {
	sum := sha256.Sum256([]byte(place))
	return DevicePrefix + hex.EncodeToString(sum[:4])
}

// private are the IPv4 networks that are not on the internet.
const private = "0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, " +
	"192.0.0.0/24, 192.168.0.0/16, 198.18.0.0/15, 224.0.0.0/3"

// ruleset replaces the rules of the table in one transaction. Other tables of the machine are left alone, and can forbid more.
func ruleset(ways []Way, public, listen []string, closed bool) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	apps := fmt.Sprintf("%q", DevicePrefix+"*")

	line("add table inet %s\ndelete table inet %s\ntable inet %s {", table, table, table)
	line("chain names { type nat hook prerouting priority -100;")
	for _, w := range ways {
		line("iifname %q %s daddr %s meta l4proto { tcp, udp } th dport 53 dnat %s to %s", w.Device, family(w.DNS), w.DNS,
			family(w.Resolver), w.Resolver)
		for _, r := range w.Workers {
			for _, port := range r.Ports {
				line("iifname %q ip daddr %s tcp dport %d dnat ip to %s", w.Device, r.Alias, port, r.Address)
			}
		}
	}
	line("}\nchain addresses { type nat hook postrouting priority 100; iifname %s masquerade; }", apps)

	line("set sent4 { type ipv4_addr; size 65535; flags dynamic; }\nset sent6 { type ipv6_addr; size 65535; flags dynamic; }")
	line("chain delivered { type filter hook postrouting priority 90;") // after all filters, and before the source is replaced
	line("iifname %[1]s add @sent4 { ip saddr counter }\niifname %[1]s add @sent6 { ip6 saddr counter }\n}", apps)

	line("chain input { type filter hook input priority -5;")
	for _, w := range ways {
		if w.Blocked {
			line("iifname %q ct state != { established, related } drop", w.Device)
		}
	}
	for _, l := range listen {
		host, port, err := net.SplitHostPort(l)
		if err != nil {
			continue // Sites reports it
		}
		to := "fib daddr type local"
		if a, err := netip.ParseAddr(host); err == nil && !a.IsUnspecified() {
			to = family(a) + " daddr " + a.String()
		}
		line("iifname %s %s tcp dport %s accept", apps, to, port)
	}
	line("iifname %s icmp type echo-request accept", apps) // containers with several fronts ping them, to notice that one is gone
	line("iifname %s ct state != { established, related } drop\n}", apps)

	if closed {
		line("chain %s { iifname != %s ct state != { established, related } drop; }", closedChain, apps)
	}
	for _, w := range ways {
		way(line, w, public)
	}
	line("chain forward { type filter hook forward priority -5;")
	if closed {
		line("jump %s", closedChain)
	}
	for _, w := range ways {
		links(line, w)
		workerRoutes(line, w)
	}
	// This connection was to a worker that has moved, or whose link has ended. Without a reset, the app would wait for minutes.
	line("iifname %[1]s oifname %[1]s meta l4proto tcp ct status dnat reject with tcp reset", apps)
	line("oifname %s ct state != { established, related } drop", apps)
	for _, w := range ways {
		line("iifname %q jump %s", w.Device, chain(w))
	}
	line("iifname %s drop\n}\n}", apps) // from a new device that has no rules yet
	return b.String()
}

// linkRate is how many bytes a second the containers of an app may send to one VM.
const linkRate = 12_500_000

// links writes the rules for packets between an app and its linked VMs. These packets enter and leave through the app's tunnel. The front
// replaces their source by its own address (NAT), so that the VM's answers come back through this front.
func links(line func(string, ...any), w Way) {
	if w.Blocked {
		return
	}
	within := fmt.Sprintf("iifname %[1]q oifname %[1]q", w.Device)
	for _, l := range w.Links {
		line("%s ip daddr %s limit rate over %d bytes/second drop", within, l.Address, linkRate)
		for _, port := range l.Ports {
			line("%s ip daddr %s tcp dport %d accept", within, l.Address, port)
			line("%s ip saddr %s tcp sport %d ct state established accept", within, l.Address, port)
		}
	}
}

// workerRoutes writes the rules for packets between an app's tunnel and those of its linked workers. The rules name both devices, so no
// other app matches them, whatever addresses it uses. A worker can only answer.
func workerRoutes(line func(string, ...any), w Way) {
	if w.Blocked {
		return
	}
	limit := func(match string, l hostapi.RouteLimit) {
		line("%s limit rate over %d bytes/second burst %d bytes drop", match, max(l.Bits/8, 1), 64<<10)
		line("%s limit rate over %d/second burst %d packets drop", match, l.Packets, max(l.Packets/5, 5))
	}
	for _, r := range w.Workers {
		in := fmt.Sprintf("iifname %q oifname %q ip daddr %s ct status dnat ct direction original", w.Device, Device(r.Front), r.Address)
		out := fmt.Sprintf("iifname %q oifname %q ip saddr %s ct status dnat ct direction reply", Device(r.Front), w.Device, r.Address)
		limit(in, r.In)
		limit(out, r.Out)
		for _, port := range r.Ports {
			line("%s tcp dport %d accept\n%s tcp sport %d accept", in, port, out, port)
		}
	}
}

func chain(w Way) string { return "from_" + strings.TrimPrefix(w.Device, DevicePrefix) }

// way writes the rules for what the containers of one app may send to the internet.
func way(line func(string, ...any), w Way, public []string) {
	line("chain %s {", chain(w))
	defer line("}")
	if w.Blocked {
		line("drop")
		return
	}
	if w.Open > 0 {
		line("ct state new ct count over %d drop", w.Open)
	}
	if w.Rate > 0 {
		line("limit rate over %d bytes/second burst %d bytes drop", w.Rate, max(w.Rate/5, 64<<10))
	}
	line("th dport 53 ct status dnat accept")
	line(`oifname != { "%s" } drop`, strings.Join(public, `", "`))
	for _, p := range w.Forbidden {
		line("%s daddr %s drop", family(p.Addr()), p.Masked())
	}
	line("ip daddr { %s } drop\nip6 daddr != 2000::/3 drop", private)
	line("tcp dport 25 reject with tcp reset") // mail from apps would get the front's address onto the lists of spammers
	line("accept")
}

func family(a netip.Addr) string {
	if a.Is4() {
		return "ip"
	}
	return "ip6"
}
