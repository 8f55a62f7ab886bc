package services

import (
	"encoding/json"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// A rule is tested by a list of steps: events at the hypervisor, reports from billing, and expectations. Each step takes a second of
// virtual time. A removed VM with a number, such as pve-1, counts as deleted after a minute. Any other, such as vm-a, may still return.
// A name that begins with "not", "also" or the like qualifies the rule above it.

// testFleet is a replicated state that carries out the plans for one billing system.
type testFleet struct {
	*apitest.Fleet
	t *testing.T

	actor        string
	settings     Report        // without services and time
	clockOffset  time.Duration // of the billing system
	idsOnly      bool          // find ignores names and addresses
	platformOwns map[string]bool
	addresses    map[string][]string // the last ones of each VM

	history  []*fsm.View   // after each step
	plan     *Plan         // of the last report
	refusals []string      // of the changes of owners in that plan
	unseen   int           // how many VMs that report has added to the archive
	changes  []OwnerChange // all that were made
}

type step func(*testFleet)

// rule runs the steps on an empty fleet whose billing system has set_owners on.
func rule(t *testing.T, name string, all ...step) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &testFleet{Fleet: apitest.New(t), t: t, actor: "token:shop", platformOwns: map[string]bool{}, addresses: map[string][]string{}}
			f.settings.SetOwners = true
			steps(all...)(f)
		})
	})
}

// steps joins several steps, for rules that begin alike.
func steps(all ...step) step {
	return func(f *testFleet) {
		for _, s := range all {
			s(f)
			f.history = append(f.history, f.View())
			time.Sleep(time.Second)
		}
	}
}

func wait(d time.Duration) step { return func(*testFleet) { time.Sleep(d) } }

func apply(op fsm.Op) step { return func(f *testFleet) { f.Apply(op) } }

// The hypervisor.

// create makes VMs, each given as "ID [NAME [ADDRESS]]". They share one log entry, and so their Life. A known id is reused.
func create(vms ...string) step { return observeAll(true, vms...) }

func observeAll(areNew bool, vms ...string) step {
	return func(f *testFleet) {
		var batch fsm.Batch
		for _, text := range vms {
			fields := append(strings.Fields(text), "", "")
			op := fsm.ObserveVM{ID: fields[0], Name: fields[1], Kind: "kvm", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1}
			if address, err := netip.ParseAddr(fields[2]); err == nil {
				op.NICs = []fsm.NIC{{MAC: apitest.MAC(op.ID), Tap: "tap0", Addresses: []netip.Addr{address}}}
				f.addresses[op.ID] = fields[2:3]
			}
			if old, known := f.View().VM(op.ID); known && areNew {
				op.Reuse = &fsm.Reuse{Revision: old.Revision, InUse: syncstate.IsPaid(f.View(), old)}
			}
			batch.Ops = append(batch.Ops, op)
			f.platformOwns[op.ID] = false
		}
		f.applyAs("node:n1", batch)
	}
}

// upgradedWith starts with VMs from a release that recorded neither lives nor times of appearance. It must be the first step.
func upgradedWith(vms ...string) step {
	return func(f *testFleet) {
		f.Fleet = apitest.NewUpgraded(f.t, 11)
		create(vms...)(f)
		f.Apply(fsm.FinishUpgrade{Format: fsm.Format})
	}
}

