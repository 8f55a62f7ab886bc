// Package networks moves VMs in the kinds of networks that hosters have. The tests build these networks around a fleet of real agents, and
// play the hypervisor.
package networks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

// A site has two subnets behind one router: node-1 and node-2 are in the first, node-3 and node-4 in the second.
const (
	outside          = "10.89.0.1"
	routerA, routerB = "10.90.0.254", "10.92.0.254"
)

var nodes = []string{"node-1", "node-2", "node-3", "node-4"}

func TestMain(m *testing.M) {
	if !nstest.InDebian() {
		testenv.Isolate()
	}
	m.Run()
}

type site struct {
	*fleet.Fleet
	router string // its namespace
	vms    atomic.Int32
}

// binary returns the path of the program. In Debian's kernel it is installed.
func binary(t *testing.T) string {
	t.Helper()
	testenv.NeedRoot(t)
	if path := os.Getenv("PALISADE_BINARY"); path != "" {
		return path
	}
	if nstest.InDebian() {
		return "/bin/palisade"
	}
	b, err := rig.Build(t.Context())
	t.Cleanup(func() { _ = os.RemoveAll(b.Dir) })
	if err != nil {
		t.Fatal(err)
	}
	return b.Palisade
}

func newSite(t *testing.T, config string) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "site") //nolint:usetesting // the paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	r := rig.Start(t, rig.Binaries{Dir: dir, Palisade: binary(t)},
		fleet.Options{Nodes: len(nodes), Segments: 2, GuestsPerNode: -1, Config: config})
	return &site{Fleet: r.Fleet, router: r.Prefix + "-r0"}
}

// ns returns the network namespace of a node.
func (s *site) ns(node string) string {
	n, _ := s.Node(node)
	return n.Netns
}

// batch runs lines of ip or bridge in a namespace.
func batch(t *testing.T, program, ns string, lines ...string) {
	t.Helper()
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), program, "-n", ns, "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s in %s: %v\n%s\n%s", program, ns, err, strings.Join(lines, "\n"), out)
	}
}

func ip(t *testing.T, ns string, lines ...string) {
	t.Helper()
	batch(t, "ip", ns, lines...)
}

// in runs a command in a namespace, and returns its output.
func in(t *testing.T, ns string, command ...string) string {
	t.Helper()
	args := append([]string{"netns", "exec", ns}, command...)
	out, err := nstest.Output(exec.CommandContext(context.WithoutCancel(t.Context()), "ip", args...))
	if err != nil {
		t.Fatalf("%v in %s: %v\n%s", command, ns, err, out)
	}
	return out
}

func eventually(t *testing.T, what string, f func() error) {
	t.Helper()
	wait.Poll{Pause: 100 * time.Millisecond, Limit: 2 * time.Minute}.Succeeds(t, what, f)
}

// apiNode returns node-3, which no test switches off, or the last node of a smaller site.
func (s *site) apiNode() fleet.Node {
	all := s.Nodes()
	return all[min(2, len(all)-1)]
}

// palisade runs a command.
func (s *site) palisade(t *testing.T, args ...string) (string, error) {
	t.Helper()
	n := s.apiNode()
	out, err := exec.CommandContext(t.Context(), s.Binary(n.Name), append([]string{"--socket", n.Socket}, args...)...).CombinedOutput()
	return string(out), err
}

// says runs a command, which must succeed or fail as given, and print a text.
func (s *site) says(t *testing.T, succeeds bool, text string, args ...string) {
	t.Helper()
	if out, err := s.palisade(t, args...); (err == nil) != succeeds || !strings.Contains(out, text) {
		t.Fatalf("palisade %s: %v\n%s\nwant %q", strings.Join(args, " "), err, out, text)
	}
}

// problems returns the codes and texts of a node's problems.
func (s *site) problems(t *testing.T, node string) string {
	t.Helper()
	var status struct{ Problems []struct{ Code, Text string } }
	if err := s.Call(t.Context(), node, http.MethodGet, "/v1/status", nil, &status); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(status.Problems)
}

