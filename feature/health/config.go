package health

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/configtype"
)

// Config is the section [health] of the config file.
type Config struct {
	// Disks are paths on the file systems that are watched, besides the file system of the data directory. nil: the usual places of VMs'
	// disks.
	Disks []string `toml:"disks"`
	// Services are the systemd services that must run, without ".service". nil: the usual ones, as far as this machine uses them.
	Services   []string   `toml:"services"`
	Thresholds Thresholds `toml:"norms"`
}

// Thresholds has a threshold for each problem, under the problem's code.
type Thresholds struct {
	CPUBusy        Threshold `toml:"cpu_busy"`
	CPUPressure    Threshold `toml:"cpu_pressure"`
	SoftIRQBusy    Threshold `toml:"softirq_busy"`
	MemoryLow      Threshold `toml:"memory_low"`
	MemoryPressure Threshold `toml:"memory_pressure"`
	IOPressure     Threshold `toml:"io_pressure"`
	DiskFull       Threshold `toml:"disk_full"`
	DiskSlow       Threshold `toml:"disk_slow"`
	BacklogDrops   Threshold `toml:"backlog_drops"`
	NICLoss        Threshold `toml:"nic_loss"`
	ConntrackFull  Threshold `toml:"conntrack_full"`
	ServiceDown    Threshold `toml:"service_down"`
}

// Threshold says when a value is a problem.
type Threshold struct {
	Limit float64 `toml:"limit"` // this value and worse ones are a problem; 0: none is
	// Recover ends the problem once the value is better than this. 0: a fifth better than the limit.
	Recover float64             `toml:"recover"`
	For     configtype.Duration `toml:"for"` // how long the value must have been beyond the limit
}

// defaults returns thresholds that a busy host meets as long as it has no fault. docs/monitoring.md has them, too.
func defaults() *Config {
	threshold := func(limit float64, lasting time.Duration) Threshold {
		return Threshold{Limit: limit, For: configtype.Duration{Duration: lasting}}
	}
	return &Config{Thresholds: Thresholds{
		CPUBusy:        threshold(0, 10*time.Minute), // VMs may use all cores
		CPUPressure:    threshold(90, 10*time.Minute),
		SoftIRQBusy:    threshold(90, 2*time.Minute),
		MemoryLow:      threshold(3, 5*time.Minute),
		MemoryPressure: threshold(10, 2*time.Minute),
		IOPressure:     threshold(0, 10*time.Minute), // one backup on an idle host is enough for 100 %
		DiskFull:       threshold(5, time.Minute),
		DiskSlow:       threshold(500, 2*time.Minute),
		BacklogDrops:   threshold(100, 2*time.Minute),
		NICLoss:        threshold(1, 2*time.Minute),
		ConntrackFull:  threshold(90, time.Minute),
		ServiceDown:    threshold(1, time.Minute),
	}}
}

// diskPaths returns the folders in which libvirt, Proxmox VE and OpenVZ keep the disks of VMs.
func diskPaths() []string {
	return []string{"/var/lib/libvirt/images", "/var/lib/vz", "/vz"}
}

// services returns the services to watch, and whether the config file names them. By default these are services without which a node can't
// run or connect VMs.
func (c *Config) services() (names []string, named bool) {
	if c.Services != nil {
		return c.Services, true
	}
	return []string{"libvirtd", "virtqemud", "ovs-vswitchd", "ovsdb-server", "pve-cluster", "prl-disp"}, false
}

// Validate implements feature.Config.
func (c *Config) Validate() error {
	for _, p := range c.Disks {
		if !filepath.IsAbs(p) {
			return fmt.Errorf("disks: %q is not an absolute path", p)
		}
	}
	for _, s := range c.Services {
		if s == "" || strings.ContainsAny(s, "/ ") || strings.HasSuffix(s, ".service") {
			return fmt.Errorf("services: %q is not the name of a service: write it as in \"libvirtd\"", s)
		}
	}
	for _, r := range rules(&c.Thresholds) {
		if err := r.threshold.validate(r.low); err != nil {
			return fmt.Errorf("norms.%s: %w", r.code, err)
		}
	}
	return nil
}

func (n Threshold) validate(low bool) error {
	switch {
	case n.Limit < 0 || n.Recover < 0 || n.For.Duration < 0:
		return errors.New("want no negative values")
	case n.Recover != 0 && low && n.Recover < n.Limit:
		return fmt.Errorf("recover is %g, want at least the limit, %g", n.Recover, n.Limit)
	case n.Recover != 0 && !low && n.Recover > n.Limit:
		return fmt.Errorf("recover is %g, want at most the limit, %g", n.Recover, n.Limit)
	}
	return nil
}
