package spread

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/linux/cores"
)

// nic is a network interface with receive queues.
type nic struct {
	name   string
	near   []int   // cores that packets can be spread over: those on the NIC's NUMA node, without isolated ones
	queues []queue // sorted by name
}

// queue is a receive queue.
type queue struct {
	id  string // for example "eth0/rx-0"
	set []int  // cores that its packets are spread over; none: the core that takes the NIC's interrupt does everything
}

// sysfs reads and changes network interfaces below the directory where sysfs is mounted.
type sysfs string

// NICs returns all physical NICs and the named interfaces.
func (s sysfs) NICs(named []string) ([]nic, error) {
	entries, err := os.ReadDir(s.path("class/net"))
	if err != nil {
		return nil, err
	}
	usable, err := s.usableCores()
	if err != nil {
		return nil, err
	}
	var out []nic
	for _, e := range entries {
		if !feature.IsPhysicalNIC(s.path("class/net", e.Name())) && !slices.Contains(named, e.Name()) {
			continue
		}
		c, err := s.nic(e.Name(), usable)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it was removed or renamed meanwhile
		}
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

func (s sysfs) nic(name string, usable []int) (nic, error) {
	c := nic{name: name, near: usable}
	if local, err := s.list("class/net", name, "device/local_cpulist"); err == nil { // virtual devices have none
		if both := without(usable, without(usable, local)); len(both) > 0 {
			c.near = both
		}
	}
	paths, err := filepath.Glob(s.path("class/net", name, "queues/rx-*"))
	if err != nil {
		return nic{}, err
	}
	for _, p := range paths {
		q := queue{id: name + "/" + filepath.Base(p)}
		if q.set, err = s.Set(q.id); err != nil {
			return nic{}, err
		}
		c.queues = append(c.queues, q)
	}
	return c, nil
}

// usableCores returns the cores that are online and do the kernel's work. The kernel itself takes isolated cores out of masks.
func (s sysfs) usableCores() ([]int, error) {
	online, err := s.list("devices/system/cpu/online")
	if err != nil {
		return nil, err
	}
	for _, file := range []string{"isolated", "nohz_full"} {
		if set, err := s.list("devices/system/cpu", file); err == nil { // nohz_full is missing, or "(null)", where the kernel has none
			online = without(online, set)
		}
	}
	return online, nil
}

// Set returns the cores that the packets of a queue are spread over.
func (s sysfs) Set(id string) ([]int, error) {
	b, err := os.ReadFile(s.mask(id))
	if err != nil {
		return nil, err
	}
	return cores.ParseMask(string(b))
}

// Spread sets the cores that the packets of a queue are spread over.
func (s sysfs) Spread(id string, set []int) error {
	return os.WriteFile(s.mask(id), []byte(cores.Mask(set)), 0)
}

// mask returns the path of the file with the cores of a queue.
func (s sysfs) mask(id string) string {
	name, queue, _ := strings.Cut(id, "/")
	return s.path("class/net", name, "queues", queue, "rps_cpus")
}

func (s sysfs) list(path ...string) ([]int, error) {
	b, err := os.ReadFile(s.path(path...))
	if err != nil {
		return nil, err
	}
	set, err := cores.ParseList(string(b))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.path(path...), err)
	}
	return set, nil
}

func (s sysfs) path(parts ...string) string {
	return filepath.Join(append([]string{string(s)}, parts...)...)
}

// without returns the members of a set that are not in the other one.
func without(set, other []int) []int {
	return slices.DeleteFunc(slices.Clone(set), func(core int) bool { return slices.Contains(other, core) })
}
