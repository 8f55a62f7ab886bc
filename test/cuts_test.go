package test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// tenant is a VM that uses the namespace and the tap of one of the fleet's guests. These stay, while the VM, its owner and its addresses
// change.
type tenant struct {
	place              fleet.Guest
	node               string // on which it runs
	id, name, owner    string
	hardware, address4 string
}

// TestSlowWhatCutsAVM makes VMs appear, disappear, move and exchange their addresses under random blocks. After each step it compares what
// the API says about each VM with the result of a ping from outside.
//
//test:long it sends packets for many combinations of blocks
func TestSlowWhatCutsAVM(t *testing.T) {
	t.Parallel()
	const steps = 24
	l := newLab(t, fleet.Options{GuestsPerNode: 2})
	if res := l.raw(t, "node-1", "PUT", "/v1/successors", `{"follow":["name"]}`); res.status != http.StatusOK {
		t.Fatalf("%d %s", res.status, res.body)
	}
	rnd := rand.New(rand.NewPCG(18, 1))
	var tenants []*tenant
	for i, g := range l.Guests() {
		tn := &tenant{place: g, node: g.Node, id: g.VM, name: g.VM, owner: fmt.Sprintf("acct-%d", i%4), hardware: g.MAC, address4: g.Addresses[0]}
		tenants = append(tenants, tn)
		l.moveIn(t, tn)
	}
	var blocks []string
	customers := 0
	cut, open := 0, 0
	for step := range steps {
		tn, other := tenants[rnd.IntN(len(tenants))], tenants[rnd.IntN(len(tenants))]
		var what string
		switch kind := rnd.IntN(8); {
		case kind < 2 || len(blocks) == 0:
			target := []client.Target{{VM: tn.id}, {Account: tn.owner}, {Prefix: tn.address4}}[rnd.IntN(3)]
			// A block on an address must outlast its holder here, because a later step lifts it.
			request := client.BlockRequest{Target: target, Reason: "abuse", KeepOnAddress: true}
			w, err := l.Clients["node-1"].AddBlock(t.Context(), request, rig.InForce())
			if !w.Confirmed {
				t.Fatalf("block %s is not confirmed: %v", target, err)
			}
			blocks = append(blocks, w.Block.ID)
			what = "block " + target.String()
		case kind < 4:
			i := rnd.IntN(len(blocks))
			what = "lift " + blocks[i]
			l.Lift(t, "node-1", blocks[i])
			blocks = slices.Delete(blocks, i, i+1)
		case kind == 4: // the address goes to a new customer
			what = tn.id + " is deleted; its address goes to another VM"
			l.moveOut(t, tn)
			customers++
			tn.id, tn.owner = fmt.Sprintf("vm9%02d", customers), fmt.Sprintf("new-%d", customers)
			tn.name = tn.id
			l.moveIn(t, tn)
		case kind == 7:
			what = tn.id + " is installed anew"
			before := l.blocksOn(t, tn.id)
			if len(before) == 0 {
				b, _ := l.Block(t, "node-1", client.Target{VM: tn.id})
				blocks, before = append(blocks, b.ID), []string{b.ID}
			}
			l.moveOut(t, tn)
			customers++
			tn.id = fmt.Sprintf("vm9%02d", customers)
			l.install(t, tn)
			l.Eventually(t, "its blocks and its owner follow", func() error {
				vm, err := l.Clients["node-1"].VM(t.Context(), tn.id)
				if after := l.blocksOn(t, tn.id); err == nil && (vm.Owner != tn.owner || len(after) != len(before)) {
					err = fmt.Errorf("it has the blocks %v, had %v; its owner is %q, was %q", after, before, vm.Owner, tn.owner)
				}
				return err
			})
			blocks = append(blocks, l.blocksOn(t, tn.id)...)
		case kind == 5:
			what = tn.id + " and " + other.id + " swap addresses"
			l.moveOut(t, tn)
			if other != tn {
				l.moveOut(t, other)
			}
			tn.address4, other.address4 = other.address4, tn.address4
			tn.hardware, other.hardware = other.hardware, tn.hardware
			l.moveIn(t, tn)
			if other != tn {
				l.moveIn(t, other)
			}
		default:
			to := l.Nodes()[rnd.IntN(3)]
			what = fmt.Sprintf("%s moves from %s to %s", tn.id, tn.node, to.Name)
			l.moveOut(t, tn)
			if to.Name != tn.node {
				from, err := l.Node(tn.node)
				if err != nil {
					t.Fatal(err)
				}
				if out, err := exec.Command("ip", "-n", from.Netns, "link", "set", tn.place.Tap, "netns", to.Netns).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
				l.run(t, to.Name, "ip", "link", "set", tn.place.Tap, "master", "br0", "up")
				tn.node = to.Name
			}
			l.moveIn(t, tn)
		}
		t.Logf("step %d: %s", step, what)
		l.Eventually(t, "after step "+what+": the API says what the packets do", func() error {
			var wrong []error
			for _, tn := range tenants {
				vm, err := l.Clients["node-2"].VM(t.Context(), tn.id)
				if err != nil {
					return err
				}
				_, silent := l.Exec(t.Context(), fleet.Outside, "ping", "-c1", "-W1", tn.address4)
				switch {
				case (vm.Restriction.Level == "full") != (silent != nil):
					wrong = append(wrong, fmt.Errorf("%s (%s) is shown as %s by %v, and a ping is answered: %t", tn.id, tn.address4, vm.Restriction.Level,
						vm.Blocks, silent == nil))
				case silent != nil:
					cut++
				default:
					open++
				}
			}
			return errors.Join(wrong...)
		})
	}
	t.Logf("compared: %d times a VM that is cut off, %d times one that is not", cut, open)
	if cut < steps/2 || open < steps/2 {
		t.Error("the test proves too little: it has pinged too few VMs that are cut off, or too few that are not")
	}
}