func remove(id string) step {
	return apply(fsm.ObserveVM{ID: id, Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
}

// recreate deletes a VM, and gives its id to a new one at once.
func recreate(id string) step { return steps(remove(id), create(id)) }

// observe reports a known VM as running, with a new name unless that is empty.
func observe(id, name string) step {
	return apply(fsm.ObserveVM{ID: id, Name: name, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
}

func platformNamesOwner(id string) step { return func(f *testFleet) { f.platformOwns[id] = true } }

func nodeIsSilent(id string) step { return func(f *testFleet) { delete(f.platformOwns, id) } }

// Staff.

func setOwner(id, owner string) step {
	return apply(fsm.DeclareVM{ID: id, Owner: owner, OwnerOnly: true})
}

// sameCustomer and otherCustomer answer the question about a reused id.
func sameCustomer(id string) step { return apply(fsm.ConfirmVM{ID: id}) }

func otherCustomer(id string) step { return apply(fsm.ReplaceVM{ID: id}) }

func forget(id string) step { return apply(fsm.ForgetVM{ID: id}) }

func succession(old, state, heir string) step {
	return apply(shared.Successions.Put(old, shared.Succession{State: state, VM: heir}, nil))
}

func abuseBlock(id string) step {
	return apply(fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: fsm.ReasonAbuse})
}

// unbind is "palisade billing rebind".
func unbind(id string) step {
	return func(f *testFleet) {
		s := f.stored(id)
		s.Unbind()
		f.Apply(f.state().PutService(s))
	}
}

// The billing system.

func ownersOff(f *testFleet) { f.settings.SetOwners = false }

func ownersOn(f *testFleet) { f.settings.SetOwners = true }

func byName(f *testFleet) { f.settings.ByName = true }

func byID(f *testFleet) { f.settings.ByName = false }

func byIDOnly(f *testFleet) { f.idsOnly = true }

func keepDebtors(f *testFleet) { f.settings.KeepDebtors = true }

func allowLifting(n int) step { return func(f *testFleet) { f.settings.AllowLifting = n } }

func billingClock(offset time.Duration) step { return func(f *testFleet) { f.clockOffset = offset } }

// system makes the following reports come from another billing system.
func system(token string) step { return func(f *testFleet) { f.actor = "token:" + token } }

// oldBlock is a block by an older module, which knows no services. line is how its list named the VM, or "" if that was not recorded.
func oldBlock(id, line string) step {
	return func(f *testFleet) {
		state := f.state()
		f.block(state, id, line)
		f.storeRun(state)
	}
}

// cron sends a complete report. Each line is "ID CLIENT VM STATE [ERROR]", with "-" for an empty field.
func cron(lines ...string) step { return func(f *testFleet) { f.report(true, lines) } }

// event sends a partial report, as a module does for an order, a suspension or a payment.
func event(lines ...string) step { return func(f *testFleet) { f.report(false, lines) } }

func (f *testFleet) report(complete bool, lines []string) {
	report := f.settings
	report.Complete, report.QueriedAt, report.Services = complete, time.Now().Add(f.clockOffset), f.parse(lines)
	f.unseen = 0
	for range 4 { // a new owner makes the rest of a plan out of date
		state := f.state()
		fleet := Fleet{
			View: f.View(), Now: time.Now(), State: state, Blocks: f.blocks(), PlatformOwns: f.platformOwns, Find: f.find,
			NotFound:         func(name string) string { return "no VM is called " + name },
			LastAddresses:    func(gone *fsm.VM) []string { return f.addresses[gone.ID] },
			WasListed:        func(string, time.Time) bool { return false },
			OwnerAt:          f.ownerAt,
			IsPrivateAddress: func(name string) bool { return strings.HasPrefix(name, "10.") },
		}
		f.plan = Reconcile(fleet, &report)
		if !complete {
			partial := fleet
			partial.State, partial.Blocks, partial.FindsBlocks = syncstate.ReadRun(f.View(), f.actor, fsm.ReasonUnpaid), nil, true
			f.plan = Reconcile(partial, &report)
		}
		fleet.readsAll = true
		if whole := Reconcile(fleet, &report); !reflect.DeepEqual(f.plan, whole) {
			f.t.Fatalf("with only some of the stored services and blocks, the plan is\n%+v, and with all\n%+v", f.plan, whole)
		}
		if len(f.plan.Unseen) > 0 && f.unseen == 0 {
			f.unseen = len(f.plan.Unseen)
			f.applyAs(f.actor, fsm.Batch{Ops: f.plan.ArchiveUnseen()})
		} else if !f.changeOwners() {
			f.carryOut(state, &report)
			return
		}
	}
	f.t.Fatal("the owners keep changing")
}

func (f *testFleet) parse(lines []string) []ReportedService {
	var body strings.Builder
	for _, line := range lines {
		fields := strings.Fields(line)
		value := func(i int) string { return strings.TrimPrefix(fields[i], "-") }
		s := ReportedService{ID: fields[0], Client: value(1), VM: value(2), State: fields[3], Error: strings.Join(fields[4:], " ")}
		if err := json.NewEncoder(&body).Encode(s); err != nil {
			f.t.Fatal(err)
		}
	}
	services, err := Parse(body.String())
	if err != nil {
		f.t.Fatal(err)
	}
	return services
}

// find returns the VMs with an id, name or address. As in the API, a present VM hides gone ones of the same name.
func (f *testFleet) find(name string) []*fsm.VM {
	if vm, known := f.View().VM(name); known && !f.settings.ByName {
		return []*fsm.VM{vm}
	}
	if f.idsOnly {
		return nil
	}
	vms := slices.Collect(f.View().VMsNamed(name))
	if address, err := netip.ParseAddr(name); err == nil {
		vms = slices.Collect(f.View().VMsWithin(netip.PrefixFrom(address, address.BitLen())))
	}
	if present := slices.DeleteFunc(slices.Clone(vms), func(vm *fsm.VM) bool { return vm.State == fsm.VMGone }); len(present) > 0 {
		return present
	}
	return vms
}

func (f *testFleet) ownerAt(vm *fsm.VM, at time.Time) (owner string) {
	for _, view := range f.history {
		if then, known := view.VM(vm.ID); known && !view.Time().After(at) {
			owner = then.Owner
		}
	}
	return owner
}

func (f *testFleet) changeOwners() (changed bool) {
	f.refusals = nil
	for _, c := range f.plan.Owners {
		if c.Refusal != "" {
			f.refusals = append(f.refusals, c.Refusal)
			continue
		}
		f.applyAs(f.actor, c.Op())
		f.changes, changed = append(f.changes, c), true
	}
	return changed
}

func (f *testFleet) carryOut(state *syncstate.State, report *Report) {
	for _, op := range slices.Concat(f.plan.Store, f.plan.Deferred) {
		f.applyAs(f.actor, op)
	}
	for _, d := range f.plan.Debtors {
		if len(d.Blocks) == 0 {
			f.block(state, d.VM, d.Name)
		}
	}
	for _, b := range f.plan.Lift {
		f.applyAs(f.actor, fsm.LiftBlock{ID: b.ID})
	}
	if report.Complete && !f.plan.Outdated {
		state.QueriedAt, state.ReceivedAt = report.QueriedAt, time.Now()
	}
	f.storeRun(state)
}

func (f *testFleet) block(state *syncstate.State, id, line string) {
	b := f.applyAs(f.actor, fsm.AddBlock{Target: fsm.Target{VM: id}, Reason: fsm.ReasonUnpaid}).Block
	if line != "" {
		state.Lines[b.ID] = syncstate.Digest(line)
	}
}

func (f *testFleet) storeRun(state *syncstate.State) {
	for _, op := range state.Remember(maps.Clone(state.Lines)) {
		f.applyAs(f.actor, op)
	}
	f.applyAs(f.actor, state.Claim())
}

func (f *testFleet) applyAs(actor string, op fsm.Op) fsm.Result {
	res, err := f.Propose(f.t.Context(), fsm.Command{Actor: actor, Op: op})
	for _, r := range append([]fsm.Result{res}, res.Items...) {
		if err != nil || r.Err != nil {
			f.t.Fatalf("%+v: %v, %v", op, err, r.Err)
		}
	}
	return res
}

func (f *testFleet) state() *syncstate.State {
	return syncstate.Read(f.View(), f.actor, fsm.ReasonUnpaid)
}

func (f *testFleet) blocks() []*fsm.Block {
	return f.state().Own(func(fsm.Target) bool { return false })
}

func (f *testFleet) stored(id string) syncstate.Service {
	s, known := f.state().Service(id)
	if !known {
		f.t.Fatalf("service %s is not stored", id)
	}
	return s
}
