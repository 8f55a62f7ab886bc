package libvirt

import (
	"encoding/xml"
	"fmt"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/vmdevice"
)

// anyDevice is any child of <devices>. libvirtxml would skip the elements that it does not know.
type anyDevice struct {
	XMLName xml.Name
	Type    string `xml:"type,attr"`
	Source  struct {
		Mode string `xml:"mode,attr"`
	} `xml:"source"`
	Target struct {
		Type string `xml:"type,attr"`
	} `xml:"target"`
}

// otherDevices returns the devices of a domain that are neither NICs nor harmless.
func otherDevices(text string) (devices []fsm.Device, err error) {
	var doc struct {
		Devices struct {
			All []anyDevice `xml:",any"`
		} `xml:"devices"`
		Args []struct {
			Value string `xml:"value,attr"`
		} `xml:"commandline>arg"`
	}
	if err := xml.Unmarshal([]byte(text), &doc); err != nil {
		return nil, fmt.Errorf("domain XML: %w", err)
	}
	count := map[string]int{}
	for _, d := range doc.Devices.All {
		element := d.XMLName.Local
		if why := d.unenforceable(); why != "" {
			devices = append(devices, fsm.Device{Name: fmt.Sprint(element, count[element]), Type: element, Unenforceable: why})
		}
		count[element]++
	}
	args := make([]string, len(doc.Args))
	for i, arg := range doc.Args {
		args[i] = arg.Value
	}
	if !vmdevice.HarmlessQEMUArgs(args) {
		devices = append(devices, fsm.Device{Name: "qemu:commandline", Type: "config", Unenforceable: vmdevice.RawOptions})
	}
	return devices, nil
}

// unenforceable returns why blocks do not stop the device's traffic, "" if it has none or is reported as a NIC.
func (d *anyDevice) unenforceable() string {
	switch name := d.XMLName.Local; name {
	case "interface", "emulator", "disk", "controller", "lease", "filesystem", "smartcard", "input", "tpm", "graphics", "sound", "audio",
		"video", "redirfilter", "hub", "watchdog", "memballoon", "rng", "nvram", "panic", "memory", "iommu", "vsock", "crypto", "pstore":
		return ""
	case "serial", "console", "parallel", "channel", "redirdev":
		isConsole := (name == "serial" || name == "console") && d.Source.Mode == "bind" // such as Nova's serial console
		if d.Type == "udp" || d.Type == "tcp" && !isConsole || d.Target.Type == "guestfwd" {
			return "QEMU passes its data to the network through a socket of the node"
		}
		return ""
	case "hostdev":
		switch d.Type {
		case "pci", "scsi", "scsi_host", "mdev", "storage": // network adapters on PCI are reported as NICs
			return ""
		}
		return vmdevice.Passthrough
	case "shmem":
		return "it shares memory with other VMs or programs"
	}
	return vmdevice.Unknown
}
