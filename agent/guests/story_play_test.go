package guests

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// play acts out one story: it is the panel, the billing system and the staff.
type play struct {
	*storyFleet
	truth
	number          int // in its fleet
	token           string
	guest           inventory.VM
	running         bool
	offFor          time.Duration
	address         byte   // of the machine, among those of the story
	second, foreign string // the ids of the client's second VM, and of the one in the second billing system
	newcomer        *inventory.VM
	newcomerOff     bool
	serial          int
	service         *order
	orders          []*order
	foreignOrder    *order
	nextCron        time.Time
	used            map[string]uint64 // bytes, by client
	invoiceOpen     bool              // traffic has passed while the owner was not clear
	told            bool              // status has named the machine since its client last changed
	electionDue     bool
	faults, trace   []string
}

func (p *play) account(client string) string {
	if client == "" {
		return ""
	}
	return fmt.Sprintf("%s%02d", client, p.number)
}

func (p *play) fault(format string, args ...any) {
	p.faults = append(p.faults, fmt.Sprintf(format, args...))
}

func (p *play) ask(request, body string, args ...any) {
	if err := p.call(apitest.Tokens()["root"], request, fmt.Sprintf(body, args...), nil); err != nil {
		p.fault("%v", err)
	}
	time.Sleep(time.Second) // virtual
}

func (p *play) createToken(name string) string {
	name = p.account(name)
	p.Apply(fsm.CreateToken{Name: name, Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(name))})
	return name
}

// perform runs a story. The polling loops run all the while, except in its pauses, so that it needs no other story to start them.
func (p *play) perform(story func()) {
	p.polling.add(1)
	defer p.polling.add(-1)
	p.address = 1
	p.token, p.guest = p.createToken("shop"), p.build("new-id", p.address)
	p.start()
	story()
}

// withoutPolling lets the polling loops rest while pause runs, unless another story needs them.
func (p *play) withoutPolling(pause func()) {
	p.polling.add(-1)
	defer p.polling.add(1)
	pause()
}

// work lets all loops act on the present state.
func (p *play) work() {
	p.polling.rerun()
	time.Sleep(3 * time.Second) // virtual
	p.awaitLeader()
	p.fireBlocks()
}

func (p *play) awaitLeader() {
	for p.elections.Load() > 0 {
		time.Sleep(time.Second) // virtual
	}
}

// startCron lets the VM get older than an hour, because several rules treat a new one differently. Then billing's cron job begins.
func (p *play) startCron() {
	p.withoutPolling(func() { time.Sleep(2 * time.Hour) }) // virtual
	p.cron()
	p.nextCron = time.Now().Add(p.cronEvery)
}

// idle lets time pass, with billing's cron job.
func (p *play) idle(d time.Duration) {
	p.withoutPolling(func() { p.runCronFor(d) })
	p.work()
}

// runCronFor leaves out frequent runs in the middle of a long time.
func (p *play) runCronFor(d time.Duration) {
	begin, end := time.Now(), time.Now().Add(d)
	for p.nextCron.Before(end) {
		time.Sleep(time.Until(p.nextCron)) // virtual
		p.nextCron = p.nextCron.Add(p.cronEvery)
		if time.Since(begin) <= 4*p.cronEvery || time.Until(end) <= p.cronEvery {
			p.cron()
		}
	}
	time.Sleep(time.Until(end)) // virtual
}

// catchUpTime is how long the cron job may take to act on a change.
func (p *play) catchUpTime() time.Duration { return 10*time.Minute + 2*p.cronEvery }

func (p *play) send(token string, complete bool, orders ...*order) {
	var body strings.Builder
	for _, o := range orders {
		_ = json.NewEncoder(&body).Encode(o)
	}
	by := "address"
	if p.byID {
		by = "id"
	}
	const request = "POST /v1/billing/services?by=%s&keep_debtors_blocked=true&allow_lifting=5&set_owners=%t&complete=%t&queried_at=%s"
	now := time.Now().UTC().Format(time.RFC3339Nano)
	if err := p.call(token, fmt.Sprintf(request, by, p.setOwners, complete, now), body.String(), nil); err != nil {
		p.fault("%v", err)
	}
	time.Sleep(time.Second) // virtual
}

func (p *play) cron() {
	p.send(p.token, true, slices.DeleteFunc(slices.Clone(p.orders), func(o *order) bool { return o.State == "ended" })...)
	if p.foreignOrder != nil {
		p.send(p.account("other"), true, p.foreignOrder)
	}
}

func (p *play) set(o *order, state string) {
	if o.State != state {
		o.State = state
		p.send(p.token, false, o)
	}
}

// orderFor returns a new order of the present client, which has not been reported yet.
func (p *play) orderFor(vm *inventory.VM) *order {
	o := &order{ID: strconv.Itoa(len(p.orders) + 1), Client: p.account(p.client)}
	p.describe(o, vm)
	return o
}

// describe fills the fields of an order that the panel writes.
func (p *play) describe(o *order, vm *inventory.VM) {
	o.VM = vm.ID
	if !p.byID {
		o.VM = vm.NICs[0].Addresses[0].String()
	}
	if p.reportsAddresses {
		o.Addresses = []string{vm.NICs[0].Addresses[0].String()}
	}
}

func (p *play) newOrder() {
	p.updatePool()
	p.service = p.orderFor(&p.guest)
	p.orders = append(p.orders, p.service)
	p.set(p.service, "active")
}