// plug connects the tap of a VM on a node, as the hypervisor does.
type plug func(t *testing.T, v *vm, node string)

func (s *site) into(bridge string) plug {
	return func(t *testing.T, v *vm, node string) {
		t.Helper()
		ip(t, s.ns(node), "link set "+v.tap+" master "+bridge+" up")
	}
}

// vm is a network namespace. Its NIC is a hub with a cable to its tap on each node where it has one, so that it can have two at a time.
type vm struct {
	site             *site
	id, ns, mac, tap string
	address          string
	number           int32
	node             string // where it runs
	plug             plug
	managedBy        string
}

// newVM returns a VM that does not run yet. address has the length of its network.
func (s *site) newVM(t *testing.T, address, gateway string, p plug) *vm {
	t.Helper()
	n := s.vms.Add(1)
	v := &vm{site: s, number: n, id: fmt.Sprint("vm", n), ns: nstest.New(t).Name, mac: fmt.Sprintf("52:54:00:77:00:%02x", n), plug: p}
	v.tap, v.address = fmt.Sprintf("tap%di0", n), strings.Split(address, "/")[0]
	ip(t, v.ns, "link set lo up",
		"link add card type bridge forward_delay 0 mcast_snooping 0 ageing_time 0", "link set card addrgenmode none arp off up",
		"link add eth0 address "+v.mac+" type veth peer name card0", "link set card0 addrgenmode none arp off master card up",
		"link set eth0 up", "addr add "+address+" dev eth0", "route add default via "+gateway+" dev eth0 onlink")
	return v
}

