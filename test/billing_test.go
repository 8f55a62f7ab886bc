package test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/billing/whmcstest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// billed is a fleet whose billing system is a stand-in for WHMCS.
type billed struct {
	*lab
	t     *testing.T
	ctx   context.Context // also for cleanups, which run after the test's own context has ended
	whmcs *whmcstest.WHMCS
}

func newBilling(t *testing.T, l *lab) *billed {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	_, leader := l.follower(t)
	token, err := l.Clients[leader].CreateToken(ctx, client.TokenRequest{Name: "whmcs", Scope: "billing"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Clients["node-1"].DeleteToken(ctx, "whmcs", client.Write{}); err != nil {
			t.Error(err)
		}
	})
	l.AwaitApplied(t)
	var servers []string
	for _, n := range l.Nodes() {
		if n.Name == leader { // WHMCS asks this node first, and the test kills it
			servers = append([]string{n.API}, servers...)
		} else {
			servers = append(servers, n.API)
		}
	}
	w, err := whmcstest.New(t.TempDir(), servers, token.Secret, l.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	return &billed{l, t, ctx, w}
}

// do runs an action of WHMCS that must succeed, and returns its log.
func (b *billed) do(action string, service ...string) string {
	b.t.Helper()
	out, err := b.whmcs.Run(b.ctx, action, service...)
	if err != nil || strings.Contains(out, "failed") {
		b.t.Errorf("%s %v: %v %s", action, service, err, out)
	}
	return out
}

// holds checks that every running node reports a guest as cut off, or as not blocked at all.
func (b *billed) holds(guest string, cut bool) {
	b.t.Helper()
	want := map[bool]string{false: "none", true: "full"}[cut]
	for _, n := range b.Nodes() {
		if !n.Agent.Alive() {
			continue
		}
		b.Eventually(b.t, fmt.Sprintf("%s has %s at %s", n.Name, guest, want), func() error {
			vm, err := b.Clients[n.Name].VM(b.ctx, guest)
			if err == nil && vm.Restriction.Level != want {
				err = errors.New("it is " + vm.Restriction.Level)
			}
			return err
		})
	}
}

// TestABillingSystem suspends and unsuspends VMs from WHMCS, and checks which of them are blocked and whose packets arrive. It does so
// while the leader is dead, with a payment at the same time as the suspension, and with a suspended VM that is reinstalled.
func TestABillingSystem(t *testing.T) {
	l := sharedLab(t)
	b := newBilling(t, l)
	b.do("create", "guest1")
	b.do("create", "guest2")
	f := l.Flows(t)
	first, second := f.UDP("guest1", "guest3"), f.UDP("guest2", "guest3")
	f.Passing(append(append([]*probe.Flow{}, first...), second...))

	b.do("suspend", "guest1")
	b.holds("guest1", true)
	since := time.Now()
	f.Passing(second)
	f.Silent(first, since)

	_, leader := l.follower(t)
	l.kill(t, leader)
	b.do("unsuspend", "guest1")
	b.holds("guest1", false)
	l.start(t, leader) // the leader's own guests are unblocked only when its agent runs again
	f.Passing(first)

	var race sync.WaitGroup
	for _, action := range []string{"suspend", "unsuspend"} {
		race.Go(func() { b.do(action, "guest1") })
	}
	race.Wait()
	b.do("cron")
	b.holds("guest1", b.do("status", "guest1") == "Suspended")
	b.do("unsuspend", "guest1")
	b.holds("guest1", false)

	b.do("suspend", "guest2")
	b.holds("guest2", true)
	b.reinstall("guest2")
	b.do("cron")
	b.holds("guest2", true)
	since = time.Now()
	f.Passing(first)
	f.Silent(second, since)
	b.do("unsuspend", "guest2")
	b.holds("guest2", false)
	f.Passing(second)
}

// reinstall deletes a guest and creates another one with the same name and addresses, as control panels do.
func (b *billed) reinstall(guest string) {
	b.t.Helper()
	g, err := b.Guest(guest)
	if err != nil {
		b.t.Fatal(err)
	}
	n, err := b.Node(g.Node)
	if err != nil {
		b.t.Fatal(err)
	}
	folder, id := filepath.Join(n.Dir, "vms.d"), g.VM+"-new"
	original, err := os.ReadFile(filepath.Join(folder, g.VM+".json"))
	if err != nil {
		b.t.Fatal(err)
	}
	replace := func(old, now, text string) {
		b.t.Helper()
		draft := filepath.Join(folder, ".draft")
		gone, made := filepath.Join(folder, old+".json"), filepath.Join(folder, now+".json")
		if err := errors.Join(os.WriteFile(draft, []byte(text), 0o600), os.Remove(gone), os.Rename(draft, made)); err != nil {
			b.t.Fatal(err)
		}
		b.Eventually(b.t, guest+" is "+now, func() error {
			vm, err := b.Clients["node-1"].VM(b.ctx, guest)
			if err == nil && vm.ID != now {
				err = errors.New("it is still " + vm.ID)
			}
			return err
		})
	}
	replace(g.VM, id, strings.Replace(string(original), fmt.Sprintf("%q", g.VM), fmt.Sprintf("%q", id), 1))
	b.t.Cleanup(func() {
		replace(id, g.VM, string(original))
		b.Eventually(b.t, id+" is forgotten", func() error { return b.Clients["node-1"].ForgetVM(b.ctx, id, client.Write{}) })
	})
}
