package proxmox

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/inventory"
)

// conf has the parts of a guest's config file that are needed here.
type conf struct {
	name string
	lock string // "migrate", "backup", …; "" for none
	uuid string // of SMBIOS: a migration and a restore keep it, a clone gets its own, and a container has none
	tags []string
	nics []fsm.NIC
	nets []int            // the N of netN, by index in nics
	pci  []string         // values of hostpci0 and so on: devices that the guest is given
	hint []inventory.Hint // addresses of ipconfigN, which the role PVEVMUser may write

	bridges     []string // by index in nics
	vlans       []uint16 // by index in nics; 0 without a tag
	keys        int      // the number of settings
	memory      string
	template    bool
	assignments []fsm.Assignment
	unreadable  string // why addresses may be missing
}

// line matches "key: value". Sections ([PENDING], snapshots) come after all lines that are in force.
var line = regexp.MustCompile(`^([a-z][a-z_-]*[0-9]*):\s*(.+?)\s*$`)

// The kinds of guests, by the directory of their config files.
const (
	qemu = "qemu-server"
	lxc  = "lxc"
)

// parse reads a config file up to its first section. odd describes the parts that it could not read and left out.
func parse(data []byte, kind, vmid string) (c conf, odd []string) {
	nets, addresses, pci := map[int]string{}, map[int]string{}, map[int]string{}
	for raw := range bytes.Lines(data) {
		text := strings.TrimRight(string(raw), "\r\n")
		if strings.HasPrefix(text, "[") {
			break
		}
		m := line.FindStringSubmatch(text)
		if m == nil {
			continue // a comment
		}
		key, value := m[1], m[2]
		c.keys++
		switch key {
		case "lock":
			c.lock = value
		case "memory":
			c.memory = value
		case "template":
			c.template = value == "1"
		case "smbios1":
			for param := range strings.SplitSeq(value, ",") {
				if uuid, ok := strings.CutPrefix(param, "uuid="); ok {
					c.uuid = strings.ToLower(uuid)
				}
			}
		case "tags":
			c.tags = splitTags(value)
		case "name", "hostname":
			c.name = inventory.Spell(value)
		default:
			if n, ok := numbered(key, "net"); ok {
				nets[n] = value
			}
			if n, ok := numbered(key, "ipconfig"); ok && kind == qemu {
				addresses[n] = value
			}
			if n, ok := numbered(key, "hostpci"); ok && kind == qemu {
				pci[n] = value
			}
		}
	}
	if c.name == "" {
		c.name = vmid
	}
	port := map[string]string{qemu: "tap", lxc: "veth"}[kind]
	for i := range fsm.MaxNICs { // in order; Proxmox VE has net0 to net31
		value, ok := nets[i]
		if !ok {
			continue
		}
		nic, problems := network(value, kind)
		given, more := stated(addresses[i])
		for _, p := range append(problems, more...) {
			odd = append(odd, fmt.Sprintf("net%d: %s", i, p))
		}
		for _, a := range given {
			c.hint = append(c.hint, inventory.Hint{NIC: len(c.nics), Address: a})
		}
		if nic.Tap = fmt.Sprintf("%s%si%d", port, vmid, i); nic.Network != "" || inventory.CheckTap(nic.Tap) != nil {
			nic.Tap = ""
		}
		c.nics, c.nets = append(c.nics, nic), append(c.nets, i)
		c.bridges, c.vlans = append(c.bridges, bridgeOf(value)), append(c.vlans, vlanOf(value))
	}
	for _, i := range slices.Sorted(maps.Keys(pci)) {
		c.pci = append(c.pci, pci[i])
	}
	return c, odd
}

// placeholder reports whether the file only reserves its number, for a guest that is being created or destroyed.
func (c *conf) placeholder() bool {
	return c.lock == "destroyed" || c.keys == 1 && (c.lock == "clone" || c.lock == "create")
}

