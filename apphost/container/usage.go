package container

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
)

const (
	cgroups     = "/sys/fs/cgroup"
	cgroupsPath = "/palisade-apps/"
)

// Used returns what the container uses: processor time since Create, and memory and disk now.
func (c *Container) Used() hostapi.Used {
	u := hostapi.Used{}
	u.Disk, _ = c.disk.statfs()
	if unified() {
		u.CPU = float64(number(figure(c.o.ID, "", "cpu.stat", "usage_usec"))) / 1e6
		u.Memory = number(figure(c.o.ID, "", "memory.current", ""))
		return u
	}
	u.CPU = float64(number(figure(c.o.ID, "cpuacct", "cpuacct.usage", ""))) / 1e9
	u.Memory = number(figure(c.o.ID, "memory", "memory.usage_in_bytes", ""))
	return u
}

// MemoryKills returns how many processes of the container the kernel has killed for lack of memory. This is known until the container is
// deleted.
func (c *Container) MemoryKills() int64 {
	if unified() {
		return number(figure(c.o.ID, "", "memory.events", "oom_kill"))
	}
	return number(figure(c.o.ID, "memory", "memory.oom_control", "oom_kill"))
}

// figure returns a value from a file of the container's cgroup. name selects a value in a file with several; it is "" for a file with one
// value. controller is "" with cgroup version 2.
func figure(id, controller, file, name string) string {
	b, err := os.ReadFile(filepath.Join(cgroups, controller, cgroupsPath, id, file))
	if err != nil {
		return ""
	}
	if name == "" {
		return strings.TrimSpace(string(b))
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) == 2 && f[0] == name {
			return f[1]
		}
	}
	return ""
}

func number(s string) int64 {
	n, _ := strconv.ParseInt(s, 10, 64)
	return n
}
