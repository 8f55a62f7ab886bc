// Package nspawn boots Debian systems with systemd-nspawn.
package nspawn

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
)

// Machine is a container with systemd. Its disk survives a power cut.
type Machine struct {
	Root string // its disk
	PID  int    // of its systemd, while it runs

	name    string // of the container and its control group, unique on the host
	console string // the file with its console's output
	process *exec.Cmd
}

// mountCgroup2 provides the unified hierarchy of control groups, which systemd needs, even if the host uses the old ones.
const mountCgroup2 = `if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
	umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
fi
`

// New creates a machine from a system of debroot.Get. It does not run yet, and is removed when the test ends.
func New(t testing.TB, system string) *Machine {
	t.Helper()
	testenv.NeedPrograms(t, "systemd-nspawn")
	m := &Machine{Root: debroot.Overlay(t, system), name: "palisade-test-" + rand.Text()[:8], console: filepath.Join(t.TempDir(), "console")}
	t.Cleanup(func() {
		m.PowerOff(t)
		if t.Failed() {
			t.Logf("log of the machine:\n%s", m.log())
		}
	})
	command.Must(t, "mkdir", "-p", filepath.Join(m.Root, "var/log/journal")) // kept between boots
	return m
}

// Options say how a machine boots.
type Options struct {
	Netns   string            // the name of its network namespace
	Binds   map[string]string // directories of the host, by their paths in the machine
	Nesting bool              // it may run containers
}

// Boot switches the machine on, and waits until systemd has started all units.
func (m *Machine) Boot(t testing.TB, o Options) {
	t.Helper()
	console, err := os.OpenFile(m.console, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close()
	const enterCgroup = mountCgroup2 + `mount --mkdir -t tmpfs none /run/systemd/nspawn
		mkdir "/sys/fs/cgroup/$0"; echo $$ > "/sys/fs/cgroup/$0/cgroup.procs"; exec "$@"`
	args := []string{"--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", enterCgroup, m.name}
	if o.Nesting {
		m.prepareNesting(t)
		args = append(args, "env", "SYSTEMD_SECCOMP=0", "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network")
	}
	args = append(args, "systemd-nspawn", "-q", "-D", m.Root, "-M", m.name,
		"--register=no", "--keep-unit", "--console=pipe", "--resolv-conf=off",
		"--network-namespace-path=/run/netns/"+o.Netns, "--capability=CAP_NET_ADMIN,CAP_NET_RAW,CAP_BPF", "--system-call-filter=bpf")
	for path, dir := range o.Binds {
		args = append(args, "--bind="+dir+":"+path)
	}
	process := exec.Command("unshare", append(args, "--boot", "systemd.log_target=console")...) //nolint:noctx // it may outlive a subtest
	process.Stdout, process.Stderr = console, console
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	m.process = process
	wait.Poll{Pause: 50 * time.Millisecond}.Succeeds(t, "the machine is up", func() error {
		if m.PID = systemdBelow(process.Process.Pid); m.PID == 0 {
			return errors.New("it has no init yet")
		}
		out, err := m.Try("systemctl", "is-system-running")
		if state := strings.TrimSpace(out); state == "running" || state == "degraded" {
			return nil
		}
		return fmt.Errorf("it is %q: %w", out, err)
	})
}

// nestingUnit mounts proc and sysfs in full: otherwise the kernel refuses to mount them in an unprivileged container. At their usual paths,
// only the parts that belong to the machine's network namespace become writable.
const nestingUnit = `[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=mount --mkdir -t proc none /run/nesting/proc
ExecStart=mount --mkdir -t sysfs none /run/nesting/sys
ExecStart=mount --bind /run/nesting/proc/sys/net /proc/sys/net
ExecStart=mount --bind /run/nesting/sys/devices/virtual/net /sys/devices/virtual/net
[Install]
WantedBy=sysinit.target
`

func (m *Machine) prepareNesting(t testing.TB) {
	t.Helper()
	m.Write(t, "/etc/systemd/system/nesting.service", nestingUnit)
	command.Must(t, "systemctl", "-q", "--root", m.Root, "enable", "nesting.service")
	// These units configure the kernel, which is the host's.
	command.Must(t, "systemctl", "-q", "--root", m.Root, "mask", "systemd-sysctl", "systemd-binfmt", "systemd-modules-load")
}

// systemdBelow returns the init process of a container among the descendants of a process.
func systemdBelow(pid int) int {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	if err != nil {
		return 0
	}
	for _, f := range strings.Fields(string(b)) {
		child, err := strconv.Atoi(f)
		if err != nil {
			return 0
		}
		if name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", child)); err == nil && strings.TrimSpace(string(name)) == "systemd" {
			return child
		}
		if found := systemdBelow(child); found != 0 {
			return found
		}
	}
	return 0
}

// PowerOff cuts the machine's power, and waits until all of its processes have ended.
func (m *Machine) PowerOff(t testing.TB) {
	t.Helper()
	if m.process == nil {
		return
	}
	_ = m.process.Process.Kill()
	_ = m.process.Wait() // it was killed
	m.process, m.PID = nil, 0
	const removeCgroup = mountCgroup2 + `[ ! -d "/sys/fs/cgroup/$0" ] || find "/sys/fs/cgroup/$0" -type d -delete`
	wait.Poll{Pause: 50 * time.Millisecond}.Succeeds(t, "the machine's control group is empty", func() error {
		_, err := command.Try("unshare", "--mount", "sh", "-ec", removeCgroup, m.name)
		return err
	})
}

// Try runs a command in the machine, and returns its standard output.
func (m *Machine) Try(argv ...string) (string, error) {
	return command.Try(slices.Concat([]string{"nsenter", "-t", strconv.Itoa(m.PID), "-m", "-u", "-i", "-n", "-p", "-r", "-w", "--",
		"env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive"}, argv)...)
}

// Must is like Try, but ends the test if the command fails.
func (m *Machine) Must(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := m.Try(argv...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Write writes a file to the disk, and creates its directory.
func (m *Machine) Write(t testing.TB, path, content string) {
	t.Helper()
	path = filepath.Join(m.Root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// log returns the end of the journal, or of the console's output if there is no journal.
func (m *Machine) log() string {
	journal, err := command.Try("journalctl", "--no-pager", "-q", "-n", "80", "-D", filepath.Join(m.Root, "var/log/journal"))
	if err == nil && journal != "" {
		return journal
	}
	b, err := os.ReadFile(m.console)
	if err != nil {
		return err.Error()
	}
	const limit = 12_000
	return string(b[max(0, len(b)-limit):])
}
