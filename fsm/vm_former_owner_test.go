package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const ofPlatform, ofBilling, ofStaff = "node:n1", "token:shop", "user:staff"

// The blocks of protectedDesk.
const ownFilter, annsFilter, bobsFilter, onAddress = "b1", "b2", "b3", "b4"

// protectedDesk returns a state in which ann's running VM db has a filter, and two blocks on its address. Ann's and bob's accounts have a
// filter each, and cy's has none.
func protectedDesk(t *testing.T) *desk {
	t.Helper()
	d, address := newDesk(t, Format), Target{Prefix: prefix("192.0.2.9/32")}
	d.must(sighted("db", "", PhaseRunning), declare("db", "ann", 9),
		keepOut(Target{ToVM: "db"}), keepOut(Target{ToAccount: "ann"}), keepOut(Target{ToAccount: "bob"}),
		AddBlock{Target: address, WhileHeld: true, Reason: ReasonAbuse}, AddBlock{Target: address, WhileHeld: true, Reason: ReasonUnpaid})
	return d
}

func ownedBy(vm, owner string) DeclareVM { return DeclareVM{ID: vm, Owner: owner, OwnerOnly: true} }

func sortedIDs(blocks []*Block) (ids []string) {
	for _, b := range byCreation(blocks) {
		ids = append(ids, b.ID)
	}
	return ids
}

// describeKept lists the blocks that apply to a VM, and then those about which staff are asked.
func describeKept(v *View, id string) string {
	vm, _ := v.VM(id)
	return fmt.Sprint(sortedIDs(slices.Concat(v.FiltersOf(vm), v.ApplyingTo(vm))), sortedIDs(v.KeptBlocks(vm)))
}

// ownerStory follows the machine of protectedDesk. Its other fields say what must hold by the manual, and never look at the state.
type ownerStory struct {
	t     *testing.T
	view  *View
	trace string

	vm, owner, lastOwner string
	left                 []string // the accounts that the machine has left unconfirmed, and whose filters it had
	customer             string   // for whom its own filter and the abuse block are; "" once they have ended
	off                  bool
}

func (s *ownerStory) do(actor string, op Op) {
	c := Command{Actor: actor, Op: op, Time: s.view.Time().Add(time.Second), Format: Format}
	res, a := s.view.try(c)
	if res.Err != nil {
		s.t.Fatalf("%s: %v", s.trace, res.Err)
	}
	events := a.eventsFrom(0)
	a.freeze()
	after := newView(a.state, 0)
	for vm := range after.VMs("") {
		old, known := s.view.VM(vm.ID)
		announced := slices.ContainsFunc(events, func(e *Event) bool { return e.VM != nil && e.VM.ID == vm.ID })
		if known && !slices.Equal(FilterTargets(old), FilterTargets(vm)) && !announced {
			s.t.Fatalf("%s: %s has other filters, and no event", s.trace, vm.ID)
		}
	}
	s.view = after
}

func (s *ownerStory) setOwner(owner string) {
	s.owner = owner
	if owner != "" {
		s.lastOwner = owner
	}
	if at := slices.Index(s.left, owner); at >= 0 {
		s.left = s.left[:at]
	}
}

func (s *ownerStory) unconfirmed(actor string, op DeclareVM) {
	op.ID, op.OwnerOnly, op.ByBilling = s.vm, true, actor == ofBilling
	s.do(actor, op)
	if s.owner != "" && s.owner != op.Owner {
		s.left = append(slices.Clone(s.left), s.owner)
	}
	s.setOwner(op.Owner)
}

func (s *ownerStory) sell(buyer string) {
	s.do(ofStaff, ownedBy(s.vm, buyer))
	if buyer != s.lastOwner {
		s.endAllButOf(buyer)
	}
	s.setOwner(buyer)
}

func (s *ownerStory) endAllButOf(owner string) {
	if s.left = nil; s.customer != owner {
		s.customer = ""
	}
}