// tell makes the hypervisor of a node report the VM in a phase, or not at all if the phase is "".
func (v *vm) tell(t *testing.T, node, phase string) {
	t.Helper()
	n, _ := v.site.Node(node)
	path := filepath.Join(n.Dir, "vms.d", v.id+".json")
	var err error
	if phase == "" {
		err = os.Remove(path)
	} else {
		nic := map[string]any{"mac": v.mac, "tap": v.tap, "addresses": []string{v.address}, "managed_by": v.managedBy}
		text, _ := json.Marshal(map[string]any{"id": v.id, "phase": phase, "nics": []any{nic}})
		temporary := filepath.Join(n.Dir, v.id+".new")
		err = errors.Join(os.WriteFile(temporary, text, 0o600), os.Rename(temporary, path))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (v *vm) addTap(t *testing.T, node string) {
	t.Helper()
	ip(t, v.site.ns(node), fmt.Sprintf("link add %s address fe%s type veth peer name to-%s netns %s", v.tap, v.mac[2:], node, v.ns),
		"link set "+v.tap+" addrgenmode none")
	ip(t, v.ns, "link set to-"+node+" addrgenmode none arp off up")
	v.plug(t, v, node)
}

// document is what the API says of a VM.
type document struct {
	Node, State string
	Migration   struct{ To, Phase string }
	Details     struct {
		Move struct {
			Stuck string
			Links []struct {
				Home, Bridge, Why, Second string
				Spares                    []string
			}
			Unlinked []struct {
				Why, Command string
				Doubt        bool
			}
			Kept []struct{ Home string }
		}
	}
}

// await waits until the VM's document fulfils a condition, and returns it.
func (v *vm) await(t *testing.T, what string, holds func(*document) bool) (d document) {
	t.Helper()
	eventually(t, v.id+" "+what, func() error {
		d = document{}
		if err := v.site.Call(t.Context(), v.site.apiNode().Name, http.MethodGet, "/v1/vms/"+v.id, nil, &d); err != nil || holds(&d) {
			return err
		}
		return fmt.Errorf("it is %+v", d)
	})
	return d
}

func (v *vm) awaitRunning(t *testing.T) {
	t.Helper()
	v.await(t, "runs on "+v.node, func(d *document) bool { return d.Node == v.node && d.State == "running" })
}

// awaitLink waits until the VM is connected through a home node, and has a spare if one is named.
func (v *vm) awaitLink(t *testing.T, home, spare string) document {
	t.Helper()
	return v.await(t, "has a tunnel to "+home, func(d *document) bool {
		links := d.Details.Move.Links
		return len(links) == 1 && links[0].Home == home && links[0].Why == "" && strings.Contains(fmt.Sprint(links[0].Spares), spare)
	})
}

func (v *vm) start(t *testing.T, node string) {
	t.Helper()
	v.addTap(t, node)
	ip(t, v.ns, "link set to-"+node+" master card", "neigh flush all")
	v.node = node
	v.tell(t, node, "running")
	v.awaitRunning(t)
}

// stop ends the VM. Its hypervisor then reports it in the given phase.
func (v *vm) stop(t *testing.T, phase string) {
	t.Helper()
	ip(t, v.site.ns(v.node), "link del "+v.tap)
	v.tell(t, v.node, phase)
	v.await(t, "has stopped", func(d *document) bool { return d.State != "running" })
}

// restart stops the VM and starts it on a node, as high availability does.
func (v *vm) restart(t *testing.T, node string) {
	t.Helper()
	v.stop(t, "")
	v.start(t, node)
}

// migrate moves the VM in libvirt's order. As the hook does, it waits until the destination is ready.
func (v *vm) migrate(t *testing.T, to string) {
	t.Helper()
	v.tell(t, to, "incoming")
	v.await(t, "is expected on "+to, func(d *document) bool { return d.Migration.To == to && d.Migration.Phase == "armed" })
	v.finishMigration(t, to)
}

func (v *vm) finishMigration(t *testing.T, to string) {
	t.Helper()
	from := v.node
	v.addTap(t, to)
	ip(t, v.ns, "link set to-"+from+" nomaster", "link set to-"+to+" master card")
	ip(t, v.site.ns(from), "link del "+v.tap)
	v.node = to
	v.tell(t, to, "running")
	v.tell(t, from, "")
	v.awaitRunning(t)
}

// pings reports whether the VM gets an answer from an address.
func (v *vm) pings(t *testing.T, address string) bool {
	t.Helper()
	return exec.CommandContext(t.Context(), "ip", "netns", "exec", v.ns, "ping", "-c", "3", "-i", "0.1", "-W", "1", address).Run() == nil
}

// reaches waits until the VM gets answers from an address, or gets none.
func (v *vm) reaches(t *testing.T, address string, want bool) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s on %s reaches %s: %v", v.id, v.node, address, want), func() error {
		if v.pings(t, address) != want {
			return errors.New("its tap is in " + cmp.Or(v.bridge(t), "no bridge"))
		}
		return nil
	})
}

// isIn reports whether the VM is in the segment of a router: whether it can take an address there and get the router's answer.
func (v *vm) isIn(t *testing.T, router string) bool {
	t.Helper()
	address := strings.TrimSuffix(router, "254") + fmt.Sprint(100+v.number, "/24")
	ip(t, v.ns, "addr add "+address+" dev eth0")
	defer ip(t, v.ns, "addr del "+address+" dev eth0")
	return v.pings(t, router)
}

// bridge returns the bridge of the VM's tap.
func (v *vm) bridge(t *testing.T) string {
	t.Helper()
	_, after, _ := strings.Cut(in(t, v.site.ns(v.node), "ip", "link", "show", v.tap), " master ")
	bridge, _, _ := strings.Cut(after, " ")
	return bridge
}

// has reports whether a node has an interface.
func (s *site) has(t *testing.T, node, name string) bool {
	t.Helper()
	return exec.CommandContext(t.Context(), "ip", "-n", s.ns(node), "link", "show", name).Run() == nil
}
