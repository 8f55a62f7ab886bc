package proxmox

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/palisade/palisade/internal/inventory"
)

// addressForm matches the address of a PCI device, or of all functions of a slot. If the domain is left out, it is 0000. Disks behind
// Intel's VMD have a domain with five digits.
var addressForm = regexp.MustCompile(`^(?:[0-9a-f]{4,8}:)?[0-9a-f]{2}:[0-9a-f]{2}(?:\.[0-9a-f])?$`)

// isNIC reports whether one of the devices that hostpciN names is a NIC: "01:00.0;01:00.1,pcie=1", "host=0000:01:00" or
// "mapping=NAME", whose devices are those of the cluster's list for this node. If there is an error, isNIC returns true with it, see
// inventory.IsNIC.
func (n node) isNIC(value, self string) (bool, error) {
	var addresses []string
	for param := range strings.SplitSeq(value, ",") {
		key, v, named := strings.Cut(param, "=")
		switch {
		case !named:
			addresses = append(addresses, strings.Split(key, ";")...)
		case key == "host":
			addresses = append(addresses, strings.Split(v, ";")...)
		case key == "mapping":
			data, err := inventory.ReadFile(filepath.Join(n.dir, "mapping", "pci.cfg"), maxConf)
			if err != nil {
				return true, err
			}
			addresses = append(addresses, mapped(string(data), v, self)...)
		}
	}
	if len(addresses) == 0 {
		return true, fmt.Errorf("%q names no device of this node", value)
	}
	for _, a := range addresses {
		if !addressForm.MatchString(a) {
			return true, fmt.Errorf("%q is not the address of a PCI device", a)
		}
		if strings.Count(a, ":") == 1 {
			a = "0000:" + a
		}
		if isNIC, err := inventory.IsNIC(n.devices, a); isNIC {
			return true, err
		}
	}
	return false, nil
}

// mapped returns the addresses that the cluster's list has under a name for a node. A section begins with its name. Its lines with "map"
// are like "id=8086:1521,node=pve1,path=0000:01:00.0;0000:01:00.1,…".
func mapped(list, name, self string) (addresses []string) {
	section := ""
	for line := range strings.Lines(list) {
		text := strings.TrimSpace(line)
		if text != "" && line[0] != ' ' && line[0] != '\t' {
			section = text
		}
		entry, found := strings.CutPrefix(text, "map ")
		if !found || section != name {
			continue
		}
		at := make(map[string]string)
		for param := range strings.SplitSeq(entry, ",") {
			key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
			at[key] = value
		}
		if at["node"] == self {
			addresses = append(addresses, strings.Split(at["path"], ";")...)
		}
	}
	return addresses
}