func (s *ownerStory) confirm(same bool) {
	if s.owner == "" {
		return
	}
	s.do(ofStaff, DeclareVM{ID: s.vm, Owner: s.owner, OwnerOnly: true, SameCustomer: same, NewCustomer: !same})
	if same && s.customer != "" {
		s.customer = s.owner
	}
	s.endAllButOf(s.owner)
}

// reinstall has the new VM take the address before anybody knows that it replaces the old one.
func (s *ownerStory) reinstall() {
	if s.owner == "" {
		return
	}
	old := s.vm
	s.vm, s.off = old+"x", false
	s.do(ofPlatform, sighted(old, "", PhaseRemoved))
	s.do(ofPlatform, Batch{Ops: []Op{sighted(s.vm, "", PhaseRunning), declare(s.vm, s.owner, 9)}})
	s.do(ofPlatform, MoveExemptions{From: old, To: s.vm})
}

func (s *ownerStory) reinstallInPlace() {
	if s.owner == "" || s.off {
		return
	}
	vm, _ := s.view.VM(s.vm)
	op := sighted(s.vm, "", PhaseRunning)
	op.Reuse = &Reuse{Owner: s.owner, Revision: vm.Revision}
	s.do(ofPlatform, op)
}

// toggle makes the VM gone, as one is while it is off on some platforms, or brings it back.
func (s *ownerStory) toggle() {
	s.off = !s.off
	s.do(ofPlatform, sighted(s.vm, "", map[bool]Phase{true: PhaseRemoved, false: PhaseRunning}[s.off]))
}

func (s *ownerStory) check() {
	vm, _ := s.view.VM(s.vm)
	var applying, asked []string
	expect := func(id string, applies, foreign bool) {
		if applies {
			applying = append(applying, id)
		}
		if applies && foreign {
			asked = append(asked, id)
		}
	}
	expect(ownFilter, s.customer != "", s.customer != s.lastOwner)
	expect(annsFilter, s.owner == "ann" || slices.Contains(s.left, "ann"), s.owner != "ann")
	expect(bobsFilter, s.owner == "bob" || slices.Contains(s.left, "bob"), s.owner != "bob")
	got, kept := sortedIDs(s.view.FiltersOf(vm)), sortedIDs(s.view.KeptBlocks(vm))
	if b, _ := s.view.Block(onAddress); b.State == BlockActive && s.customer != "" {
		got = append(got, onAddress)
	} else if !b.State.Over() && !strings.Contains(s.trace, "off") && s.owner != "" { // it stays while nobody has the address
		s.t.Fatalf("%s: the block on the address has stayed", s.trace)
	} else {
		kept = slices.DeleteFunc(kept, func(id string) bool { return id == onAddress })
	}
	expect(onAddress, s.customer != "", s.customer != s.lastOwner)
	if !slices.Equal(got, applying) || !slices.Equal(kept, asked) {
		s.t.Fatalf("%s: %v apply, and staff are asked about %v; want %v and %v", s.trace, got, kept, applying, asked)
	}
	for _, account := range []string{"ann", "bob", "cy"} {
		target, times := Target{ToAccount: account}, 0
		for receiver := range s.view.Receivers(target) {
			if receiver == vm {
				times++
			}
		}
		if times > 1 || times == 1 != (slices.Contains(FilterTargets(vm), target) && !s.off) {
			s.t.Fatalf("%s: the VM is %d times among the receivers of %s, and has the targets %v", s.trace, times, account, FilterTargets(vm))
		}
	}
}

func TestEverySequenceOfOwnersKeepsWhatStaffHaveNotEnded(t *testing.T) { playOwnerStories(t, 3) }

func TestSlowEveryLongerSequenceOfOwners(t *testing.T) { playOwnerStories(t, 4) }

