package guests

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/retention"
	"github.com/palisade/palisade/inventory"
)

var yearSeeds = flag.Int("year-seeds", 1, "number of seeds for TestAYearWithoutAnAdmin")

const (
	yearVMs     = 12 // at most, at a time
	yearArchive = 60
)

// service is what a customer has ordered, and what must be true of its VM.
type service struct {
	vm                 inventory.VM
	quota              string
	suspended, allowed bool // allowed: raised thresholds, and anti-spoofing off
}

type year struct {
	*hosting
	*rand.Rand
	serial   int
	services map[string]*service // by the VM's id
	backups  []*service          // of recently deleted VMs
	debtors  map[string]bool     // blocked accounts
}

// TestAYearWithoutAnAdmin: only the platform and the billing system act, and ids and addresses are reused as soon as they are free.
func TestAYearWithoutAnAdmin(t *testing.T) {
	for seed := range *yearSeeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			withHosting(t, func(h *hosting) {
				y := &year{hosting: h, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), services: map[string]*service{}, debtors: map[string]bool{}}
				for day := range 365 {
					for range 4 {
						event := y.step()
						y.report()
						y.check(fmt.Sprintf("day %d, %s", day, event))
						time.Sleep([]time.Duration{time.Minute, 12 * time.Hour}[y.IntN(2)]) // virtual
					}
					for range 2 { // what the first round archives can overfill the archive
						for _, ops := range retention.Plan(y.View(), time.Now(), yearArchive) {
							y.Apply(fsm.Batch{Ops: ops, Atomic: true})
						}
					}
					y.report()
					y.checkSize(day)
				}
				if y.View().CountArchived() < yearArchive-4 {
					h.t.Errorf("the archive has only %d VMs, so its limit was not tested", y.View().CountArchived())
				}
			})
		})
	}
}

func (y *year) next() int {
	y.serial++
	return y.serial
}

// place starts a service's VM with the lowest free number and a free address.
func (y *year) place(s *service) {
	number := 100
	for y.services[fmt.Sprint("pve-", number)] != nil {
		number++
	}
	s.vm.ID = fmt.Sprint("pve-", number)
	s.vm.NICs = []fsm.NIC{{MAC: s.vm.NICs[0].MAC, Tap: "tap-" + s.vm.ID, Addresses: []netip.Addr{y.freeAddress()}}}
	y.services[s.vm.ID] = s
	y.boot(s)
}

func (y *year) freeAddress() netip.Addr {
	for {
		a := netip.AddrFrom4([4]byte{203, 0, 113, byte(1 + y.IntN(yearVMs+2))})
		if len(slices.Collect(y.View().VMsWithin(netip.PrefixFrom(a, 32)))) == 0 {
			return a
		}
	}
}

// boot reports a VM. Now and then its owner comes late, as a pool of Proxmox VE does.
func (y *year) boot(s *service) {
	if y.IntN(3) == 0 {
		early := s.vm
		early.Owner = ""
		y.start(early)
	}
	y.start(s.vm)
}

// unlist takes a VM off the hypervisor. Some drivers can't tell that it was deleted.
func (y *year) unlist(id string) {
	if y.IntN(4) > 0 {
		y.destroy(id)
		return
	}
	delete(y.listed, id)
	y.report()
}

// pay lifts the blocks on all VMs that a customer has had, as a billing system does.
func (y *year) pay(s *service) {
	for b := range y.View().Blocks("") {
		if !b.State.Over() && b.Note == s.quota {
			y.Apply(fsm.LiftBlock{ID: b.ID})
		}
	}
	s.suspended, y.debtors[s.vm.Owner] = false, false
}

func (y *year) step() (event string) {
	if len(y.services) <= y.IntN(yearVMs) {
		if n := len(y.backups); n > 0 && y.IntN(3) == 0 {
			i := y.IntN(n)
			s := y.backups[i]
			y.backups = slices.Delete(y.backups, i, i+1)
			y.place(s)
			return "restore of " + s.vm.ID
		}
		s := &service{vm: machine("", fmt.Sprint("acct-", y.next()), y.next()), quota: fmt.Sprintf(`{"bytes":%d}`, y.next())}
		if y.IntN(3) == 0 {
			s.vm.Kind, s.vm.Fingerprint = "lxc", ""
		}
		y.place(s)
		if inherited := y.setting(fsm.ObjectQuota, s.vm.ID); inherited != "" {
			y.t.Fatalf("%s has inherited the quota %s", s.vm.ID, inherited)
		}
		y.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + s.vm.ID, Data: s.quota})
		return "order of " + s.vm.ID
	}
	id := slices.Sorted(maps.Keys(y.services))[y.IntN(len(y.services))]
	events := []string{"suspension", "account suspension", "payment", "allowance", "sale", "reinstall", "deletion", "deletion"}
	event = events[y.IntN(len(events))]
	y.change(y.services[id], event)
	return event + " of " + id
}

