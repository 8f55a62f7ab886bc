package watchdog

import (
	"io/fs"
	"time"
)

// inventoryOff names a hypervisor that runs on a node without an inventory driver.
func (v *Vitals) inventoryOff(time.Time) string {
	if v.UnwatchedRoot == nil {
		return ""
	}
	for _, h := range []struct{ name, file string }{
		{"Proxmox VE", "run/pvedaemon.pid"}, {"OpenVZ", "proc/vz/veinfo"}, {"libvirt", "run/libvirtd.pid"}, {"libvirt", "run/virtqemud.pid"},
		{"Incus", "var/lib/incus/unix.socket"}, {"Incus", "run/incus/unix.socket"},
		{"LXD", "var/lib/lxd/unix.socket"}, {"LXD", "var/snap/lxd/common/lxd.pid"},
	} {
		if _, err := fs.Stat(v.UnwatchedRoot, h.file); err == nil {
			return h.name + ` runs on this node, but inventory.driver is "none"`
		}
	}
	return ""
}