func playOwnerStories(t *testing.T, length int) {
	t.Helper()
	events := []struct {
		name string
		do   func(*ownerStory)
	}{
		{"platform:ann", func(s *ownerStory) { s.unconfirmed(ofPlatform, DeclareVM{Owner: "ann"}) }},
		{"platform:bob", func(s *ownerStory) { s.unconfirmed(ofPlatform, DeclareVM{Owner: "bob"}) }},
		{"order:cy", func(s *ownerStory) { s.unconfirmed(ofBilling, DeclareVM{Owner: "cy"}) }},
		{"service:ann", func(s *ownerStory) { s.unconfirmed(ofBilling, DeclareVM{Owner: "ann", SameService: true}) }},
		{"service:bob", func(s *ownerStory) { s.unconfirmed(ofBilling, DeclareVM{Owner: "bob", SameService: true}) }},
		{"billing:nobody", func(s *ownerStory) { s.unconfirmed(ofBilling, DeclareVM{}) }},
		{"sale:ann", func(s *ownerStory) { s.sell("ann") }},
		{"sale:cy", func(s *ownerStory) { s.sell("cy") }},
		{"same-customer", func(s *ownerStory) { s.confirm(true) }},
		{"new-customer", func(s *ownerStory) { s.confirm(false) }},
		{"reinstall", (*ownerStory).reinstall},
		{"reinstall-in-place", (*ownerStory).reinstallInPlace},
		{"off/on", (*ownerStory).toggle},
	}
	var play func(s ownerStory, depth int)
	play = func(s ownerStory, depth int) {
		if s.check(); depth == 0 {
			return
		}
		for _, e := range events {
			next := s
			next.trace += " " + e.name
			e.do(&next)
			play(next, depth-1)
		}
	}
	play(ownerStory{t: t, view: protectedDesk(t).View(), vm: "db", owner: "ann", lastOwner: "ann", customer: "ann"}, length)
}

