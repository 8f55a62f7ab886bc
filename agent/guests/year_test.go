package guests

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/successor"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/retention"
)

var yearSeeds = flag.Int("year-seeds", 1, "number of seeds for TestAYearWithoutAnAdmin")

const (
	yearVMs     = 12 // at most, at a time
	yearArchive = 30
)

// service is what a customer has ordered, and what must be true of its VM.
type service struct {
	vm                 inventory.VM
	quota              string
	order              *order // nil without a billing module
	abusive            bool
	suspended, allowed bool // allowed: raised thresholds, and anti-spoofing off
}

// The sources of owners.
const (
	fromPlatform = "platform"
	fromBilling  = "billing"
	fromNowhere  = "none"
)

type year struct {
	*shop
	*rand.Rand
	owners   string
	serial   int
	services map[string]*service // by the VM's id
	backups  []*service          // of recently deleted VMs
	debtors  map[string]bool     // blocked accounts
	seen     map[string]int      // how often each event and each open question has occurred
}

// TestAYearWithoutAnAdmin: nobody answers questions, and ids and addresses are reused as soon as they are free.
//
//test:norace it would take too long with the race detector
func TestAYearWithoutAnAdmin(t *testing.T) {
	for _, owners := range []string{fromPlatform, fromBilling, fromNowhere} {
		for seed := range *yearSeeds {
			t.Run(fmt.Sprint(owners, "/", seed), func(t *testing.T) {
				withShop(t, func(s *shop) {
					y := &year{shop: s, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), owners: owners,
						services: map[string]*service{}, debtors: map[string]bool{}, seen: map[string]int{}}
					y.run()
				})
			})
		}
	}
}

func (y *year) run() {
	for day := range 365 {
		for range 2 {
			when := fmt.Sprintf("day %d, %s", day, y.step())
			y.report()
			if y.owners == fromNowhere {
				y.checkQuestions(when)
			} else {
				y.check(when)
			}
			y.wait([]time.Duration{time.Minute, 24 * time.Hour}[y.IntN(2)])
		}
		if y.owners == fromBilling {
			y.cron()
		}
		for range 2 { // what the first round archives can overfill the archive
			for _, ops := range retention.Plan(y.View(), time.Now(), yearArchive) {
				y.Apply(fsm.Batch{Ops: ops, Atomic: true})
			}
		}
		y.report()
		y.checkSize(day)
	}
	archived := y.View().CountArchived()
	enough := archived >= yearArchive-4
	if y.owners == fromNowhere {
		enough = y.seen["question"] > 0
	}
	if !enough || y.seen["vm rm"] == 0 || y.seen["sale"] == 0 {
		y.t.Errorf("the year proves too little: %d archived VMs, and the events %v", archived, y.seen)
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
	switch {
	case y.owners != fromBilling:
		y.boot(s)
	case y.IntN(3) == 0: // the order is faster than the hypervisor's list
		s.order = y.order(s.vm.Owner, s.vm.ID)
		y.boot(s)
		y.cron()
	default:
		y.boot(s)
		s.order = y.order(s.vm.Owner, s.vm.ID)
	}
	if s.suspended {
		y.bill(s, "suspended")
	}
}

func (y *year) freeAddress() netip.Addr {
	for {
		a := netip.AddrFrom4([4]byte{203, 0, 113, byte(1 + y.IntN(yearVMs+2))})
		if len(slices.Collect(y.View().VMsWithin(netip.PrefixFrom(a, 32)))) == 0 {
			return a
		}
	}
}

// boot reports a VM. Now and then the platform's owner comes late, as a pool of Proxmox VE does.
func (y *year) boot(s *service) {
	if y.owners != fromPlatform || y.IntN(3) == 0 {
		early := s.vm
		early.Owner = ""
		y.start(early)
	}
	if y.owners == fromPlatform {
		y.start(s.vm)
	}
}

// bill reports a service's state, if there is a billing module.
func (y *year) bill(s *service, state string) {
	if y.owners == fromBilling && s.order.State != state {
		y.set(s.order, state)
	}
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
	y.bill(s, "active")
	s.suspended, s.abusive, y.debtors[s.vm.Owner] = false, false, false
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
		if inherited := y.setting(fsm.ObjectQuota, s.vm.ID); inherited != "" && y.owners != fromNowhere {
			y.t.Fatalf("%s has inherited the quota %s", s.vm.ID, inherited)
		}
		y.Apply(fsm.PutObject{Kind: fsm.ObjectQuota, ID: "vm:" + s.vm.ID, Data: s.quota})
		return "order of " + s.vm.ID
	}
	id := slices.Sorted(maps.Keys(y.services))[y.IntN(len(y.services))]
	events := []string{"suspension", "account suspension", "abuse", "payment", "allowance", "sale", "reinstall", "deletion", "deletion"}
	event = events[y.IntN(len(events))]
	y.seen[event]++
	y.change(y.services[id], event)
	return event + " of " + id
}

