package agent

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/exec"
	"github.com/palisade/palisade/internal/inventory/incus"
	"github.com/palisade/palisade/internal/inventory/libvirt"
	"github.com/palisade/palisade/internal/inventory/openvz"
	"github.com/palisade/palisade/internal/inventory/proxmox"
	"github.com/palisade/palisade/internal/inventory/static"
	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/util/platform"
)

// InventoryConfig says how this node learns which VMs it runs.
type InventoryConfig struct {
	// Driver is the name of a driver, or an array of names for a node with several hypervisors. "none" can't be combined with others. If
	// two drivers report the same VM, the report of the first one counts.
	Driver any `toml:"driver"`
	// Trigger is a file. When it is touched, the drivers that poll their hypervisor at intervals do so at once.
	Trigger string `toml:"trigger"`
	// Platform is "openstack" or "opennebula" to take owners from that platform's metadata in libvirt's domains.
	Platform string `toml:"platform"`

	// The drivers. The tag is the name of the driver and of its section.
	Libvirt libvirt.Config `toml:"libvirt"`
	OpenVZ  openvz.Config  `toml:"openvz"`
	Proxmox proxmox.Config `toml:"proxmox"`
	Exec    exec.Config    `toml:"exec"`
	Static  static.Config  `toml:"static"`
	Incus   incus.Config   `toml:"incus"`
}

func (i *InventoryConfig) setDefaults() {
	if i.Driver == nil || i.Driver == "" {
		i.Driver = "none"
	}
	i.Trigger = cmp.Or(i.Trigger, "/run/palisade/look")
	i.Libvirt.HookTimeout.Duration = cmp.Or(i.Libvirt.HookTimeout.Duration, hook.DefaultTimeout)
}

// sections returns the sections of all drivers by name, and the names in the order of the fields.
func (i *InventoryConfig) sections() (names []string, all map[string]inventory.Section) {
	all = make(map[string]inventory.Section)
	for field, value := range reflect.ValueOf(i).Elem().Fields() {
		if s, ok := value.Addr().Interface().(inventory.Section); ok {
			name := field.Tag.Get("toml")
			names, all[name] = append(names, name), s
		}
	}
	return names, all
}

// drivers returns the names of the configured drivers, nil if Driver is "none".
func (i *InventoryConfig) drivers() ([]string, error) {
	var names []string
	switch d := i.Driver.(type) {
	case string:
		names = []string{d}
	case []any:
		for _, one := range d {
			name, ok := one.(string)
			if !ok {
				return nil, fmt.Errorf("%v is not the name of a driver", one)
			}
			names = append(names, name)
		}
	default:
		return nil, errors.New("want a name, or an array of names")
	}
	if slices.Equal(names, []string{"none"}) {
		return nil, nil
	}
	known, _ := i.sections()
	for n, name := range names {
		switch {
		case !slices.Contains(known, name):
			return nil, fmt.Errorf("%q is not one of %s; \"none\" can't be combined with others", name, strings.Join(known, ", "))
		case slices.Contains(names[:n], name):
			return nil, fmt.Errorf("%q is named twice", name)
		}
	}
	if len(names) == 0 {
		return nil, errors.New("is empty; use \"none\" for a node without an inventory")
	}
	return names, nil
}

// hasOpenVZ reports whether containers of OpenVZ can run on this node.
func (i *InventoryConfig) hasOpenVZ() bool {
	names, err := i.drivers()
	return err == nil && slices.Contains(names, "openvz")
}

func (i *InventoryConfig) validate(bad func(key, format string, args ...any)) {
	if d := i.Libvirt.HookTimeout.Duration; d < hook.MinTimeout || d > hook.MaxTimeout {
		bad("inventory.libvirt.hook_timeout", "is %s; give %s to %s", d, hook.MinTimeout, hook.MaxTimeout)
	}
	names, err := i.drivers()
	if err != nil {
		bad("inventory.driver", "%s", err)
		return
	}
	switch {
	case i.Platform == "":
	case i.Platform != platform.OpenStack && i.Platform != platform.OpenNebula:
		bad("inventory.platform", "%q is neither %s nor %s", i.Platform, platform.OpenStack, platform.OpenNebula)
	case !slices.Contains(names, "libvirt"):
		bad("inventory.platform", "needs the driver libvirt")
	}
	_, sections := i.sections()
	for _, name := range names {
		if _, err := sections[name].Open(inventory.Node{Logger: slog.Default()}); err != nil {
			bad("inventory."+name, "%s", err)
		}
	}
}

// newDriver returns nil when the node has no inventory. hints is called once for each driver that polls its hypervisor at intervals.
func (i *InventoryConfig) newDriver(log *slog.Logger, hints func() <-chan struct{}) (inventory.Driver, error) {
	names, err := i.drivers()
	if err != nil {
		return nil, err
	}
	_, sections := i.sections()
	var drivers []inventory.Driver
	for _, name := range names {
		d, err := sections[name].Open(inventory.Node{Logger: log, Trigger: i.Trigger, Platform: i.Platform, NewHints: hints})
		if err != nil {
			return nil, err
		}
		drivers = append(drivers, d)
	}
	switch len(drivers) {
	case 0:
		return nil, nil //nolint:nilnil // no driver is a valid choice, and no error
	case 1:
		return drivers[0], nil
	}
	return inventory.Several(log, drivers...), nil
}
