package openstack

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/projects"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/roles"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/users"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/groups"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/rules"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/networks"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/subnets"

	"github.com/palisade/palisade/deploy/fleet/cloudkernel"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/platforms"
)

// All tenants use the same addresses in their own networks.
const (
	serverAddress = "192.168.0.10"
	routerAddress = "192.168.0.1"
	routerMAC     = "fa:16:3e:00:00:01"
)

// guestNetwork needs neither DHCP nor ARP, so that a server's pings would pass through the shortest gap in a block.
const guestNetwork = "ip link set eth0 mtu 1450 up; ip addr add " + serverAddress + "/24 dev eth0; " +
	"arp -s " + routerAddress + " " + routerMAC + "; ip route add default via " + routerAddress

var outside = platforms.Outside{Addresses: []netip.Addr{netip.MustParseAddr(outsideAddress)}}

// cloud is the running cloud, as its admin sees it.
type cloud struct {
	nodes    []*node // those that have power
	admin    user
	publicID string // of the external network
}

// openCloud creates what all tenants share.
func openCloud(t *testing.T, nodes []*node) *cloud {
	t.Helper()
	c := &cloud{nodes: nodes, admin: login(t, "admin")}
	for name, memory := range map[string]int{"small": 192, "large": 224} {
		check(t, flavors.Create(t.Context(), c.admin.compute, flavors.CreateOpts{ID: name, Name: name, RAM: memory, VCPUs: 1, Disk: new(1)}).Err)
	}
	c.publicID = c.admin.addNetwork(t, "203.0.113.0/24", externalNetwork{})
	return c
}

// externalNetwork replaces gophercloud's provider extension, whose segmentation id Neutron refuses for a flat network.
type externalNetwork struct{}

func (externalNetwork) ToNetworkCreateMap() (map[string]any, error) {
	return map[string]any{"network": map[string]any{
		"router:external": true, "provider:network_type": "flat", "provider:physical_network": "public",
	}}, nil
}

// tenant is a project with a member, a network, and a router to the external network.
type tenant struct {
	user
	networkID, routerID, groupID string
}

func (c *cloud) addTenant(t *testing.T, name string) tenant {
	t.Helper()
	ctx, identity := t.Context(), c.admin.identity
	project, err := projects.Create(ctx, identity, projects.CreateOpts{Name: name}).Extract()
	check(t, err)
	member, err := users.Create(ctx, identity, users.CreateOpts{Name: name, Password: password}).Extract()
	check(t, err)
	page, err := roles.List(identity, roles.ListOpts{Name: "member"}).AllPages(ctx)
	check(t, err)
	found, err := roles.ExtractRoles(page)
	check(t, err)
	check(t, roles.Assign(ctx, identity, found[0].ID, roles.AssignOpts{UserID: member.ID, ProjectID: project.ID}).Err)

	u := login(t, name)
	group, err := groups.Create(ctx, u.network, groups.CreateOpts{Name: "ping"}).Extract()
	check(t, err)
	check(t, rules.Create(ctx, u.network, rules.CreateOpts{
		SecGroupID: group.ID, Direction: rules.DirIngress, EtherType: rules.EtherType4, Protocol: rules.ProtocolICMP,
	}).Err)
	router, err := routers.Create(ctx, u.network, routers.CreateOpts{GatewayInfo: &routers.GatewayInfo{NetworkID: c.publicID}}).Extract()
	check(t, err)
	made := tenant{user: u, networkID: u.addNetwork(t, "192.168.0.0/24", networks.CreateOpts{}), routerID: router.ID, groupID: group.ID}
	port := made.addPort(t, made.networkID, routerAddress, routerMAC)
	check(t, routers.AddInterface(ctx, u.network, router.ID, routers.AddInterfaceOpts{PortID: port.ID}).Err)
	return made
}

// addNetwork creates a network with a subnet, and returns its id.
func (u user) addNetwork(t *testing.T, prefix string, options networks.CreateOptsBuilder) string {
	t.Helper()
	network, err := networks.Create(t.Context(), u.network, options).Extract()
	check(t, err)
	check(t, subnets.Create(t.Context(), u.network, subnets.CreateOpts{
		NetworkID: network.ID, CIDR: prefix, IPVersion: gophercloud.IPv4, EnableDHCP: new(false),
	}).Err)
	return network.ID
}

// addPort creates a port. If mac is empty, Neutron chooses one.
func (u tenant) addPort(t *testing.T, networkID, address, mac string) *ports.Port {
	t.Helper()
	port, err := ports.Create(t.Context(), u.network, ports.CreateOpts{
		NetworkID: networkID, MACAddress: mac, FixedIPs: []map[string]string{{"ip_address": address}}, SecurityGroups: &[]string{u.groupID},
	}).Extract()
	check(t, err)
	return port
}

// addImage uploads an image that boots Debian's kernel with busybox, and returns its id.
func (u user) addImage(t *testing.T, role platforms.Role) string {
	t.Helper()
	upload := func(path string, properties map[string]string) string {
		image, err := images.Create(t.Context(), u.image, images.CreateOpts{
			Name: filepath.Base(path), DiskFormat: "raw", ContainerFormat: "bare", Properties: properties,
		}).Extract()
		check(t, err)
		file, err := os.Open(path)
		check(t, err)
		defer file.Close()
		check(t, imagedata.Upload(t.Context(), u.image, image.ID, file).Err)
		return image.ID
	}
	disk := filepath.Join(t.TempDir(), "disk")
	check(t, os.WriteFile(disk, make([]byte, 1<<20), 0o600))
	return upload(disk, map[string]string{
		"kernel_id": upload(cloudkernel.Installed.Image(), nil), "ramdisk_id": upload(packInitrd(t, role), nil),
		"os_command_line": "console=ttyS0 quiet no_timer_check cryptomgr.notests mitigations=off",
	})
}

func packInitrd(t *testing.T, role platforms.Role) (path string) {
	t.Helper()
	root, path := t.TempDir(), filepath.Join(t.TempDir(), "initrd")
	modules, err := cloudkernel.Installed.ModuleFiles(t.Context(), "virtio_pci", "virtio_net")
	check(t, err)
	for i, module := range modules {
		command.Must(t, "install", "-D", module, fmt.Sprintf("%s/modules/%02d-%s", root, i, filepath.Base(module)))
	}
	command.Must(t, "install", "-D", "/bin/busybox", root+"/bin/busybox")
	command.Must(t, "install", "testdata/guest-init.sh", root+"/init")
	check(t, os.WriteFile(root+"/network", []byte(guestNetwork), 0o600))
	check(t, os.WriteFile(root+"/beacon", []byte(outside.Beacon(role)), 0o600))
	command.Must(t, "sh", "-ec", `cd "$0"; find . | cpio --quiet -o -H newc -F "$1"`, root, path)
	return path
}
