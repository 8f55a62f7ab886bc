package test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testnet"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/nics"
)

// tapBed is a fleet whose guests are taps of package nics.
type tapBed struct {
	*lab
	hosts map[string]*nics.Node
	node  string // on which the guests run
}

func newTapBed(t *testing.T, o fleet.Options, networks ...string) *tapBed {
	t.Helper()
	o.GuestsPerNode = -1
	// These guests leave their node before the next one is asked, so nobody could say in which segment they were.
	o.Config = "[move]\nmode = \"off\"\n"
	b := &tapBed{lab: newLab(t, o), hosts: map[string]*nics.Node{}, node: "node-1"}
	for _, n := range b.Nodes() {
		b.hosts[n.Name] = nics.NewNode(t, testnet.OpenNamespace(t, n.Netns), networks...)
	}
	return b
}

// restrictionBed is a fleet in which one node has a victim and a bystander for every kind of restriction on every kind of NIC.
type restrictionBed struct {
	*tapBed
	pairs nics.Pairs
}

func newRestrictionBed(t *testing.T, o fleet.Options) *restrictionBed {
	t.Helper()
	networks := []string{fsm.NetworkBridge, fsm.NetworkRouted, fsm.NetworkMacvtap}
	b := &restrictionBed{newTapBed(t, o, networks...), nics.NewPairs(t, networks...)}
	b.plugGuests(t, "running")
	b.awaitRunning(t)
	eventuallyMeasures(t, "before any restriction", b.pairs.Free)
	return b
}

// measures ends the test unless a measurement succeeds at the first attempt.
func measures(t *testing.T, when string, measure func() error) {
	t.Helper()
	if err := measure(); err != nil {
		t.Fatalf("%s:\n%v", when, err)
	}
}

const measurePause = 50 * time.Millisecond

func eventuallyMeasures(t *testing.T, when string, measure func() error) {
	t.Helper()
	wait.Poll{Pause: measurePause}.Succeeds(t, when, measure)
}

// keepsMeasuring repeats a measurement while a fault lasts, and once after it. All must succeed.
func keepsMeasuring(t *testing.T, when string, measure func() error, fault func()) {
	t.Helper()
	stop, result := make(chan struct{}), make(chan error)
	go func() {
		var err error
		for over := false; err == nil && !over; err = measure() {
			select {
			case <-stop:
				over = true
			case <-time.After(measurePause):
			}
		}
		result <- err
	}()
	defer func() {
		close(stop)
		if err := <-result; err != nil {
			t.Errorf("%s:\n%v", when, err)
		}
	}()
	fault()
}

// restrictedWhere returns a measurement in which some pairs must be restricted, and the others unharmed.
func (b *restrictionBed) restrictedWhere(test func(nics.Pair) bool) func() error {
	others := b.pairs.Where(func(p nics.Pair) bool { return !test(p) })
	return func() error { return errors.Join(b.pairs.Where(test).Restricted(), others.Unharmed()) }
}

func (b *restrictionBed) plugGuests(t *testing.T, phase string) {
	t.Helper()
	b.hosts[b.node].Plug(b.pairs.Guests()...)
	b.announceGuests(t, phase)
}

func (b *restrictionBed) unplugGuests() { b.hosts[b.node].Unplug(b.pairs.Guests()...) }

func (b *restrictionBed) announceGuests(t *testing.T, phase string) {
	t.Helper()
	for _, g := range b.pairs.Guests() {
		b.announce(t, b.node, g.ID, phase, fmt.Sprintf(`{"mac": %q, "tap": %q, "addresses": [%q, %q]}`,
			g.MAC, g.Tap, g.Addresses[0], g.Addresses[1]))
	}
}

func (b *restrictionBed) withdrawGuests(t *testing.T, node string) {
	t.Helper()
	for _, g := range b.pairs.Guests() {
		if err := os.Remove(filepath.Join(b.Dir(), node, "vms.d", g.ID+".json")); err != nil {
			t.Fatal(err)
		}
	}
}

func (b *restrictionBed) awaitGuests(t *testing.T, what string, ok func(client.VM) bool) {
	t.Helper()
	for _, g := range b.pairs.Guests() {
		b.Eventually(t, g.ID+" "+what, func() error {
			vm, err := b.Clients[b.node].VM(t.Context(), g.ID)
			return errors.Join(err, errorUnless(ok(vm), fmt.Sprintf("%+v", vm)))
		})
	}
}

func (b *restrictionBed) awaitRunning(t *testing.T) {
	t.Helper()
	b.awaitGuests(t, "runs", func(vm client.VM) bool { return vm.Node == b.node && vm.State == "running" && vm.Destination == "" })
}

func (b *tapBed) stopAgent(t *testing.T) {
	t.Helper()
	if err := b.KillAgent(t.Context(), b.node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
}

func (b *tapBed) reboot(t *testing.T) {
	t.Helper()
	b.stopAgent(t)
	b.inside(t, b.node, "nft", "flush", "ruleset")
	b.machine(t, b.node).boot(t)
	b.startAgent(t)
}

// startAgent does not wait until the node is ready, which it is not while its kernel keeps what a restored state lacks.
func (b *tapBed) startAgent(t *testing.T) {
	t.Helper()
	if err := b.LaunchAgent(t.Context(), b.node); err != nil {
		t.Fatal(err)
	}
	b.Eventually(t, "the agent has a quorum", func() error {
		status, err := b.Clients[b.node].Status(t.Context())
		return errors.Join(err, errorUnless(status.Quorum, "it has none"))
	})
	b.AwaitApplied(t)
}

// blocksOf returns the active blocks that restrict the victim of a pair.
func (b *restrictionBed) blocksOf(t *testing.T, p nics.Pair) []client.Block {
	t.Helper()
	var page struct{ Items []client.Block }
	b.api(t, http.MethodGet, "/v1/blocks?state=active", nil, &page)
	return slices.DeleteFunc(page.Items, func(block client.Block) bool {
		return block.Target.Receiver() != client.Target{VM: p.Victim.ID} && (!block.Target.AllVMs || p.Name != nics.ClosedPort)
	})
}