func (l *lab) run(t *testing.T, where string, argv ...string) {
	t.Helper()
	if out, err := l.Exec(context.WithoutCancel(t.Context()), where, argv...); err != nil {
		t.Fatalf("%s: %s: %v\n%s", where, strings.Join(argv, " "), err, out)
	}
}

// blocksOn returns the ids of the active blocks on a VM itself.
func (l *lab) blocksOn(t *testing.T, vm string) (ids []string) {
	t.Helper()
	for b, err := range l.Clients["node-1"].Blocks(t.Context(), client.BlockFilter{VM: vm}) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, b.ID)
	}
	return ids
}

// file returns the inventory file of the VM on its node.
func (l *lab) file(tn *tenant) string {
	return filepath.Join(filepath.Dir(l.config(tn.node)), "vms.d", tn.id+".json")
}

// moveIn starts a VM, and sets its owner.
func (l *lab) moveIn(t *testing.T, tn *tenant) {
	t.Helper()
	l.install(t, tn)
	if _, err := l.Clients["node-1"].PutVM(t.Context(), tn.id, client.VMRequest{Owner: tn.owner}, client.Write{}); err != nil {
		t.Fatal(err)
	}
}

// install starts a VM with its addresses, and waits until the fleet knows it.
func (l *lab) install(t *testing.T, tn *tenant) {
	t.Helper()
	at := tn.place.Name
	l.run(t, at, "ip", "link", "set", "eth0", "down")
	l.run(t, at, "ip", "addr", "flush", "dev", "eth0")
	l.run(t, at, "ip", "link", "set", "eth0", "address", tn.hardware)
	l.run(t, at, "ip", "link", "set", "eth0", "up")
	l.run(t, at, "ip", "addr", "add", tn.address4+"/16", "dev", "eth0")
	l.run(t, fleet.Outside, "ip", "neigh", "flush", "all")
	text, err := json.Marshal(map[string]any{
		"id": tn.id, "name": tn.name, "phase": "running",
		"nics": []any{map[string]any{"mac": tn.hardware, "tap": tn.place.Tap, "addresses": []string{tn.address4}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(l.file(tn)+".tmp", text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(l.file(tn)+".tmp", l.file(tn)); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, tn.id+" is known as it is", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), tn.id)
		if err == nil && (vm.State != "running" || vm.Node != tn.node || len(vm.Addresses) != 1 || vm.Addresses[0] != tn.address4) {
			err = fmt.Errorf("it is %s on %s with %v", vm.State, vm.Node, vm.Addresses)
		}
		return err
	})
}

// moveOut stops a VM, deletes it at its hypervisor, and waits until the fleet knows that it is gone.
func (l *lab) moveOut(t *testing.T, tn *tenant) {
	t.Helper()
	l.run(t, tn.place.Name, "ip", "link", "set", "eth0", "down")
	if err := os.Remove(l.file(tn)); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, tn.id+" is gone", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), tn.id)
		if err == nil && vm.State != "gone" {
			err = fmt.Errorf("it is %s", vm.State)
		}
		return err
	})
}
