package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// PCIDevices is where the kernel lists the PCI devices of this node.
const PCIDevices = "/sys/bus/pci/devices"

// IsNIC reports whether a PCI device that a guest was given is a NIC, by its class. The address is like "0000:01:00.0".
// Without the function (the ".0"), it stands for all devices of the slot. dir is PCIDevices. If there is an error, the result is true: the
// device may be a NIC, and on such a NIC blocks can't be enforced.
func IsNIC(dir, address string) (bool, error) {
	files, err := filepath.Glob(filepath.Join(dir, address+"*", "class"))
	if err != nil || len(files) == 0 {
		return true, fmt.Errorf("PCI device %s: not in %s", address, dir)
	}
	for _, file := range files {
		class, err := os.ReadFile(file)
		if err != nil {
			return true, fmt.Errorf("PCI device %s: %w", address, err)
		}
		if strings.HasPrefix(string(class), "0x02") {
			return true, nil
		}
	}
	return false, nil
}