func (y *year) change(s *service, event string) {
	id := s.vm.ID
	switch event {
	case "suspension":
		if !s.suspended {
			y.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: fsm.ReasonUnpaid, Note: s.quota})
		}
		s.suspended = true
	case "account suspension":
		if y.IntN(4) == 0 {
			y.Apply(fsm.AddBlock{Target: fsm.Target{Account: s.vm.Owner}, Reason: fsm.ReasonUnpaid, Note: s.quota})
			y.debtors[s.vm.Owner] = true
		}
	case "payment":
		y.pay(s)
	case "allowance":
		y.Apply(fsm.DeclareVM{ID: id, Owner: s.vm.Owner, SourceGuard: fsm.SourceOff})
		y.Apply(shared.Ceilings.Put("vm:"+id, shared.Thresholds{"mail": 1e6}, nil))
		s.allowed = true
	case "sale": // TestASaleKeepsBlocksAndReportsThem has the sale of a blocked VM, which needs a person
		y.pay(s)
		s.vm.Owner, s.allowed = fmt.Sprint("acct-", y.next()), false
		y.start(s.vm)
	case "reinstall":
		if y.IntN(3) > 0 {
			y.unlist(id)
		}
		fresh := machine(id, s.vm.Owner, y.next())
		fresh.NICs[0].Addresses = s.vm.NICs[0].Addresses
		if s.vm.Fingerprint == "" {
			fresh.Kind, fresh.Fingerprint = "lxc", ""
		}
		s.vm = fresh
		y.boot(s)
	case "deletion":
		y.unlist(id)
		delete(y.services, id)
		y.backups = append(y.backups[max(0, len(y.backups)-2):], s)
	}
}

func (y *year) check(when string) {
	for id, s := range y.services {
		vm := y.vm(id)
		got := fmt.Sprint(vm.ConfirmedOwner(), y.setting(fsm.ObjectQuota, id), y.cutOff(id), y.setting("ceilings", id) != "",
			vm.SourceGuard == fsm.SourceOff)
		if want := fmt.Sprint(s.vm.Owner, s.quota, s.suspended || y.debtors[s.vm.Owner], s.allowed, s.allowed); got != want {
			y.t.Fatalf("%s: owner, quota, block and allowances of %s are %s, want %s; problems: %q", when, id, got, want, y.problems())
		}
	}
	if problems := y.problems(); problems != "" {
		y.t.Fatalf("%s: staff are asked: %s", when, problems)
	}
}

func (y *year) checkSize(day int) {
	view, records, blocks := y.View(), 0, 0
	for kind := range objects.Kinds() {
		for o := range kind.Objects(view) {
			if !view.IsArchived(kind.Owner(o).VM) && !view.IsArchived(o.ID) {
				records++
			}
		}
	}
	for b := range view.Blocks("") {
		if !b.State.Over() && b.Target.VM != "" && !view.IsArchived(b.Target.VM) {
			blocks++
		}
	}
	if vms := view.CountVMs() - view.CountArchived(); max(vms, blocks, records/3) > yearVMs || view.CountArchived() > yearArchive {
		y.t.Fatalf("day %d: %d VMs, %d blocks and %d objects are outside the archive of %d", day, vms, blocks, records, view.CountArchived())
	}
	// A backup of a VM that the archive has dropped would be a new VM.
	y.backups = slices.DeleteFunc(y.backups, func(s *service) bool {
		return !slices.ContainsFunc(slices.Collect(view.VMsOf(s.vm.Owner)), func(vm *fsm.VM) bool {
			record, _ := shared.Successions.Get(view, vm.ID)
			return record.State == "alone"
		})
	})
}
