package test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/billing"
	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// payer is the only customer of a billing system.
type payer struct {
	*billed
	guest   fleet.Guest
	flows   *rig.Flows
	packets []*probe.Flow
}

// TestSlowNoPaymentIsLostInAnUpgrade runs the last release's module and the present one side by side, both with address fields. In each
// mix of builds, a debtor from the previous mix pays, and so does one whose payment only the cron job reports. Both modules ask node-1
// first.
//
//test:long it restarts the agents six times, and counts packets after each of 50 reports
func TestSlowNoPaymentIsLostInAnUpgrade(t *testing.T) {
	t.Parallel()
	old := lastRelease(t)
	l := newLab(t, fleet.Options{Binary: old})
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	before, err := l.Clients["node-1"].Node(t.Context(), "node-1")
	if err != nil {
		t.Fatal(err)
	}
	l.awaitThreeVoters(t)
	l.on(t, "node-1", "", 0, "network", "set", "10.90.0.0/16", "ours")
	withOldModule, withNewModule := l.newPayer(t, "old", "guest3", "10.90.5.3"), l.newPayer(t, "new", "guest5", "10.90.5.5")
	payments := func(when string) {
		t.Helper()
		t.Log(when)
		withOldModule.paysTwice()
		withNewModule.paysTwice()
	}
	payments("all nodes have the last release")
	l.replace(t, "node-1", b.Palisade)
	payments("node-1 is upgraded")
	l.replace(t, "node-2", b.Palisade)
	l.replace(t, "node-3", b.Palisade)
	payments("all nodes are upgraded")
	l.replace(t, "node-1", old)
	payments("node-1 has gone back")
	l.replace(t, "node-1", b.Palisade)
	l.Eventually(t, "the fleet knows what node-1 reads", l.reads(t, "node-1", fsm.Format))
	l.on(t, "node-1", "", 0, "upgrade", "finish")
	l.AwaitApplied(t)
	payments("the upgrade is final")
	l.Eventually(t, "the new module's address counts", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), withNewModule.guest.VM)
		reported := slices.ContainsFunc(vm.Assignments, func(a wire.AssignedAddress) bool { return a.Source == fsm.SourceBilling })
		return errors.Join(err, errorUnless(reported, fmt.Sprint("it has ", vm.Assignments)))
	})
	if before.Format < fsm.Format {
		l.goBackTooLate(t, old)
		payments("node-1 has gone back too late")
	}
}

// newPayer installs the "old" or the "new" module with a token of that name, and suspends a guest by it.
func (l *lab) newPayer(t *testing.T, module, guest, address string) *payer {
	t.Helper()
	token, err := l.Clients["node-1"].CreateToken(t.Context(), client.TokenRequest{Name: module, Scope: "billing"})
	if err != nil {
		t.Fatal(err)
	}
	l.AwaitApplied(t)
	var servers []string
	for _, n := range l.Nodes() {
		servers = append(servers, n.API)
	}
	dir := t.TempDir()
	w, err := whmcstest.New(dir, servers, token.Secret, l.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	if module == "old" {
		installLastModule(t, dir)
	}
	if err := w.Configure(`'by' => 'id', 'address_fields' => ['dedicatedip'], 'account_prefix' => '` + module + `-'`); err != nil {
		t.Fatal(err)
	}
	p := &payer{billed: &billed{l, t, t.Context(), w}, guest: l.guest(t, guest), flows: l.Flows(t)}
	p.packets = p.flows.Echo(fleet.Outside, guest)
	p.do("create", p.guest.VM, "ip="+address)
	p.flows.Passing(p.packets)
	p.isSuspended()
	return p
}

// installLastModule replaces the module's code in an installation of WHMCS by that of the last release.
func installLastModule(t *testing.T, dir string) {
	t.Helper()
	source, err := exec.CommandContext(t.Context(), "sh", "-c", `./source-of.sh "$(cat previous)"`).Output()
	if err != nil {
		t.Fatal(err)
	}
	for path, from := range billing.Bundles()["whmcs"] {
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(source)), "deploy", "billing", from))
		if err := cmp.Or(err, os.WriteFile(filepath.Join(dir, path), text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func (p *payer) isSuspended() {
	p.t.Helper()
	p.do("suspend", p.guest.VM)
	p.Eventually(p.t, p.guest.Name+" is cut off", func() error {
		vm, err := p.Clients[p.guest.Node].VM(p.ctx, p.guest.VM)
		return errors.Join(err, errorUnless(vm.Restriction.Verdict == "cut_off", string(vm.Restriction.Verdict)))
	})
	p.flows.Silent(p.packets, time.Now())
}

// paysTwice pays once with an event, and once without. The guest is suspended before each payment, and afterwards.
func (p *payer) paysTwice() {
	p.t.Helper()
	p.flows.Silent(p.packets, time.Now())
	p.do("unsuspend", p.guest.VM)
	p.flows.Passing(p.packets)
	p.isSuspended()
	p.do("edit", p.guest.VM, "status=Active")
	p.do("cron")
	p.flows.Passing(p.packets)
	p.isSuspended()
}
