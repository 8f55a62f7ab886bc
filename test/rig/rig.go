// Package rig has what tests of whole fleets share. It builds the binaries, starts a fleet with a client for each node, and counts the
// packets that arrive.
package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const module = "github.com/palisade/palisade/"

// Binaries are the programs that a fleet and its flows run. The caller removes Dir.
type Binaries struct {
	Dir      string // on a real disk; has the directories of the fleets
	Palisade string // path
	Probe    string // path
}

// Build builds both binaries, or only the probe if PALISADE_BINARY is the path of a palisade binary.
func Build(ctx context.Context) (b Binaries, err error) {
	if b.Dir, err = newDir("/var/tmp"); err != nil {
		return b, err
	}
	if err := os.Chmod(b.Dir, 0o711); err != nil { // containers run as other users, and reach their files through this directory
		return b, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	build := func(out, pkg string) { // stripped, because the binary must fit into a QEMU guest
		argv := testenv.Online("go", "build", "-ldflags=-s -w", "-o", out, pkg)
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if text, berr := cmd.CombinedOutput(); berr != nil {
			err = errors.Join(err, fmt.Errorf("build %s: %w\n%s", pkg, berr, text))
		}
	}
	b.Probe = filepath.Join(b.Dir, "probe")
	build(b.Probe, module+"internal/testutil/probe/cmd/probe")
	if b.Palisade = os.Getenv("PALISADE_BINARY"); b.Palisade == "" {
		b.Palisade = filepath.Join(b.Dir, "palisade")
		build(b.Palisade, module+"cmd/palisade")
	}
	return b, err
}

// Rig is a fleet with a client for each node, by name.
type Rig struct {
	*fleet.Fleet
	Prefix  string // of the names of its network namespaces
	Probe   *probe.Probe
	Clients map[string]*client.Client
}

// fleets counts the fleets of this process. Other processes have namespaces of their own, so the number makes a prefix unique.
var fleets atomic.Int32 //nolint:gochecknoglobals // one for the process

// Up starts a fleet. It sets Prefix and Dir in the options, and Binary if that is empty. If Up fails halfway, it also returns the rig, so
// that the caller can inspect the fleet and take it down.
func Up(ctx context.Context, b Binaries, o fleet.Options) (*Rig, error) {
	o.Prefix = fmt.Sprint("pal", fleets.Add(1))
	o.Dir, o.Binary = filepath.Join(b.Dir, o.Prefix), cmp.Or(o.Binary, b.Palisade)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	f, err := fleet.Up(ctx, o)
	if f == nil {
		return nil, err
	}
	r := &Rig{Fleet: f, Prefix: o.Prefix, Probe: &probe.Probe{Binary: b.Probe, Stderr: os.Stderr}, Clients: map[string]*client.Client{}}
	if o.NoAgents {
		return r, err
	}
	return r, errors.Join(err, r.Connect())
}

// Start waits for slots in the machine's pool, and starts a fleet that ends with the test.
func Start(t testing.TB, b Binaries, o fleet.Options) *Rig {
	t.Helper()
	testenv.Take(t, cost(o))
	r, err := Up(t.Context(), b, o)
	if r != nil {
		t.Cleanup(func() {
			if err := r.DataRaces(); err != nil {
				t.Error(err)
			}
			KeepEvidence(t, r.Fleet)
			if err := r.Down(context.Background()); err != nil {
				t.Errorf("the fleet did not go down: %v", err)
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func cost(o fleet.Options) testenv.Slots {
	switch {
	case o.Nodes > 16:
		return testenv.WholePool
	case o.Guests == fleet.GuestsQEMU:
		return testenv.QEMU
	case o.Hoster:
		return testenv.Crowd
	case o.Nodes == 1:
		return testenv.OneNode
	default:
		return testenv.Fleet
	}
}

// Connect creates the clients. Up calls it, unless the option NoAgents is set. Then the caller must call it once the agents run.
func (r *Rig) Connect() error {
	roots, err := r.Roots()
	if err != nil {
		return err
	}
	for _, n := range r.Nodes() {
		c, err := client.New(client.Options{URL: n.API, Token: n.Token, RootCAs: roots, RetryFor: 20 * time.Second})
		if err != nil {
			return err
		}
		r.Clients[n.Name] = c
	}
	return nil
}

// showNetwork logs the bridge ports, forwarding tables and neighbours of the router and of each node, and the latest kernel warnings.
func (r *Rig) showNetwork(t testing.TB) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	places := []string{fleet.Router}
	for _, n := range r.Nodes() {
		places = append(places, n.Name)
	}
	for _, place := range places {
		if out, err := r.Exec(ctx, place, "sh", "-c", "bridge link; bridge fdb show dynamic; ip neighbour"); err == nil {
			t.Logf("network of %s:\n%s", place, out)
		}
	}
	if out, err := r.Exec(ctx, fleet.Outside, "sh", "-c", "dmesg --level crit,err,warn | tail"); err == nil {
		t.Logf("kernel log:\n%s", out)
	}
}

// pollPause is the time between two questions to an agent or a probe. Their answers cost CPU time that the fleet needs.
const pollPause = 20 * time.Millisecond

// Eventually calls ok until it returns nil. It fails the test if that takes longer than wait.Patience.
func (r *Rig) Eventually(t testing.TB, what string, ok func() error) {
	t.Helper()
	r.Within(t, wait.Patience, what, ok)
}

// Within is Eventually with a longer time limit, for events that follow a long timer of the agent.
func (*Rig) Within(t testing.TB, limit time.Duration, what string, ok func() error) {
	t.Helper()
	wait.Poll{Pause: pollPause, Limit: limit}.Succeeds(t, what, ok)
}

// AwaitApplied waits until all running agents have applied the highest index that one of them has now, to their state and to their kernel.
// After that, a read on any node sees every write that was answered before the call. No running agent may be frozen or cut off.
func (r *Rig) AwaitApplied(t testing.TB) {
	t.Helper()
	var index uint64
	running := slices.DeleteFunc(slices.Clone(r.Nodes()), func(n fleet.Node) bool { return !n.Agent.Alive() })
	for _, n := range running {
		st, err := r.Clients[n.Name].Status(t.Context())
		if err != nil {
			t.Fatalf("status of %s: %v", n.Name, err)
		}
		index = max(index, st.Index)
	}
	for _, n := range running {
		r.Eventually(t, fmt.Sprintf("%s applies index %d", n.Name, index), func() error {
			st, err := r.Clients[n.Name].Status(t.Context())
			if err == nil && min(st.Index, st.NodeEnforcedIndex) < index {
				err = fmt.Errorf("its state is at %d, its kernel at %d", st.Index, st.NodeEnforcedIndex)
			}
			return err
		})
	}
}

// InForce makes a write wait until all running nodes enforce it. A busy machine gets more time than the API's default.
func InForce() client.Write { return client.Write{Wait: true, Timeout: 20 * time.Second} }

// Block sends a request for a block to a node. It returns once the kernel of every live node has the block, with the time of the answer.
func (r *Rig) Block(t testing.TB, node string, target client.Target) (client.Block, time.Time) {
	t.Helper()
	w, err := r.Clients[node].AddBlock(t.Context(), client.BlockRequest{Target: target, Reason: "abuse"}, InForce())
	at := time.Now()
	if err != nil {
		t.Fatalf("block %s through %s: %v", target, node, err)
	}
	if !w.Confirmed {
		t.Fatalf("block %s is not confirmed: %+v %+v", target, w.Block.NotCutOff, w.Block.Unconfirmed)
	}
	return w.Block, at
}

// Lift sends the request to lift a block to a node. It returns once no kernel of a live node has the block any more, with the time of the
// answer.
func (r *Rig) Lift(t testing.TB, node, id string) time.Time {
	t.Helper()
	w, err := r.Clients[node].LiftBlock(t.Context(), id, InForce())
	if err != nil || !w.Confirmed {
		t.Fatalf("lift %s through %s is not confirmed: %v %+v %+v", id, node, err, w.Block.StillBlocked, w.Block.Unconfirmed)
	}
	return time.Now()
}

// Heal undoes CutNode, starts each agent and libvirtd that does not run, and waits until the fleet is ready. Then it lifts all active and
// pending blocks.
func (r *Rig) Heal(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, n := range r.Nodes() {
		if err := r.HealNode(ctx, n.Name); err != nil {
			t.Error(err)
		}
		if n.Libvirtd.PID != 0 && !n.Libvirtd.Alive() {
			if err := r.StartLibvirtd(ctx, n.Name); err != nil {
				t.Error(err)
			}
		}
		if !n.Agent.Alive() {
			if err := r.StartAgent(ctx, n.Name); err != nil {
				t.Error(err)
			}
		}
	}
	if err := r.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	r.AwaitGossip(t)
	c := r.Clients[r.Nodes()[0].Name]
	for _, state := range []string{"active", "pending"} {
		for b, err := range c.Blocks(ctx, client.BlockFilter{State: state}) {
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.LiftBlock(ctx, b.ID, InForce()); err != nil {
				t.Error(err)
			}
		}
	}
}

// AwaitGossip waits until every running agent reports all the others as alive. After a partition, /readyz can succeed earlier.
func (r *Rig) AwaitGossip(t testing.TB) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // cleanups call it too
	running := slices.DeleteFunc(slices.Clone(r.Nodes()), func(n fleet.Node) bool { return !n.Agent.Alive() })
	for _, n := range running {
		wait.Poll{Pause: 50 * time.Millisecond}.Succeeds(t, "gossip has seen all nodes", func() error {
			st, err := r.Clients[n.Name].Status(ctx)
			if err == nil && st.Counts.Alive < len(running) {
				err = fmt.Errorf("%s sees %d of %d nodes alive", n.Name, st.Counts.Alive, len(running))
			}
			return err
		})
	}
}

// Move migrates a guest and waits until every node reports the guest at its destination.
func (r *Rig) Move(t testing.TB, guest, to string) fleet.Migration {
	t.Helper()
	m, err := r.Migrate(t.Context(), guest, to)
	if err != nil {
		t.Fatal(err)
	}
	r.AwaitOn(t, guest, to)
	return m
}

// AwaitOn waits until every node reports that a guest runs on the given node and is not migrating.
func (r *Rig) AwaitOn(t testing.TB, guest, node string) {
	t.Helper()
	for _, n := range r.Nodes() {
		r.Eventually(t, fmt.Sprintf("%s knows that %s is on %s", n.Name, guest, node), func() error {
			vm, err := r.Clients[n.Name].VM(t.Context(), guest)
			if err == nil && (vm.Node != node || vm.State != "running" || vm.Destination != "") {
				err = fmt.Errorf("it has it %s on %s (destination %q)", vm.State, vm.Node, vm.Destination)
			}
			return err
		})
	}
}

// Pin gives a place (fleet.Outside, or a light guest) permanent neighbour entries for a guest, until the test ends. So the place always
// knows the guest's hardware address, and only the bridges have to learn where the guest is.
func (r *Rig) Pin(t testing.TB, where, guest string) {
	t.Helper()
	g, err := r.Guest(guest)
	if err != nil {
		t.Fatal(err)
	}
	dev := "eth0"
	if where == fleet.Outside {
		dev = "br0"
	}
	for _, a := range g.Addresses {
		if _, err := r.Exec(t.Context(), where, "ip", "neigh", "replace", a, "lladdr", g.MAC, "dev", dev, "nud", "permanent"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if _, err := r.Exec(context.Background(), where, "ip", "neigh", "del", a, "dev", dev); err != nil {
				t.Error(err)
			}
		})
	}
}

// Ends returns the namespace and the addresses of a node, a guest, fleet.Outside or fleet.Unmanaged, once with the IPv4 and once with the
// IPv6 address. A QEMU guest has no namespace, so no program can be started there.
func (r *Rig) Ends(t testing.TB, where string) (v4, v6 probe.End) {
	t.Helper()
	var netns string
	var addrs []netip.Addr
	parse := func(list []string) {
		for _, s := range list {
			addrs = append(addrs, netip.MustParseAddr(s))
		}
	}
	if n, err := r.Node(where); err == nil {
		netns = n.Netns
		parse(n.Addresses)
	} else if g, err := r.Guest(where); err == nil {
		netns = g.Netns
		parse(g.Addresses)
	} else {
		switch where {
		case fleet.Outside:
			netns, addrs = r.Prefix+"-n0", r.OutsideAddresses()
		case fleet.Unmanaged:
			netns, addrs = r.Prefix+"-u1", r.UnmanagedAddresses()
		default:
			t.Fatalf("%q is nothing in this fleet", where)
		}
	}
	v4, v6 = probe.End{Netns: netns, Addr: addrs[0]}, probe.End{Netns: netns, Addr: addrs[1]}
	return v4, v6
}
