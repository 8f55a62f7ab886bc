package openstack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
	"github.com/palisade/palisade/test/internal/debroot"
)

// The test's own network namespace is the hoster's router. It connects the racks, and is the gateway of the public network.
const (
	gatewayMAC     = "02:00:00:00:00:01"
	outsideAddress = "198.51.100.9"
)

func startRouter(t *testing.T) {
	t.Helper()
	command.Must(t, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	command.Must(t, ip(`link add public address %s up type bridge
		addr add 203.0.113.1/24 dev public
		addr add %s/32 dev public`, gatewayMAC, outsideAddress)...)
	t.Cleanup(func() { command.Must(t, ip("link del public")...) })
}

// ip returns the command that runs lines of ip(8).
func ip(format string, args ...any) []string {
	return []string{"sh", "-c", `echo "$0" | ip -batch -`, fmt.Sprintf(format, args...)}
}

// node is a compute node: a container in a rack of its own. node1 is also the controller and the network node.
type node struct {
	name string
	init *os.Process // nil once the node is powered off
}

func bootNode(t *testing.T, system string, rack int) *node {
	t.Helper()
	n := &node{name: fmt.Sprint("node", rack)}
	root := debroot.Overlay(t, system)
	command.Must(t, "cp", "-r", "testdata", root+"/rig")
	command.Must(t, "install", "-D", debroot.Checkout(t)+"/deploy/debian/libvirt-hook", root+"/etc/libvirt/hooks/qemu.d/palisade")
	boot := exec.Command(root+"/rig/boot.sh", root, n.name)
	boot.Stderr = os.Stderr
	boot.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Unshareflags: syscall.CLONE_NEWNS, // unlike a clone flag, this also makes all mounts private
	}
	if err := boot.Start(); err != nil {
		t.Fatal(err)
	}
	n.init = boot.Process
	t.Cleanup(func() {
		if t.Failed() && n.init != nil {
			if _, err := n.try(setUp, "save_state"); err != nil {
				t.Log(err)
			}
		}
		n.powerOff()
		if t.Failed() {
			keepLogs(t, n.name, root)
		}
	})
	await(t, n.name+" boots", func() error { _, err := os.Stat(root + "/rig/booted"); return err })
	command.Must(t, ip(`link add rack%[1]d up type veth peer name management netns %[2]d
		link add public%[1]d up master public type veth peer name public netns %[2]d
		addr add 172.30.%[1]d.1/24 dev rack%[1]d`, rack, n.init.Pid)...)
	n.must(t, ip(`link set management up
		link set public up
		addr add 172.30.%[1]d.2/24 dev management
		route add default via 172.30.%[1]d.1`, rack)...)
	n.must(t, setUp, "configure")
	return n
}

func keepLogs(t *testing.T, name, root string) {
	t.Helper()
	dir, err := testenv.Evidence("openstack-" + name)
	if err != nil {
		t.Fatal(err)
	}
	command.Must(t, "cp", "-r", root+"/var/log/rig", root+"/var/log/libvirt", dir)
	t.Logf("the logs of %s are in %s", name, dir)
}

// powerOff ends all processes of the node. It does nothing if they have ended before.
func (n *node) powerOff() {
	if n.init == nil {
		return
	}
	_ = n.init.Kill()
	_, _ = n.init.Wait()
	n.init = nil
}

// path returns where the test finds a file of the node.
func (n *node) path(file string) string {
	return filepath.Join("/proc", strconv.Itoa(n.init.Pid), "root", file)
}

// setUp is testdata/node.sh on a node.
const setUp = "/rig/node.sh"

func (n *node) try(argv ...string) (string, error) {
	enter := []string{"nsenter", "--target", strconv.Itoa(n.init.Pid), "--mount", "--net", "--pid", "--uts", "--ipc",
		"env", "-i", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin", "HOME=/root", "LC_ALL=C.UTF-8", "setsid", "--wait"}
	out, err := command.Try(append(enter, argv...)...)
	return strings.TrimSpace(out), err
}

func (n *node) must(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := n.try(argv...)
	check(t, err)
	return out
}