func TestWhatAVMKeepsOfFormerOwners(t *testing.T) {
	type step func(*desk)
	by := func(actor string, op Op) step {
		return func(d *desk) {
			if res := d.do(actor, op); res.Err != nil {
				d.t.Fatalf("%+v: %v", op, res.Err)
			}
		}
	}
	staff := func(op Op) step { return by(ofStaff, op) }
	to := func(owner string) step { return by(ofPlatform, ownedBy("db", owner)) }
	wait := func(time time.Duration) step { return func(d *desk) { d.now = d.now.Add(time) } }
	reuse := func(owner string) step {
		return func(d *desk) {
			vm, _ := d.View().VM("db")
			op := sighted("db", "", PhaseRunning)
			op.Reuse = &Reuse{Owner: owner, Revision: vm.Revision}
			by(ofPlatform, op)(d)
			staff(declare("db", owner, 9))(d)
		}
	}
	lift := func(id string) step { return staff(LiftBlock{ID: id}) }
	filter := func(t Target) step { return staff(keepOut(t)) }
	exempt := func(t Target) step {
		return staff(GrantExemption{Subject: t, From: Cause{Reason: ReasonAbuse}, Duration: time.Hour})
	}
	confirm, onAnn := staff(DeclareVM{ID: "db", KeepOwner: true, OwnerOnly: true, NewCustomer: true}), filter(Target{ToAccount: "ann"})
	soldToCy, stop := staff(ownedBy("db", "cy")), staff(sighted("db", "", PhaseStopped))
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"a debt's block ends":               {[]step{to("cy")}, "[b1 b2 b4] [b1 b2 b4]"},
		"a tenant between two accounts":     {[]step{to(""), to("openstack:x"), to("cy")}, "[b1 b2 b4] [b2 b4]"},
		"and the way back":                  {[]step{to("openstack:x"), to("ann")}, "[b1 b2 b4 b5] []"},
		"the buyer's new filter stays":      {[]step{to("cy"), filter(Target{ToVM: "db"}), confirm}, "[b6] []"},
		"and is asked about after a return": {[]step{to("cy"), filter(Target{ToVM: "db"}), to("ann")}, "[b1 b2 b4 b6] [b6]"},
		"so is a new one of its account":    {[]step{to("cy"), filter(Target{ToAccount: "cy"}), to("ann")}, "[b1 b2 b4 b6] [b6]"},
		"a late correction":                 {[]step{to("bob"), wait(30 * 24 * time.Hour), to("ann")}, "[b1 b2 b4] []"},
		"a correction without own filters":  {[]step{soldToCy, to("bob"), wait(correctionTime - time.Minute), to("cy")}, "[] []"},
		"an old sale is no mistake":         {[]step{soldToCy, to("bob"), wait(correctionTime), to("cy")}, "[b3] [b3]"},
		"a later filter of the seller":      {[]step{soldToCy, to("bob"), filter(Target{ToAccount: "cy"})}, "[b3] []"},
		"a replaced filter of the seller":   {[]step{to("cy"), lift(annsFilter), onAnn}, "[b1 b4 b6] [b1 b4 b6]"},
		"one long after the last has ended": {[]step{to("cy"), lift(annsFilter), wait(UndoWindow), onAnn}, "[b1 b4] [b1 b4]"},
		"an undo":                           {[]step{to("cy"), lift(ownFilter), staff(UndoUnblock{ID: ownFilter})}, "[b1 b2 b4] [b1 b2 b4]"},
		"an undo on the address":            {[]step{to("cy"), lift(onAddress), staff(UndoUnblock{ID: onAddress})}, "[b1 b2 b4] [b1 b2 b4]"},
		"another client's new machine":      {[]step{to("bob"), reuse("cy")}, "[] []"},
		"a reinstallation that corrects":    {[]step{to("bob"), reuse("ann")}, "[b1 b2 b4] []"},
		"a removed VM":                      {[]step{to("cy"), stop, staff(ForgetVM{ID: "db"}), staff(declare("db", "cy", 9))}, "[] []"},
		"an exempt account frees nobody":    {[]step{exempt(Target{Account: "cy"}), to("cy")}, "[b1 b2 b4] [b1 b2 b4]"},
		"an exemption of the VM does":       {[]step{to("cy"), exempt(Target{VM: "db"})}, "[b1 b2] [b1 b2 b4]"},
	} {
		d := protectedDesk(t)
		for _, s := range c.steps {
			s(d)
		}
		restored, err := d.View().Clone()
		if err != nil {
			t.Fatal(name, err)
		}
		if got := describeKept(restored.View(), "db"); got != c.want || got != describeKept(d.View(), "db") {
			t.Errorf("%s: applying and asked about: %s, want %s", name, got, c.want)
		}
	}
}

func TestAnUndoGivesNoFilterToAnotherCustomer(t *testing.T) {
	move := DeclareVM{ID: "db", Owner: "cy", OwnerOnly: true, ByBilling: true, SameService: true}
	confirm, lift := DeclareVM{ID: "db", Owner: "cy", OwnerOnly: true, NewCustomer: true}, LiftBlock{ID: ownFilter}
	for _, ops := range [][]Op{{lift, move}, {move, lift, confirm}, {move, confirm}} {
		d := protectedDesk(t)
		if d.must(ops...); d.do(ofStaff, UndoUnblock{ID: ownFilter}).Err == nil {
			t.Errorf("the filter is back after %+v", ops)
		}
	}
}

func TestFormerOwnersComeInTheirOrderAndDoNotPileUp(t *testing.T) {
	d := protectedDesk(t)
	d.do(ofPlatform, ownedBy("db", "bob"))
	for i := range 3 * manyFormerOwners {
		d.do(ofPlatform, ownedBy("db", fmt.Sprint("typo", i)))
	}
	vm := d.do(ofPlatform, ownedBy("db", "cy")).VM
	want := []Target{{ToVM: "db"}, {ToAccount: "ann"}, {ToAccount: "bob"}, {ToAccount: "cy"}}
	if got := FilterTargets(vm); !slices.Equal(got, want) || len(vm.FormerOwners) != manyFormerOwners {
		t.Errorf("the targets are %v, of %d former owners", got, len(vm.FormerOwners))
	}
}
