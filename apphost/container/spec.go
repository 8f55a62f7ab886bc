package container

import (
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

const (
	cpuPeriod = 100_000 // microseconds
	ids       = 65536   // users and groups in a container
)

// capabilities are Docker's, except for those that DESIGN.md gives a reason for. They count inside the container's user namespace only.
var capabilities = []string{ //nolint:gochecknoglobals // a constant
	"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_KILL", "CAP_NET_BIND_SERVICE", "CAP_SETGID", "CAP_SETUID",
	"CAP_FSETID", "CAP_SETFCAP", "CAP_SETPCAP", "CAP_SYS_CHROOT",
}

// spec returns the container's config.json.
func spec(o Options, root string) (*specs.Spec, error) {
	if len(o.Args) == 0 {
		return nil, errors.New("the image does not say what to run: it has neither ENTRYPOINT nor CMD")
	}
	var allowed unix.Rlimit // a host that is a container itself can't exceed its own limit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &allowed); err != nil {
		return nil, err
	}
	files := min(o.Limits.Files, allowed.Max)
	period, quota := uint64(cpuPeriod), int64(o.Limits.CPU*cpuPeriod)
	s := &specs.Spec{
		Version:  "1.0.2",
		Hostname: o.ID,
		Root:     &specs.Root{Path: root},
		Process: &specs.Process{
			Args: o.Args, Cwd: path.Join("/", o.Program.Dir),
			Env:     environment(o),
			Rlimits: []specs.POSIXRlimit{{Type: "RLIMIT_NOFILE", Hard: files, Soft: files}, {Type: "RLIMIT_CORE"}},
		},
		Linux: &specs.Linux{
			CgroupsPath: cgroupsPath + o.ID,
			Resources: &specs.LinuxResources{
				Devices: []specs.LinuxDeviceCgroup{{Allow: false, Access: "rwm"}},
				Memory:  &specs.LinuxMemory{Limit: &o.Limits.Memory, Swap: &o.Limits.Memory},
				CPU:     &specs.LinuxCPU{Period: &period, Quota: &quota},
				Pids:    &specs.LinuxPids{Limit: &o.Limits.Processes},
			},
			UIDMappings: []specs.LinuxIDMapping{{HostID: Shift, Size: ids}},
			GIDMappings: []specs.LinuxIDMapping{{HostID: Shift, Size: ids}},
			// An image's user other than root has no capabilities, but expects to open port 80 and to ping, as with Docker.
			Sysctl: map[string]string{"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 65535"},
			MaskedPaths: []string{"/proc/acpi", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/timer_list",
				"/proc/timer_stats", "/proc/sched_debug", "/proc/scsi", "/sys/firmware", "/sys/devices/virtual/powercap"},
			ReadonlyPaths: []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"},
		},
	}
	err := setUser(s.Process, root, o.User)
	if err != nil {
		return nil, err
	}
	for _, kind := range []specs.LinuxNamespaceType{
		specs.PIDNamespace, specs.MountNamespace, specs.IPCNamespace, specs.UTSNamespace, specs.CgroupNamespace, specs.NetworkNamespace,
		specs.UserNamespace,
	} {
		s.Linux.Namespaces = append(s.Linux.Namespaces, specs.LinuxNamespace{Type: kind})
	}
	if s.Mounts, err = mounts(o); err != nil {
		return nil, err
	}
	s.Linux.Seccomp, err = seccomp.GetDefaultProfile(s)
	return s, err
}

func mounts(o Options) ([]specs.Mount, error) {
	mount := func(to, kind string, options ...string) specs.Mount {
		return specs.Mount{Destination: to, Type: kind, Source: kind, Options: options}
	}
	all := []specs.Mount{
		mount("/proc", "proc", "nosuid", "noexec", "nodev"),
		mount("/dev", "tmpfs", "nosuid", "strictatime", "mode=755", "size=64m"),
		mount("/dev/pts", "devpts", "nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"),
		mount("/dev/shm", "tmpfs", "nosuid", "noexec", "nodev", "mode=1777", "size=64m"),
		mount("/dev/mqueue", "mqueue", "nosuid", "noexec", "nodev"),
		mount("/sys", "sysfs", "nosuid", "noexec", "nodev", "ro"),
		mount("/sys/fs/cgroup", "cgroup", "nosuid", "noexec", "nodev", "relatime", "ro"), // Java and Node.js read their memory limit there
	}
	for _, path := range slices.Sorted(maps.Keys(o.Folders)) { // a folder before those inside it
		all = append(all, specs.Mount{Destination: path, Type: "bind", Source: o.Folders[path], Options: []string{"bind", "nosuid", "nodev"}})
	}
	for name, text := range map[string]string{
		"resolv.conf": "nameserver " + o.DNS + "\noptions timeout:2 attempts:3\n",
		"hosts":       hostsFile(o),
		"hostname":    o.ID + "\n",
	} {
		file := filepath.Join(o.Dir, name)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return nil, err
		}
		all = append(all, specs.Mount{Destination: "/etc/" + name, Type: "bind", Source: file,
			Options: []string{"bind", "ro", "nosuid", "nodev", "noexec"}})
	}
	return all, nil
}

// environment returns the variables, each once.
func environment(o Options) []string {
	env := []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOSTNAME=" + o.ID}
	for _, v := range o.Env {
		name, _, _ := strings.Cut(v, "=")
		env = slices.DeleteFunc(env, func(old string) bool { return strings.HasPrefix(old, name+"=") })
		env = append(env, v)
	}
	return env
}