func (p *play) replaceOrder() {
	p.set(p.service, "ended")
	p.newOrder()
}

func (p *play) moveOrder() {
	p.service.Client = p.account(p.client)
	p.updatePool()
}

func (p *play) updatePool() {
	if p.pools && p.running {
		p.start()
	}
}

// build returns a new VM. All VMs of a story have the same name, and each has its own UUID and MAC address.
func (p *play) build(id string, address byte) inventory.VM {
	p.serial++
	serial := 1000 + 20*p.number + p.serial
	switch {
	case id == "same-id":
		id = p.guest.ID
	case p.numbered:
		id = fmt.Sprint("pve-", serial)
	default:
		id = fmt.Sprintf("%08d-0000-4000-8000-000000000000", serial)
	}
	vm := machine(id, "", serial)
	vm.Name, vm.NICs[0].Tap = p.account("web"), "tap-"+id[:8]
	vm.NICs[0].Addresses = []netip.Addr{p.addressNumbered(address)}
	return vm
}

func (p *play) addressNumbered(n byte) netip.Addr {
	return netip.AddrFrom4([4]byte{203, 0, 113, 16*byte(p.number) + n})
}

func (p *play) run(vm inventory.VM) { p.runFor(p.client, vm) }

func (p *play) runFor(client string, vm inventory.VM) {
	if p.pools {
		vm.Owner = p.account(client)
	}
	address, isNew := addressOf(&vm), p.vm(vm.ID) == nil
	if p.reportsAddresses {
		vm.NICs = slices.Clone(vm.NICs)
		vm.NICs[0].Addresses = nil
	}
	p.list(func() { p.listed[vm.ID] = vm })
	p.checkNewcomerIsOnline("at a start")
	time.Sleep(time.Second) // virtual
	if p.reportsAddresses && isNew {
		p.ask("PATCH /v1/vms/"+vm.ID, `{"addresses":[%q]}`, address)
	}
}

func (p *play) start() {
	p.running = true
	p.run(p.guest)
}

func (p *play) remove() {
	var deleted []string
	if p.numbered {
		deleted = []string{p.guest.ID}
	}
	p.running = false
	p.list(func() { delete(p.listed, p.guest.ID) }, deleted...)
	time.Sleep(2 * time.Second) // virtual
}

func (p *play) reinstall(id string, gap time.Duration) {
	p.remove()
	p.guest = p.build(id, p.address)
	field := p.service.VM
	p.describe(p.service, &p.guest)
	p.idle(gap)
	p.start()
	if gap < time.Hour || p.service.VM != field {
		return
	}
	// A forgotten order looks the same when staff create a VM with its id or address. So the fleet may ask.
	p.idle(31 * time.Minute)
	if p.askedAboutEarlierClient() {
		p.ask("POST /v1/successors/"+p.guest.ID+"/decline", "")
	}
	if p.asked() {
		p.ask("POST /v1/successors/"+p.guest.ID+"/accept", "")
	} else if p.namedIn("service_unbound") {
		p.ask("POST /v1/billing/services/"+p.service.ID+"/rebind?actor=token:"+p.token, "")
	}
}

// orderMachine includes the deletion of the old VM, if that has not happened yet.
func (p *play) orderMachine(id string, orderFirst bool) {
	if p.running {
		p.remove()
		p.set(p.service, "ended")
		p.idle(2 * time.Minute)
	}
	p.guest = p.build(id, p.address)
	if orderFirst {
		p.newOrder()
		p.start()
	} else {
		p.start()
		p.newOrder()
	}
}

func (p *play) orderSecondVM() {
	vm := p.build("new-id", 2)
	p.run(vm)
	o := p.orderFor(&vm)
	p.second, p.orders = vm.ID, append(p.orders, o)
	p.set(o, "active")
}

func (p *play) orderInSecondSystem() {
	vm := p.build("new-id", 3)
	vm.Name = p.account("foreign")
	p.run(vm)
	p.foreign, p.foreignOrder = vm.ID, p.orderFor(&vm)
	p.foreignOrder.State = "active"
	p.send(p.createToken("other"), false, p.foreignOrder)
}

func (p *play) use(size uint64) {
	p.used[p.client] += size
	p.invoiceOpen = p.invoiceOpen || p.pending || p.inDoubt() || !p.setOwners
	p.transmit(p.guest.ID, size)
}

// confirmCase stores what a report of phishing becomes once staff confirm it. The reports' parser can't run in virtual time.
func (p *play) confirmCase() {
	now := time.Now().UTC()
	c := incident.Incident{VM: p.guest.ID, Node: "n1", Kind: "report_phishing", Began: now,
		Case: &incident.Case{Check: incident.NotMeasurable, ConfirmedBy: "user:staff", LastReport: now}}
	c.SetVM(p.vm(p.guest.ID))
	p.Apply(shared.Incidents.Put(incident.CaseID(now, c.VM, c.Kind), c, nil))
}

// keepHome stores the home that a VM has after a move to another subnet.
func (p *play) keepHome() {
	nic := p.guest.NICs[0]
	home := map[string]any{"vm": p.guest.ID, "macs": []fsm.MAC{nic.MAC}, "addresses": nic.Addresses,
		"home": map[string]string{"node": "n2", "bridge": "br0"}, "away": map[string]string{"node": "n1"}}
	p.Apply(fsmtest.PutObject("home", p.guest.ID, map[string]any{"kept": []any{home}}, 0))
}
