package platforms

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/palisade/palisade/test/internal/command"
)

// adaptIncus lets Debian's unit of Incus run in a container, which has no FUSE for lxcfs and can't raise its limits. It also forbids vsock,
// which network namespaces don't isolate.
const adaptIncus = `cd "$0"
systemctl -q --root "$0" unmask incus.socket incus incus-startup
rm -f usr/share/lxc/config/common.conf.d/*lxcfs*
sed -i -e 's/lxcfs.service//' -e '/^LimitNOFILE=/d' -e '/^ExecStart=/a RestrictAddressFamilies=~AF_VSOCK' usr/lib/systemd/system/incus.service`

// bootIncus boots a node with Incus that is not initialized.
func (s *site) bootIncus(t *testing.T) *node {
	t.Helper()
	data := t.TempDir() // containers need id-mapped mounts, which overlayfs lacks
	command.Must(t, "chmod", "711", data)
	return s.addNode(t, func(n *node) {
		n.Nesting, n.Binds = true, map[string]string{"/var/lib/incus": data}
		command.Must(t, "sh", "-ec", adaptIncus, n.Root)
	})
}

// addIncus boots a standalone server of Incus. It has the network "nat" and the image "busybox", whose containers run their config key
// environment.BOOT as a script, and serve their host name on port 80.
func (s *site) addIncus(t *testing.T) *node {
	t.Helper()
	n := s.bootIncus(t)
	n.Write(t, "/root/image/rootfs/etc/inittab", "::sysinit:/bin/sh /etc/rc\n::respawn:/bin/httpd -f -h /srv\n")
	n.Write(t, "/root/image/rootfs/etc/rc", "hostname > /srv/index.html\neval \"$BOOT\"\n")
	n.sh(t, `cd /root/image/rootfs
		mkdir bin dev proc root sbin srv sys tmp
		cp /usr/bin/busybox bin
		chroot . /bin/busybox --install -s /bin
		mv bin/init sbin
		echo "{architecture: $(uname -m), creation_date: 1}" > ../metadata.yaml
		tar -C .. -cf /root/image.tar metadata.yaml rootfs
		incus storage create default dir
		incus profile device add default root disk pool=default path=/
		incus network create nat ipv4.address=10.89.0.1/24 ipv4.nat=true ipv6.address=none
		incus image import /root/image.tar --alias busybox`)
	return n
}

// addIncusMember boots a second node, and forms a cluster of Incus with the first one.
func (s *site) addIncusMember(t *testing.T, first *node) *node {
	t.Helper()
	n := s.bootIncus(t)
	first.sh(t, "incus config set core.https_address=%s:8443; incus cluster enable %s", first.address(), first.name)
	token := strings.TrimSpace(first.Must(t, "incus", "-q", "cluster", "add", n.name))
	n.sh(t, `echo 'cluster: {enabled: true, server_address: "%s:8443", cluster_token: "%s"}' | incus admin init --preseed`, n.address(), token)
	return n
}

// incusNIC is a container's connection to the site.
type incusNIC struct {
	options   string       // of the device
	script    string       // configures it in the container
	addresses []netip.Addr // at which the outside reaches it
}

// bridgedNIC puts a container on the site's switch. Incus chooses its MAC address, and does not know its IP addresses.
func bridgedNIC(_ *testing.T, _ *node, host int) incusNIC {
	return incusNIC{options: "nictype=bridged parent=br0", script: bridgedNetwork(host), addresses: hostAddresses(host)}
}

// routedNIC has the node route a container's addresses.
func routedNIC(t *testing.T, n *node, host int) incusNIC {
	t.Helper()
	addresses := n.routeHere(t, host)
	options := fmt.Sprintf("nictype=routed ipv4.address=%s ipv6.address=%s", addresses[0], addresses[1])
	// Incus does this itself when the container starts, but not when the NIC is plugged into a running one.
	script := fmt.Sprintf(`ip link set eth0 up
		ip addr add %s/32 dev eth0
		ip addr add %s/128 dev eth0
		ip route add default via 169.254.0.1 dev eth0 onlink
		ip -6 route add default via fe80::1 dev eth0
`, addresses[0], addresses[1])
	return incusNIC{options: options, script: script, addresses: addresses}
}

// natNIC gives a container 10.89.0.HOST, and forwards a public IPv4 address to it.
func natNIC(t *testing.T, n *node, host int) incusNIC {
	t.Helper()
	public := n.routeHere(t, host)[:1]
	n.sh(t, "incus network forward create nat %s target_address=10.89.0.%d", public[0], host)
	script := fmt.Sprintf("ip link set eth0 up\nip addr add 10.89.0.%d/24 dev eth0\nip route add default via 10.89.0.1\n", host)
	return incusNIC{options: "network=nat", script: script, addresses: public}
}

// routeHere makes the router send an address of each family to the node.
func (n *node) routeHere(t *testing.T, host int) []netip.Addr {
	t.Helper()
	addresses := []netip.Addr{netip.MustParseAddr(fmt.Sprint("203.0.113.", host)), netip.MustParseAddr(fmt.Sprint("2001:db8:1::", host))}
	for i, address := range addresses {
		ip(t, n.site.Netns, "route replace %s via %s", address, hostAddresses(n.host)[i])
	}
	return addresses
}

// container is an instance of Incus. An operation that renames it must change name.
type container struct {
	Guest
	name string
	// node has the container, and runs its commands. On another member, the client would wait for an event that is lost while the members
	// reconnect after a restart.
	node *node
}

// launch starts a container on a standalone node.
func (n *node) launch(t *testing.T, name string, role Role, nic incusNIC) *container {
	t.Helper()
	boot := strings.NewReplacer("\n", "; ", "\t", "").Replace(nic.script) + n.site.Beacon(role)
	n.Must(t, "incus", "create", "busybox", name, "-c", "environment.BOOT="+boot)
	n.sh(t, "incus config device add %s eth0 nic name=eth0 %s; incus start %[1]s", name, nic.options)
	c := &container{name: name, node: n}
	c.ID, c.Addresses = strings.TrimSpace(n.Must(t, "incus", "config", "get", name, "volatile.uuid")), nic.addresses
	c.Run = func(line string) (string, error) { return c.node.Try("incus", "exec", c.name, "--", "sh", "-c", line) }
	return c
}
