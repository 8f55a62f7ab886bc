package test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// wire gives a node a separate uplink, with a host behind it that counts the frames from guests on macvtap.
func (l *lab) wire(t *testing.T, node string) {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	rules := fmt.Sprintf("table netdev %s { chain arrived { type filter hook ingress device rx-%[1]s priority 0; ether type 0x88b5 counter; }; }", node)
	for _, argv := range [][]string{
		{"ip", "link", "add", "rx-" + node, "type", "veth", "peer", "name", "mv0", "netns", n.Netns},
		{"ip", "link", "set", "rx-" + node, "up"},
		{"nft", rules},
	} {
		if out, err := l.Exec(t.Context(), fleet.Outside, argv...); err != nil {
			t.Fatalf("%v: %v: %s", argv, err, out)
		}
	}
	if out, err := l.Exec(t.Context(), node, "ip", "link", "set", "mv0", "up"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// arrived returns how many frames from guests on macvtap the host behind the node's uplink has received.
func (l *lab) arrived(t *testing.T, node string) int {
	t.Helper()
	out, err := l.Exec(t.Context(), fleet.Outside, "nft", "list", "table", "netdev", node)
	m := regexp.MustCompile(`packets (\d+)`).FindSubmatch(out)
	if err != nil || m == nil {
		t.Fatalf("%v: %s", err, out)
	}
	n, err := strconv.Atoi(string(m[1]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// plug makes the macvtap of a guest on a node.
func (l *lab) plug(t *testing.T, node string) {
	t.Helper()
	if out, err := l.Exec(t.Context(), node, "ip", "link", "add", "link", "mv0", "name", "macvtap0", "address", "52:54:00:99:01:01", "up",
		"type", "macvtap", "mode", "bridge"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// macvtapGuest is a process that uses the interface of a guest, as QEMU does.
type macvtapGuest struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader // a line for every frame
	err strings.Builder
}

// boot starts a guest that has opened the macvtap of a node. After speak it sends some hundred frames per second, with another hardware
// address than its own.
func (l *lab) boot(t *testing.T, node string) *macvtapGuest {
	t.Helper()
	const script = `set -e
mount -t tmpfs none /mnt
number=$(cat /sys/class/net/macvtap0/macvtap/tap*/dev)
mknod /mnt/tap c "${number%:*}" "${number#*:}"
exec 3<>/mnt/tap
echo open
read -r
header='\0\0\0\0\0\0\0\0\0\0' # of virtio
while printf "$header"'\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\x99\x88\xb5%050d' 0 >&3; do echo sent; read -r -t 0.003 || true; done`
	cmd, err := l.Command(t.Context(), node, "unshare", "-m", "bash", "-c", script)
	if err != nil {
		t.Fatal(err)
	}
	g := &macvtapGuest{t: t, cmd: cmd}
	cmd.Stderr = &g.err
	if g.in, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	g.out = bufio.NewReader(out)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.off)
	g.await("open")
	return g
}

// await reads the next line that the guest prints.
func (g *macvtapGuest) await(line string) {
	g.t.Helper()
	if got, err := g.out.ReadString('\n'); err != nil || got != line+"\n" {
		g.t.Fatalf("the guest prints %q, want %q: %v", got, line, err)
	}
}

// speak makes the guest send, and returns when it has sent some frames.
func (g *macvtapGuest) speak() {
	g.t.Helper()
	if _, err := io.WriteString(g.in, "\n"); err != nil {
		g.t.Fatal(err)
	}
	g.send()
}

// send waits until the guest has sent more frames.
func (g *macvtapGuest) send() {
	g.t.Helper()
	for range 100 {
		g.await("sent")
	}
}

// off ends the guest. A second call does nothing.
func (g *macvtapGuest) off() {
	if g.cmd.ProcessState != nil {
		return
	}
	_ = g.cmd.Process.Kill()
	if ended := (*exec.ExitError)(nil); !errors.As(g.cmd.Wait(), &ended) || ended.Exited() {
		g.t.Errorf("the guest ended by itself: %s", g.err.String())
	}
}

// TestSlowABlockedGuestOnMacvtap starts a blocked guest on the first macvtap of a node, and moves it to the first one of another node.
// From the moment that the block is in force, or the destination is armed, no frame leaves.
func TestSlowABlockedGuestOnMacvtap(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 2, GuestsPerNode: -1})
	c := l.Clients["node-1"]
	const nic = `{"mac": "52:54:00:99:01:01", "tap": "macvtap0"}`
	for _, node := range []string{"node-1", "node-2"} {
		l.wire(t, node)
	}
	l.announce(t, "node-1", "mv", "stopped", nic)
	l.Eventually(t, "the guest is known", func() error {
		_, err := c.VM(t.Context(), "mv")
		return err
	})
	block, _ := l.Block(t, "node-1", client.Target{VM: "mv"})

	l.plug(t, "node-1")
	guest := l.boot(t, "node-1")
	l.announce(t, "node-1", "mv", "running", nic)
	l.AwaitOn(t, "mv", "node-1")
	if r, err := c.BlockReceipts(t.Context(), block.ID, 10*time.Second); err != nil || len(r.Unconfirmed) > 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	guest.speak()
	if n := l.arrived(t, "node-1"); n > 0 {
		t.Errorf("%d frames left node-1 after the block was in force there", n)
	}

	guest.off()
	l.plug(t, "node-2")
	guest = l.boot(t, "node-2")
	l.announce(t, "node-2", "mv", "incoming", nic)
	l.Eventually(t, "node-2 is armed", func() error {
		v, err := c.VM(t.Context(), "mv")
		if err == nil && (v.Migration == nil || v.Migration.Phase != "armed") {
			err = fmt.Errorf("%+v", v.Migration)
		}
		return err
	})
	guest.speak()
	l.announce(t, "node-2", "mv", "running", nic)
	l.AwaitOn(t, "mv", "node-2")
	guest.send()
	if n := l.arrived(t, "node-2"); n > 0 {
		t.Errorf("%d frames left node-2, which was armed", n)
	}
	l.Lift(t, "node-1", block.ID)
	l.Eventually(t, "what it sends leaves once it is free", func() error {
		guest.send()
		if l.arrived(t, "node-2") < 10 {
			return errors.New("it does not")
		}
		return nil
	})
}

// TestAnUpgradeFromTheLastReleaseWithAGuestOnMacvtap upgrades a node and goes back. Each build must take over the other's rules for
// macvtap: no frame of a blocked guest leaves, and blocks that the other one made can be lifted.
//
//test:upgrade it runs the last release
func TestAnUpgradeFromTheLastReleaseWithAGuestOnMacvtap(t *testing.T) {
	t.Parallel()
	old := lastRelease(t)
	const node = "node-1"
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, Binary: old})
	l.wire(t, node)
	l.plug(t, node)
	guest := l.boot(t, node)
	l.announce(t, node, "mv", "running", `{"mac": "52:54:00:99:01:01", "tap": "macvtap0"}`)
	l.AwaitOn(t, "mv", node)
	guest.speak()
	for _, binary := range []string{b.Palisade, old, b.Palisade} {
		ofGuest, _ := l.Block(t, node, client.Target{VM: "mv"})
		ofNetwork, _ := l.Block(t, node, client.Target{Prefix: "198.51.100.0/28"}) // its set is deleted when it is lifted
		before := l.arrived(t, node)
		l.replace(t, node, binary)
		l.Lift(t, node, ofNetwork.ID)
		guest.send()
		if n := l.arrived(t, node) - before; n > 0 {
			t.Errorf("%d frames left while the node changed to %s", n, filepath.Base(binary))
		}
		l.Lift(t, node, ofGuest.ID)
		l.Eventually(t, "what it sends leaves once it is free", func() error {
			guest.send()
			if l.arrived(t, node) < before+10 {
				return errors.New("it does not")
			}
			return nil
		})
	}
}
