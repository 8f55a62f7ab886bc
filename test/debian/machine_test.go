// Package debian tests the Debian package on a Debian machine with systemd, which runs in a container. The package is installed, started,
// upgraded, started again with an empty kernel, and purged, while packets are counted on both sides of the machine.
package debian

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/testenv"
	"github.com/palisade/palisade/internal/wait"
	"github.com/palisade/palisade/test/rig"
)

const (
	wireNS    = "wire"
	machineNS = "machine"
	guestNS   = "guest"
	outsideNS = "outside"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}

// machine is a Debian machine that routes between a guest and the outside. Its disk survives a reboot, and the rules in its kernel do not.
type machine struct {
	t    *testing.T
	dir  string // directory of the disk
	root string // the disk, as the machine sees it
	log  string // its console
	run  *exec.Cmd
	init int // process id of its systemd
}

// base returns the directory of a Debian system from debootstrap. It is made once for a checkout, and again when its packages change: the
// directory's name depends on them.
func base(t *testing.T) string {
	t.Helper()
	const release, packages = "bookworm", "systemd,systemd-sysv,dbus,iproute2,nftables,procps,man-db,rpm,python3"
	dir, err := filepath.Abs(fmt.Sprintf("../../.cache/debian-%s-%08x", release, crc32.ChecksumIEEE([]byte(packages))))
	if err != nil {
		t.Fatal(err)
	}
	must(t, "mkdir", "-p", filepath.Dir(dir))
	lock, err := os.Create(dir + ".lock") // make stress runs several of these tests at once
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	draft := dir + ".new"
	must(t, "rm", "-rf", "--one-file-system", draft)
	t.Log("making a Debian system (a minute, once)")
	// debootstrap mounts /proc in the new system. It runs in its own mount namespace, so that the mount ends with it, even if it is killed.
	// Otherwise the next run would delete files through a mount that was left.
	online(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include="+packages, release, draft)
	if err := os.Rename(draft, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func must(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := command(argv...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// online is must for a program that downloads modules or packages.
func online(t *testing.T, argv ...string) string {
	t.Helper()
	return must(t, testenv.Online(argv...)...)
}

func command(argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute) // downloads and builds take long on a busy machine
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w: %s%s", strings.Join(argv, " "), err, out.String(), errs.String())
	}
	return out.String(), nil
}

// newDisk creates a machine without a network, which does not run yet.
func newDisk(t *testing.T) *machine {
	t.Helper()
	lower := base(t)
	dir := t.TempDir()
	m := &machine{t: t, dir: dir, root: filepath.Join(dir, "root"), log: filepath.Join(dir, "console")}
	t.Cleanup(func() {
		m.off()
		if t.Failed() {
			t.Logf("console:\n%s", m.console())
		}
		must(t, "umount", m.root)
	})
	for _, d := range []string{"upper", "work", "root"} {
		if err := os.Mkdir(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	must(t, "mount", "-t", "overlay", "overlay", "-o", fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%s/work", lower, dir, dir), m.root)
	must(t, "mkdir", "-p", filepath.Join(m.root, "var/log/journal")) // kept between starts
	return m
}

// newMachine creates the disk and the network of the machine, which does not run yet.
func newMachine(t *testing.T) *machine {
	t.Helper()
	t.Cleanup(func() {
		for _, ns := range []string{machineNS, guestNS, outsideNS, wireNS} {
			_, _ = command("ip", "netns", "del", ns)
		}
	})
	m := newDisk(t)
	m.wires()
	m.write("/etc/systemd/system/test-network.service", `[Unit]
DefaultDependencies=no
After=network-pre.target
Wants=network-pre.target
Before=network.target network-online.target
Wants=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -ec 'for i in 1 2; do ip addr add 10.99.$i.1/24 dev eth$i; ip link set eth$i up; done'
[Install]
WantedBy=multi-user.target
`)
	must(t, "systemctl", "--root", m.root, "enable", "-q", "test-network.service")
	return m
}

// wires makes the guest and the outside. Each has a bridge with its end of the link to the machine.
func (m *machine) wires() {
	m.t.Helper()
	for _, ns := range []string{wireNS, guestNS, outsideNS} {
		_, _ = command("ip", "netns", "del", ns)
		must(m.t, "ip", "netns", "add", ns)
	}
	for i, ns := range []string{guestNS, outsideNS} {
		net := fmt.Sprintf("10.99.%d", i+1)
		for _, line := range []string{
			fmt.Sprintf("ip -n %s link add sw%d type bridge", wireNS, i+1),
			fmt.Sprintf("ip -n %s link set sw%d up", wireNS, i+1),
			fmt.Sprintf("ip -n %s link add w%d type veth peer name eth0 netns %s", wireNS, i+1, ns),
			fmt.Sprintf("ip -n %s link set w%d master sw%d up", wireNS, i+1, i+1),
			fmt.Sprintf("ip -n %s addr add %s.2/24 dev eth0", ns, net),
			fmt.Sprintf("ip -n %s addr add %s.3/24 dev eth0", ns, net),
			fmt.Sprintf("ip -n %s link set lo up", ns),
			fmt.Sprintf("ip -n %s link set eth0 up", ns),
			fmt.Sprintf("ip -n %s route add default via %s.1", ns, net),
		} {
			must(m.t, strings.Fields(line)...)
		}
	}
}

// start switches the machine on, with a new network namespace. Its links are down until it brings them up.
func (m *machine) start() {
	m.t.Helper()
	// Delete the links first, as if the machine lost its power. When the kernel deletes a namespace, it removes the rules before the
	// interfaces, and a packet could pass in between.
	for i := 1; i <= 2; i++ {
		_, _ = command(strings.Fields(fmt.Sprintf("ip -n %s link del m%d", wireNS, i))...)
	}
	_, _ = command("ip", "netns", "del", machineNS)
	must(m.t, "ip", "netns", "add", machineNS)
	must(m.t, "ip", "netns", "exec", machineNS, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	for i := 1; i <= 2; i++ {
		must(m.t, strings.Fields(fmt.Sprintf("ip -n %s link add m%d type veth peer name eth%d address 02:00:00:00:00:0%d netns %s", wireNS,
			i, i, i, machineNS))...)
		must(m.t, strings.Fields(fmt.Sprintf("ip -n %s link set m%d master sw%d up", wireNS, i, i))...)
	}
	m.boot("paldeb", machineNS)
}

// boot starts systemd in a network namespace. name must differ between machines that run at the same time.
func (m *machine) boot(name, ns string) {
	m.t.Helper()
	console, err := os.OpenFile(m.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	defer console.Close()
	// Systemd needs the unified hierarchy of control groups, even if this machine uses the old ones.
	script := fmt.Sprintf(`set -e
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then umount -R /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; fi
mkdir -p /sys/fs/cgroup/%[3]s
echo $$ > /sys/fs/cgroup/%[3]s/cgroup.procs
exec systemd-nspawn -q -D %[1]s --register=no --keep-unit -M %[3]s --network-namespace-path=/run/netns/%[2]s --capability=CAP_NET_ADMIN,CAP_NET_RAW,CAP_BPF --system-call-filter=bpf --console=pipe --boot systemd.log_target=console`, m.root, ns, name)
	m.run = exec.Command("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", script)
	m.run.Stdout, m.run.Stderr = console, console
	if err := m.run.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.eventually("the machine is up", func() error {
		m.init = systemdBelow(m.run.Process.Pid)
		if m.init == 0 {
			return errors.New("it has no init yet")
		}
		out, err := m.try("systemctl", "is-system-running")
		if s := strings.TrimSpace(out); s == "running" || s == "degraded" {
			return nil
		}
		return fmt.Errorf("it is %q: %w", out, err)
	})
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

// off cuts the machine's power.
func (m *machine) off() {
	if m.run == nil {
		return
	}
	_ = m.run.Process.Kill()
	_ = m.run.Wait() // it was killed
	m.run, m.init = nil, 0
}

// try runs a command in the machine.
func (m *machine) try(argv ...string) (string, error) {
	return command(append([]string{"nsenter", "-t", strconv.Itoa(m.init), "-m", "-u", "-i", "-n", "-p", "-r", "-w", "--",
		"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive"}, argv...)...)
}

func (m *machine) must(argv ...string) string {
	m.t.Helper()
	out, err := m.try(argv...)
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// write writes a file to the disk.
func (m *machine) write(path, content string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.root, path), []byte(content), 0o644); err != nil {
		m.t.Fatal(err)
	}
}

// rules returns the kernel's rules, without counters and the log index.
func (m *machine) rules() string {
	m.t.Helper()
	out := must(m.t, "ip", "netns", "exec", machineNS, "nft", "-s", "list", "ruleset")
	return ofCanaryTap.ReplaceAllString(rig.Without(rig.Comparable(out), rig.Changing()...), "")
}

// ofCanaryTap matches the element for the tap of the agent's canary. The rules that are loaded at boot have no taps.
var ofCanaryTap = regexp.MustCompile(`\t+elements = \{ "palcan.*\n`)

func (m *machine) eventually(what string, ok func() error) {
	m.t.Helper()
	wait.Poll{Pause: 50 * time.Millisecond}.Succeeds(m.t, what, ok)
}

// property returns a property of a unit.
func (m *machine) property(unit, name string) string {
	m.t.Helper()
	return strings.TrimSpace(m.must("systemctl", "show", "-P", name, unit))
}

func (m *machine) console() string {
	if journal, err := command("journalctl", "--no-pager", "-q", "-n", "80", "-D", filepath.Join(m.root, "var/log/journal")); err == nil {
		return journal
	}
	b, err := os.ReadFile(m.log)
	if err != nil {
		return err.Error()
	}
	const limit = 12_000
	return string(b[max(0, len(b)-limit):])
}
