// Package qemu tests fleets with real QEMU guests, in which each node has its own libvirtd. It checks packets while guests migrate and
// libvirt fails.
package qemu

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/rig"
)

// shared is the fleet of the tests, which run one after the other. It has three nodes with guest1 to guest3, and a host on node-1's bridge
// that is in no inventory.
var shared = rig.NewShared(options)

func options() fleet.Options { return common(fleet.Options{}) }

// common adds the options that all fleets of these tests have.
func common(o fleet.Options) fleet.Options {
	began := time.Now()
	o.Guests, o.GuestsPerNode, o.Unmanaged = fleet.GuestsQEMU, 1, true
	o.Progress = func(line string) { fmt.Printf("%5.1fs  %s\n", time.Since(began).Seconds(), line) }
	return o
}

// lab is the fleet under test.
type lab struct{ *rig.Rig }

func TestMain(m *testing.M) { os.Exit(shared.Main(m)) }

// sharedLab returns the fleet. Every test must leave it healthy and without blocks. Earlier tests may have moved its guests to other nodes.
func sharedLab(t *testing.T) *lab {
	t.Helper()
	return &lab{shared.Get(t)}
}

// ownLab starts a separate fleet for one test.
func ownLab(t testing.TB, o fleet.Options) *lab {
	t.Helper()
	return &lab{shared.Separate(t, common(o))}
}

// where returns the node on which a guest runs.
func (l *lab) where(t *testing.T, guest string) string {
	t.Helper()
	here, _ := l.place(t, guest)
	return here
}

// place returns the node of a guest, and two other nodes.
func (l *lab) place(t *testing.T, guest string) (here string, others []string) {
	t.Helper()
	g, err := l.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range l.Nodes() {
		if n.Name != g.Node {
			others = append(others, n.Name)
		}
	}
	return g.Node, others
}

// tap returns the host's interface of a guest, on the node where it runs.
func (l *lab) tap(t *testing.T, guest string) string {
	t.Helper()
	vm, err := l.Clients["node-1"].VM(t.Context(), guest)
	if err != nil {
		t.Fatal(err)
	}
	if len(vm.NICs) != 1 || vm.NICs[0].Tap == "" {
		t.Fatalf("%s has interfaces %+v, want one with a tap", guest, vm.NICs)
	}
	return vm.NICs[0].Tap
}

// virsh runs libvirt's client on a node, even at the end of a test.
func (l *lab) virsh(t *testing.T, node string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 30*time.Second)
	defer cancel()
	out, err := l.Exec(ctx, node, append([]string{"virsh", "-q", "-c", "qemu:///system"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// held returns the elements of a set in a node's kernel, as nft prints them.
func (l *lab) held(t *testing.T, node, set string) []string {
	t.Helper()
	out, err := l.Exec(t.Context(), node, "nft", "-s", "list", "set", "bridge", "palisade", set)
	if err != nil {
		t.Fatal(err)
	}
	_, list, found := strings.Cut(string(out), "elements = {")
	if !found {
		return nil
	}
	list, _, _ = strings.Cut(list, "}")
	var held []string
	for el := range strings.SplitSeq(list, ",") {
		// Leave out the elements of the canary, which are always there.
		if name := strings.Trim(strings.Fields(el)[0], `"`); !strings.HasPrefix(name, "palcan") {
			held = append(held, name)
		}
	}
	return held
}

// talk is a TCP connection from outside to the echo service of a guest, in steady use.
type talk struct {
	conn  net.Conn
	stop  chan struct{}
	ended chan error
	lines atomic.Int64 // echoed in the right order
}

// talks opens a connection and sends numbered lines, each after the echo of the last one.
func (l *lab) talks(t *testing.T, addr string) *talk {
	t.Helper()
	k := &talk{stop: make(chan struct{}), ended: make(chan error, 1)}
	from, _ := l.Ends(t, fleet.Outside)
	if err := fleet.Inside(from.Netns, func() (err error) {
		k.conn, err = net.DialTimeout("tcp", net.JoinHostPort(addr, "7"), 10*time.Second)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.conn.Close() })
	go func() { k.ended <- k.run() }()
	return k
}

func (k *talk) run() error {
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for {
		select {
		case <-k.stop:
			return nil
		case <-pause.C:
		}
		if err := k.conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
			return err
		}
		var got int64
		line := k.lines.Load()
		if _, err := fmt.Fprintf(k.conn, "%d\n", line); err != nil {
			return err
		}
		if _, err := fmt.Fscanf(k.conn, "%d\n", &got); err != nil {
			return err
		}
		if got != line {
			return fmt.Errorf("line %d came back as %d", line, got)
		}
		k.lines.Add(1)
	}
}

// end waits until one more line comes back, and ends the connection. It returns an error if the connection had ended before.
func (k *talk) end() error {
	before := k.lines.Load()
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case err := <-k.ended:
			return err
		case <-look.C:
			if k.lines.Load() > before {
				close(k.stop)
				return <-k.ended
			}
		}
	}
}
