package agent

import (
	"log/slog"
	"testing"
)

func TestInventoryDrivers(t *testing.T) {
	for name, c := range map[string]struct {
		driver any
		want   string // type of the driver, "" for an error
	}{
		"default":            {nil, "nil"},
		"empty":              {"", "nil"},
		"none":               {"none", "nil"},
		"a list of none":     {[]any{"none"}, "nil"},
		"one":                {"libvirt", "one"},
		"a list of one":      {[]any{"openvz"}, "one"},
		"all but static":     {[]any{"libvirt", "openvz", "proxmox", "exec"}, "several"},
		"static without dir": {"static", ""},
		"unknown":            {"xen", ""},
		"unknown in a list":  {[]any{"libvirt", "xen"}, ""},
		"none beside one":    {[]any{"libvirt", "none"}, ""},
		"twice":              {[]any{"exec", "exec"}, ""},
		"no name":            {7, ""},
		"no name in a list":  {[]any{7}, ""},
		"an empty list":      {[]any{}, ""},
	} {
		i := InventoryConfig{Driver: c.driver}
		i.setDefaults()
		hints := 0
		d, err := i.newDriver(slog.Default(), func() <-chan struct{} { hints++; return nil })
		problems := 0
		i.validate(func(string, string, ...any) { problems++ })
		if (err == nil) != (problems == 0) {
			t.Errorf("%s: newDriver returned the error %v, but validate found %d problems", name, err, problems)
		}
		got := ""
		switch {
		case err != nil:
		case d == nil:
			got = "nil"
		case hints == 3:
			got = "several"
		default:
			got = "one"
		}
		if got != c.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, c.want)
		}
	}
}

// TestEveryInventorySaysThatItCannotRead: every driver reports a failure until it has read the VMs once.
func TestEveryInventorySaysThatItCannotRead(t *testing.T) {
	i := InventoryConfig{}
	i.Static.Dir = t.TempDir()
	i.setDefaults()
	for _, driver := range []any{"libvirt", "openvz", "proxmox", "exec", "static", []any{"static", "exec"}} {
		i.Driver = driver
		d, err := i.newDriver(slog.Default(), func() <-chan struct{} { return nil })
		if err != nil {
			t.Fatal(err)
		}
		if why := d.(interface{ Failing() string }).Failing(); why == "" {
			t.Errorf("%v says nothing", driver)
		}
	}
}

func TestAPlatformMustBeKnownAndNeedsLibvirt(t *testing.T) {
	for c, want := range map[[2]string]int{{"libvirt", "openstack"}: 0, {"libvirt", "nova"}: 1, {"incus", "opennebula"}: 1} {
		i, problems := InventoryConfig{Driver: c[0], Platform: c[1]}, 0
		i.setDefaults()
		i.validate(func(string, string, ...any) { problems++ })
		if problems != want {
			t.Errorf("%v: %d problems, want %d", c, problems, want)
		}
	}
}
