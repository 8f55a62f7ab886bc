// Package shop drives the module for WHMCS through random orders, payments, cancellations, outages and reused VM ids.
package shop

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/deploy/billing/whmcstest"
)

// Options describe a fleet and one run against it.
type Options struct {
	Servers   []string
	Token, CA string
	VMs       []string // the ids that the hypervisor hands out; no VM has them at first
	// Create and Delete return when the fleet knows of the change. serial differs for each VM that is created.
	Create func(id string, serial int)
	Delete func(id string)
	// Check verifies, for the VMs in the map, whether each is online.
	Check func(online map[string]bool)

	Seed                   uint64
	Rounds                 int // each ends with one undisturbed cron run and a Check
	SetOwners, KeepDebtors bool
}

type order struct {
	domain           string
	suspended, ended bool
	// reported is true if a cron run has sent the order's latest payment or suspension. If an order is cancelled before that, the fleet
	// can't know whether it was paid, so the test does not check its VM.
	reported bool
}

type shop struct {
	Options
	t      *testing.T
	rnd    *rand.Rand
	whmcs  *whmcstest.WHMCS
	config string
	byVM   map[string]*order
	stale  []*order // orders that stay open although their VM is deleted
	serial int
}

// Run installs the module, and plays the rounds.
func Run(t *testing.T, o Options) {
	t.Helper()
	dir := t.TempDir()
	s := &shop{Options: o, t: t, config: filepath.Join(dir, "includes/palisade/config.php"), byVM: map[string]*order{}}
	s.rnd = rand.New(rand.NewPCG(o.Seed, 0)) //nolint:gosec,nolintlint // a run must be repeatable
	var err error
	s.whmcs, err = whmcstest.New(dir, o.Servers, o.Token, o.CA)
	s.must(err)
	s.must(os.Rename(s.config, s.config+".base"))
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer down.Close()
	s.configure("")
	s.do("create", "web-hosting", "product=3")
	s.do("cron")
	checked := map[bool]int{}
	for range o.Rounds {
		for range 2 * len(o.VMs) {
			s.configure("")
			if s.rnd.IntN(2) == 0 {
				t.Log("the fleet is unreachable during the next step")
				s.configure(fmt.Sprintf("'servers' => [%q], 'timeout' => 0.1", down.URL))
			}
			s.step(o.VMs[s.rnd.IntN(len(o.VMs))])
		}
		s.configure("")
		s.do("cron")
		expected := s.expected()
		o.Check(expected)
		for _, online := range expected {
			checked[online]++
		}
	}
	if checked[true] == 0 || checked[false] == 0 || s.serial <= len(o.VMs) {
		t.Errorf("the run proves too little: %d VMs were created, and checked as online or not were %v", s.serial, checked)
	}
}

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) configure(overrides string) {
	const config = "<?php return ['by' => 'id', 'allow_lifting' => 0, 'set_owners' => %t, 'keep_debtors_blocked' => %t, %s] " +
		"+ require __FILE__ . '.base';"
	s.must(os.WriteFile(s.config, fmt.Appendf(nil, config, s.SetOwners, s.KeepDebtors, overrides), 0o600))
}

func (s *shop) do(action string, service ...string) {
	log, err := s.whmcs.Run(s.t.Context(), action, service...)
	s.must(err)
	s.t.Log(action, service, log)
}

// step makes one thing happen to a VM id.
func (s *shop) step(vm string) {
	o := s.byVM[vm]
	switch choice := s.rnd.IntN(10); {
	case o == nil:
		s.sell(vm)
	case o.ended:
		s.deleteVM(vm)
	case choice < 3 && o.reported: // staff delete the VM but forget the order, and the next customer gets the id
		s.stale = append(s.stale, o)
		s.deleteVM(vm)
		s.sell(vm)
	case choice == 3:
		o.ended = true
		s.do("terminate", o.domain)
	case choice == 4 && len(s.stale) > 0:
		s.payOrSuspend(s.stale[s.rnd.IntN(len(s.stale))])
	default:
		s.payOrSuspend(o)
	}
}

func (s *shop) sell(vm string) {
	s.serial++
	s.Create(vm, s.serial)
	s.byVM[vm] = &order{domain: fmt.Sprint("order-", s.serial)}
	s.do("create", s.byVM[vm].domain, fmt.Sprint("client=", s.serial), "vmid="+vm)
}

func (s *shop) deleteVM(vm string) {
	s.t.Log("delete", vm)
	s.Delete(vm)
	delete(s.byVM, vm)
}

func (s *shop) payOrSuspend(o *order) {
	action := "suspend"
	if o.suspended {
		action = "unsuspend"
	}
	o.suspended, o.reported = !o.suspended, false
	s.do(action, o.domain)
}

// expected returns which VMs must be online after a cron run.
func (s *shop) expected() map[string]bool {
	online := map[string]bool{}
	for vm, o := range s.byVM {
		switch {
		case !o.ended:
			online[vm], o.reported = !o.suspended, true
		case o.reported:
			online[vm] = !o.suspended || !s.KeepDebtors
		}
	}
	return online
}