func (y *year) change(s *service, event string) {
	id := s.vm.ID
	switch event {
	case "suspension":
		y.bill(s, "suspended")
		if !s.suspended && y.owners != fromBilling {
			y.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: fsm.ReasonUnpaid, Note: s.quota})
		}
		s.suspended = true
	case "account suspension":
		if y.IntN(4) == 0 {
			y.Apply(fsm.AddBlock{Target: fsm.Target{Account: s.vm.Owner}, Reason: fsm.ReasonUnpaid, Note: s.quota})
			y.debtors[s.vm.Owner] = true
		}
	case "abuse":
		if !s.abusive {
			y.Apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: fsm.ReasonAbuse, Note: s.quota})
		}
		s.abusive = true
	case "payment":
		y.pay(s)
	case "allowance":
		y.Apply(fsm.DeclareVM{ID: id, KeepOwner: true, SourceGuard: fsm.SourceOff})
		y.Apply(shared.ThresholdSets.Put("vm:"+id, shared.Thresholds{"mail": 1e6}, nil))
		s.allowed = true
	case "sale": // TestASaleKeepsBlocksAndReportsThem has the sale of a blocked VM, which needs a person
		y.pay(s)
		s.vm.Owner, s.allowed = fmt.Sprint("acct-", y.next()), false
		y.boot(s)
		if y.owners == fromBilling { // a service that only moves would keep its allowances
			y.Apply(fsm.DeclareVM{ID: id, Owner: s.vm.Owner, OwnerOnly: true})
			s.order.Client = s.vm.Owner
			y.cron()
		}
	case "reinstall":
		y.bill(s, "active") // panels reinstall no suspended service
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
		if y.owners == fromBilling {
			y.awaitRebinding(s)
		}
	case "deletion":
		y.unlist(id)
		delete(y.services, id)
		y.bill(s, "ended")
		if y.IntN(8) == 0 { // that removes its settings, so it is never restored
			y.seen["vm rm"]++
			y.forget(id)
			return
		}
		y.backups = append(y.backups[max(0, len(y.backups)-2):], s)
	}
}

func (y *year) blocked(s *service) bool { return s.suspended || s.abusive || y.debtors[s.vm.Owner] }

// awaitRebinding waits until a service follows its reinstalled VM. Blocks must be right from the start.
func (y *year) awaitRebinding(s *service) {
	if s.suspended {
		y.bill(s, "suspended")
	}
	if y.cutOff(s.vm.ID) != y.blocked(s) {
		y.t.Fatalf("right after its reinstallation, %s is cut off: %t", s.vm.ID, !y.blocked(s))
	}
	y.wait(retention.ClaimTime)
	y.cron()
}

// checkQuestions checks that status names each VM with another customer's block, and that a block depends on each question that lasts.
func (y *year) checkQuestions(when string) {
	y.wait(10 * time.Second) // until the leader has looked
	for id, s := range y.services {
		blocks := slices.Collect(y.View().OpenOn(fsm.Target{VM: id}))
		if slices.ContainsFunc(blocks, func(b *fsm.Block) bool { return b.Note != s.quota }) {
			if y.vm(id).Predecessor == nil || !strings.Contains(y.problems(), id) {
				y.t.Fatalf("%s: %s has another customer's block, but the problems are %q", when, id, y.problems())
			}
		}
		if p := y.vm(id).Predecessor; p != nil && len(blocks) == 0 && time.Since(p.Since) > retention.ClaimTime+time.Minute {
			y.t.Fatalf("%s: the question about %s stays open without a block", when, id)
		}
	}
	var all successor.Successors
	if err := json.Unmarshal([]byte(y.call(apitest.Tokens()["staff"], http.MethodGet, "/v1/successors", nil)), &all); err != nil {
		y.t.Fatal(err)
	}
	for _, q := range all.Items {
		if q.State == "asked" {
			y.seen["question"]++
		}
		if q.State == "asked" && len(q.Blocks) == 0 && (q.VM == q.Gone || time.Since(q.Since) > 25*time.Hour) {
			y.t.Fatalf("%s: staff are asked without a block: %+v", when, q)
		}
	}
}

func (y *year) check(when string) {
	for id, s := range y.services {
		vm := y.vm(id)
		got := fmt.Sprint(vm.ConfirmedOwner(), y.setting(fsm.ObjectQuota, id), y.cutOff(id), y.setting("ceilings", id) != "",
			vm.SourceGuard == fsm.SourceOff)
		if want := fmt.Sprint(s.vm.Owner, s.quota, y.blocked(s), s.allowed, s.allowed); got != want {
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
		if kind.Name() == "billing-service" { // ended ones are kept for a month
			records += max(0, kind.Count(view)-yearVMs-yearArchive)
			continue
		}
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
	if y.owners == fromNowhere {
		blocks = 0 // they stay until somebody answers
	}
	if vms := view.CountVMs() - view.CountArchived(); max(vms, blocks/2, records/3) > yearVMs || view.CountArchived() > yearArchive {
		y.t.Fatalf("day %d: %d VMs, %d blocks and %d objects are outside the archive of %d", day, vms, blocks, records, view.CountArchived())
	}
	// A backup of a VM that the archive has dropped would be a new VM.
	y.backups = slices.DeleteFunc(y.backups, func(s *service) bool {
		return y.owners != fromNowhere && !slices.ContainsFunc(slices.Collect(view.VMsOf(s.vm.Owner)), func(vm *fsm.VM) bool {
			record, _ := shared.Successions.Get(view, vm.ID)
			return record.State == "alone"
		})
	})
}
