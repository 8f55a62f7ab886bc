package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

//test:long it downloads and starts LXD
func TestSlowBlocksFollowTheContainersOfARealLXD(t *testing.T) {
	testenv.NeedRoot(t)
	n := lxdNode{t}
	if os.Getenv("PALISADE_BESIDE_LXD") == "" {
		testenv.Take(t, testenv.OneNode)
		const dir = `"$PWD/../../.cache/lxd"`
		n.run(strings.Join(testenv.Online("testdata/unpack-lxd.sh", dir), " "))
		t.Log(n.run(fmt.Sprintf("PALISADE_BESIDE_LXD=1 testdata/with-lxd.sh %s %q -test.v -test.run=^%s$", dir, os.Args[0], t.Name())))
		return
	}
	n.run(`nft 'add table ip test; add counter ip test guests; add chain ip test in { type filter hook input priority 1000; }
			add rule ip test in ip saddr 10.89.0.77 counter name guests'
		lxc launch busybox old; lxc launch busybox bystander
		palisade init --id node-1 --address 127.0.0.1 2>&1 | grep palisade-incus.socket
		cp testdata/list-lxd.sh /usr/bin/; printf '[inventory.exec]\ncommand = ["/usr/bin/list-lxd.sh"]\n' >> /etc/palisade/palisade.toml
		sed -i 's/"incus"/"exec"/' /etc/palisade/palisade.toml`)
	stopAgent := n.start(nil, "agent")
	n.awaitVM("incus-default-old", "old")
	n.awaitVM("incus-default-bystander", "bystander")
	n.expectPackets("old", "5")
	n.await("palisade block old --reason abuse")

	t.Log("the node changes from a script to the driver")
	n.startRelay()
	stopAgent()
	n.run(`sed -i 's/"exec"/"incus"/' /etc/palisade/palisade.toml; palisade check | grep 'incus: read .*2 in all'`)
	n.start(nil, "agent")
	n.run(`lxc project create acct-42 -c features.images=false -c features.profiles=false
		lxc stop -f old; lxc rename old older; lxc start older`)
	n.awaitVM("incus-default-old", "older")
	n.expectPackets("older", "0")

	t.Log("a blocked container is renamed")
	n.run("lxc project switch acct-42; lxc init busybox web; lxc config device override web eth0 ipv4.address=10.89.0.2; lxc start web")
	id := n.run("lxc config get web volatile.uuid")
	n.awaitVM(id, "web")
	n.run("palisade vm show web | grep acct-42; palisade vm show web | grep -F 10.89.0.2")
	n.await("palisade block web --reason abuse")
	n.run("lxc stop -f web; lxc rename web shop")
	t.Logf("with a random name of the tap, %s of the first 100 packets passed", n.packetsAtStart("shop"))
	n.awaitVM(id, "shop")
	n.expectPackets("shop", "0")

	t.Log("an import has the same id")
	n.run("lxc export -q shop /run/shop.tar.gz; lxc import -q /run/shop.tar.gz copy; lxc start copy")
	n.awaitVM(id, "copy")
	n.expectPackets("copy", "0")
	n.expectPackets("shop", "0")

	t.Log("a fixed name of the tap is blocked before the start")
	n.run("lxc delete -f copy; lxc stop -f shop; lxc config device set shop eth0 host_name=incus-7")
	n.await("nft list ruleset | grep incus-7")
	if got := n.packetsAtStart("shop"); got != "0" {
		t.Errorf("%s packets passed at the start", got)
	}
	n.run("lxc project switch default; lxc stop -f bystander")
	if n.packetsAtStart("bystander") == "0" {
		t.Error("no packet of a container without a block passed at its start")
	}
	n.expectPackets("bystander", "5")
}

// lxdNode runs shell commands in the namespaces of testdata/with-lxd.sh.
type lxdNode struct{ t *testing.T }

func (n lxdNode) try(script string) (string, error) {
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (n lxdNode) run(script string) string {
	n.t.Helper()
	out, err := n.try(script)
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

func (n lxdNode) await(script string) {
	n.t.Helper()
	wait.Succeeds(n.t, "a command succeeds", func() error { _, err := n.try(script); return err })
}

func (n lxdNode) start(stdin *os.File, args ...string) (stop func()) {
	cmd := exec.Command("palisade", args...)
	cmd.Stdin, cmd.Stderr = stdin, os.Stderr
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { _ = cmd.Process.Signal(syscall.SIGTERM); _ = cmd.Wait() })
	n.t.Cleanup(stop)
	return stop
}

// startRelay does what palisade-incus.socket does.
func (n lxdNode) startRelay() {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "/run/palisade-inventory/incus.sock"})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = l.Close() })
	socket, err := l.File()
	if err != nil {
		n.t.Fatal(err)
	}
	defer socket.Close()
	n.start(socket, "hook", "incus")
}

func (n lxdNode) tap(container string) string {
	return n.run("lxc config get " + container + " volatile.eth0.host_name")
}

// awaitVM waits until a container has booted, and the VM with this id has its tap.
func (n lxdNode) awaitVM(id, container string) {
	n.t.Helper()
	n.await("lxc exec " + container + " -- test -e /dev/booted")
	n.await("palisade vm show " + id + " | grep " + n.tap(container))
}

// packets returns how many packets of guests the node has received since the last call.
func (n lxdNode) packets() string {
	return n.run(`nft reset counter ip test guests | awk '/packets/ {print $2}'`)
}

func (n lxdNode) packetsAtStart(container string) string {
	n.t.Helper()
	n.packets()
	n.run("lxc start " + container)
	n.await("lxc exec " + container + " -- test -e /dev/booted")
	return n.packets()
}

// expectPackets lets a container send five packets.
func (n lxdNode) expectPackets(container, want string) {
	n.t.Helper()
	if want == "0" {
		n.await("nft list ruleset | grep " + n.tap(container))
	}
	n.packets()
	n.run("lxc exec " + container + " -- ping -q -c 5 -i 0.01 -W 1 10.89.0.255 | grep '5 packets transmitted'")
	if got := n.packets(); got != want {
		n.t.Fatalf("%s packets of %s passed, want %s", got, container, want)
	}
}