// restoreStub reports whether the file is the one that stands in for a guest's config while its disks are copied from a backup. A new
// container begins with the same file.
func (c *conf) restoreStub(kind string) bool {
	switch {
	case kind == lxc:
		return c.keys == 1 && c.lock == "create"
	case c.memory == "128": // qmrestore drops its lock, unless it reads from a Backup Server
		return c.keys == 1 || c.keys == 2 && c.lock == "create"
	}
	return c.keys == 1 && c.lock == "restore" // an archive in the old tar format
}

// restoring reports whether the config is about to be replaced by that of a snapshot or a backup.
func (c *conf) restoring() bool { return c.lock == "rollback" || c.lock == "create" }

// vlanOf returns the tag among the parameters of a NIC, 0 if there is no valid one.
func vlanOf(params string) uint16 {
	const lastVLAN = 4094
	for param := range strings.SplitSeq(params, ",") {
		if vlan, ok := numbered(strings.TrimSpace(param), "tag="); ok && vlan <= lastVLAN {
			return uint16(vlan)
		}
	}
	return 0
}

func splitTags(value string) []string {
	return strings.FieldsFunc(inventory.Spell(value), func(r rune) bool { return r == ';' || r == ',' || r == ' ' })
}

// owner returns the account that follows the prefix in one of the tags, "" if there is none.
func (c *conf) owner(prefix string) (string, error) {
	found := ""
	for _, tag := range c.tags {
		account, isOwner := strings.CutPrefix(tag, prefix)
		switch {
		case prefix == "" || !isOwner || account == "" || account == found:
		case found != "":
			return "", fmt.Errorf("they name the owners %s and %s", found, account)
		default:
			found = account
		}
	}
	return found, inventory.CheckOwner(found)
}

// numbered reads "net7" as 7.
func numbered(key, word string) (int, bool) {
	digits, ok := strings.CutPrefix(key, word)
	n, err := strconv.Atoi(digits)
	return n, ok && err == nil && n >= 0
}

// network reads the parameters of an interface: of QEMU "virtio=MAC,bridge=…", of LXC "name=eth0,hwaddr=MAC,ip=192.0.2.7/24,ip6=auto".
// Without a bridge, QEMU forwards what a VM sends over connections of its own, and there is no interface on the host.
func network(params, kind string) (nic fsm.NIC, odd []string) {
	if kind == qemu {
		nic.Network = fsm.NetworkUser
	}
	for param := range strings.SplitSeq(params, ",") {
		key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
		isMAC := key == "hwaddr" && kind == lxc || kind == qemu && (key == "macaddr" || slices.Contains(models(), key))
		switch {
		case isMAC:
			mac, err := fsm.ParseMAC(value)
			if err != nil {
				odd = append(odd, err.Error())
			}
			nic.MAC = mac
		case key == "bridge":
			nic.Network = ""
		}
	}
	if kind == lxc {
		var problems []string
		nic.Addresses, problems = stated(params)
		odd = append(odd, problems...)
	}
	return nic, odd
}

// stated returns the addresses among parameters like "ip=192.0.2.7/24,gw=192.0.2.1,ip6=auto".
func stated(params string) (addresses []netip.Addr, odd []string) {
	for param := range strings.SplitSeq(params, ",") {
		key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
		if key != "ip" && key != "ip6" || slices.Contains([]string{"", "dhcp", "auto", "manual"}, value) {
			continue
		}
		text, _, _ := strings.Cut(value, "/")
		a, err := inventory.Address(text)
		if err != nil {
			odd = append(odd, err.Error())
			continue
		}
		addresses = append(addresses, a)
	}
	return addresses, odd
}

// models returns the models of NICs: their names are the keys before the MAC address.
func models() []string {
	return []string{
		"virtio", "e1000", "e1000-82540em", "e1000-82544gc", "e1000-82545em", "e1000e", "i82551", "i82557b", "i82559er",
		"ne2k_isa", "ne2k_pci", "pcnet", "rtl8139", "vmxnet3",
	}
}
