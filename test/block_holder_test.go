package test

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestABlockOnAnAddressLastsWhileItsCustomerHasIt: no packet passes during a reinstall, and the buyer of the VM loses none.
func TestABlockOnAnAddressLastsWhileItsCustomerHasIt(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 1})
	run := func(args ...string) string { return l.on(t, "node-1", "", 0, args...) }
	awaitProblem := func(want bool) {
		t.Helper()
		l.Eventually(t, "the status says whether the block may hit another customer", func() error {
			var status json.RawMessage
			l.api(t, http.MethodGet, "/v1/status", nil, &status)
			if strings.Contains(string(status), "block_inherited") != want {
				return errors.New(string(status))
			}
			return nil
		})
	}
	guest, _ := l.Ends(t, "guest1")
	outside, _ := l.Ends(t, fleet.Outside)
	f := l.Flows(t)
	flows := func() []*probe.Flow {
		return []*probe.Flow{f.One("guest1", fleet.Outside, guest, outside), f.One(fleet.Outside, "guest1", outside, guest)}
	}
	ofSeller := flows()
	f.Passing(ofSeller)
	run("vm", "set", "guest1", "--owner", "ann")
	text := run("block", "add", guest.Addr.String(), "--wait", "--timeout", "60s")
	blocked := time.Now()
	if !strings.Contains(text, "while ann has the address") {
		t.Errorf("the answer does not name the customer: %s", text)
	}

	installed, err := l.Reinstall(t.Context(), l.guest(t, "guest1").VM)
	if err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the old VM is gone", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), "vm101")
		if err == nil && vm.State != "gone" {
			err = errors.New(vm.State)
		}
		return err
	})
	awaitProblem(true)
	run("vm", "set", installed.VM, "--owner", "ann")
	awaitProblem(false)
	f.Silent(ofSeller, blocked)

	run("vm", "set", installed.VM, "--owner", "bob")
	if text := run("block", "show", "b1"); !strings.Contains(text, "another customer") {
		t.Errorf("right after the sale: %s", text)
	}
	f.Restored(ofSeller, blocked)
	f.Lossless(flows())
}
