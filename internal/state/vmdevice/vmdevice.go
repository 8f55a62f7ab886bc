// Package vmdevice says what a VM's devices other than NICs (see fsm.Device) mean for blocks.
package vmdevice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
)

// Reasons for fsm.Device.Unenforceable that several drivers give.
const (
	Unknown     = "Palisade does not know this type of device"
	Passthrough = "it is a device of the node, and may be a network adapter"
	RawOptions  = "raw hypervisor options may add a network connection"
)

// ExcessNICs stands for the NICs of a VM that a driver had to leave out.
func ExcessNICs() fsm.Device {
	return fsm.Device{Name: "further NICs", Type: "nic", Unenforceable: fmt.Sprintf("only %d NICs of a VM can be blocked", fsm.MaxNICs)}
}

// CoversProxies reports whether nodes apply a block to the ports of proxies.
func CoversProxies(b *fsm.Block) bool {
	return (b.Target.VM != "" || b.Target.Account != "") && b.Enforcer() == fsm.EnforcerCore
}

// Bypass says which of a VM's devices lets traffic past a block that applies to the VM. It returns "" if none does.
func Bypass(devices []fsm.Device, b *fsm.Block) string {
	for _, d := range devices {
		switch {
		case d.Unenforceable != "" && b.Protects():
			return fmt.Sprintf("its device %s can't be protected: %s", describe(d), d.Unenforceable)
		case d.Unenforceable != "":
			return fmt.Sprintf("its device %s can't be blocked: %s", describe(d), d.Unenforceable)
		case d.Idle || CoversProxies(b) || !carriesTrafficOf(d, b):
		case b.Protects():
			return fmt.Sprintf("this protection does not apply to its device %s; set nat=true", describe(d))
		default:
			return fmt.Sprintf("this kind of block does not apply to its device %s; block the VM itself, or set nat=true", describe(d))
		}
	}
	return ""
}

// carriesTrafficOf reports whether a proxy can carry traffic that a block is meant to stop. A VM can't open connections through a proxy.
func carriesTrafficOf(d fsm.Device, b *fsm.Block) bool {
	if len(b.Ports) == 0 {
		return true
	}
	listen, err := Listening(d, b.Ports)
	return b.Direction != fsm.Out && (err != nil || len(listen.Ports) > 0)
}

func describe(d fsm.Device) string { return fmt.Sprintf("%.64q (%.64s)", d.Name, d.Type) }

// HarmlessQEMUArgs reports whether extra arguments of QEMU are all known to add no network connection.
func HarmlessQEMUArgs(args []string) bool {
	harmless := strings.Fields(`accel acpitable bios boot cpu drive fw_cfg global k m M machine no-hpet no-reboot numa object overcommit rtc
		smbios smp spice uuid vga vnc`)
	for i, arg := range args {
		option := strings.TrimLeft(arg, "-")
		switch {
		case option == arg, slices.Contains(harmless, option):
		case option == "device" && i+1 < len(args) && !strings.Contains(args[i+1], "host") && !strings.Contains(args[i+1], "vfio"):
			// An emulated device has no connection without a backend, which needs another option.
		default:
			return false
		}
	}
	return true
}

// HarmlessLXCKey reports whether a raw key of LXC leaves the container's network as the platform has configured it.
func HarmlessLXCKey(key string) bool {
	return !slices.ContainsFunc([]string{"lxc.net", "lxc.namespace", "lxc.include"}, func(p string) bool { return strings.HasPrefix(key, p) })
}

// HarmlessDeviceNode reports whether a device node that a container is given is known not to reach a network. Tunnels that the container
// makes with /dev/net/tun or /dev/ppp pass its NICs.
func HarmlessDeviceNode(path string) bool {
	known := strings.Fields("net/tun ppp fuse kvm vhost-net dri/ nvidia kfd snd/ video loop sd vd nvme zd zvol/ dm- mapper/ disk/ kmsg")
	return slices.ContainsFunc(known, func(name string) bool { return strings.HasPrefix(path, "/dev/"+name) })
}
