package fsm

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func sighted(id, name string, phase Phase) ObserveVM {
	return ObserveVM{ID: id, Name: name, Kind: "kvm", Node: "n1", Epoch: 1, Phase: phase}
}

func gracePeriod(t Target) GrantExemption {
	return GrantExemption{Subject: t, From: Cause{Reason: ReasonUnpaid}, Duration: time.Hour}
}

func TestWhichChangeOfOwnerIsASale(t *testing.T) {
	for owners, sale := range map[string]bool{
		"ann,bob": true, "ann,,bob": true, "openstack:a,openstack:b": true, "ann,=bob,cy": true,
		",ann": false, "ann,": false, "ann,,ann": false, "openstack:a,42": false, "42,opennebula:7": false,
		"ann,=bob": false, "ann,,=bob": false, // = marks the same customer
	} {
		d, steps := newDesk(t, Format), strings.Split(owners, ",")
		d.must(DeclareVM{ID: "vm", Owner: steps[0], SourceGuard: SourceOff, DoNotBlockUntil: d.now.Add(time.Hour)},
			gracePeriod(Target{VM: "vm"}))
		for _, step := range steps[1:] {
			owner, same := strings.CutPrefix(step, "=")
			d.must(DeclareVM{ID: "vm", Owner: owner, OwnerOnly: true, SameCustomer: same})
		}
		vm, _ := d.View().VM("vm")
		got := []bool{vm.Sale != nil, vm.SourceGuard != SourceOff, vm.DoNotBlockUntil.IsZero(), len(d.View().MovableExemptions("vm")) == 0}
		if slices.Contains(got, !sale) {
			t.Errorf("%s: sold, and without anti-spoofing off, delay and exemption: %v, want all %t", owners, got, sale)
		}
	}
}

func TestACorrectedOwnerKeepsWhatDependsOnItsAddress(t *testing.T) {
	for _, same := range []bool{false, true} {
		d, address := newDesk(t, Format), Target{Prefix: prefix("192.0.2.1/32")}
		d.must(AddBlock{Target: address, WhileHeld: true}, gracePeriod(address),
			DeclareVM{ID: "web", Owner: "anne", OwnerOnly: true, SameCustomer: same})
		if blocked, exempt := d.applied() != "", len(d.View().ExemptionsOn(address)) > 0; blocked != same || exempt != same {
			t.Errorf("same customer %t: blocked %t, exempt %t", same, blocked, exempt)
		}
	}
}

func TestAReplacingBlockBringsExemptionsOnlyToTheSameCustomer(t *testing.T) {
	for _, c := range []struct {
		before, after, reason string
		passes                bool
	}{
		{"ann", "ann", ReasonUnpaid, true}, {"ann", "", ReasonUnpaid, true}, {"", "ann", ReasonUnpaid, true},
		{"ann", "bob", ReasonUnpaid, false}, {"ann", "ann", ReasonAbuse, false},
	} {
		d := newDesk(t, Format)
		d.must(declare("old", c.before, 8), gracePeriod(Target{VM: "old"}), declare("new", c.after, 9),
			AddBlock{Target: Target{VM: "new"}, Reason: c.reason, Replaces: "old", Defer: true})
		if exempt := len(d.View().MovableExemptions("new")) > 0; exempt != c.passes || (d.applied() == "") != c.passes {
			t.Errorf("%+v: exempt %t, blocked %q", c, exempt, d.applied())
		}
	}
}

func TestANameBringsExemptionsOnlyInOldEntries(t *testing.T) {
	start := func(id, owner string) Op {
		return Batch{Ops: []Op{sighted(id, "db", PhaseRunning), DeclareVM{ID: id, Owner: owner, OwnerOnly: true}}}
	}
	old, grant, remove := start("old", "ann"), gracePeriod(Target{VM: "old"}), sighted("old", "db", PhaseRemoved)
	for name, c := range map[string]struct {
		ops    []Op
		passes bool
	}{
		"a reinstallation":          {[]Op{old, grant, remove, start("new", "ann")}, true},
		"beside another customer's": {[]Op{old, grant, start("other", "bob"), start("new", "ann"), remove}, true},
		"another customer's":        {[]Op{old, grant, remove, start("new", "bob")}, false},
		"without owners":            {[]Op{start("old", ""), grant, remove, start("new", "")}, false},
		"older than the exemption":  {[]Op{old, start("new", "ann"), grant, remove}, false},
		"one of two":                {[]Op{old, grant, start("new", "ann"), start("other", "ann"), remove}, false},
		"the old one still runs":    {[]Op{old, grant, start("new", "ann")}, false},
	} {
		for format, want := range map[uint32]bool{endOf(exemptionsFollowName) - 1: c.passes, Format: false} {
			d := newDesk(t, format)
			d.must(c.ops...)
			if exempt := len(d.View().MovableExemptions("new")) > 0; exempt != want {
				t.Errorf("%s, format %d: exempt is %t", name, format, exempt)
			}
		}
	}
}

func TestTheNextCustomerKeepsOnlyWhatWasGrantedToThem(t *testing.T) {
	for _, c := range []struct {
		next        string
		late, keeps bool
	}{{"bob", false, false}, {"bob", true, true}, {"ann", false, true}} {
		d, grants := newDesk(t, Format), []Op{gracePeriod(Target{VM: "web"}), PutProtected{VM: "web"}}
		if !c.late {
			d.must(grants...)
		}
		reuse := sighted("web", "", PhaseRunning)
		reuse.Reuse = &Reuse{Revision: d.do("node:n1", reuse).VM.Revision}
		d.must(reuse)
		if c.late {
			d.must(grants...)
		}
		d.must(DeclareVM{ID: "web", Owner: c.next, OwnerOnly: true})
		_, protected := d.View().ProtectedVMs()["web"]
		if exempt := len(d.View().MovableExemptions("web")) > 0; protected != c.keeps || exempt != c.keeps {
			t.Errorf("%+v: protected %t, exempt %t", c, protected, exempt)
		}
	}
}

func TestCorrectionsOfVMsNeedFormat14(t *testing.T) {
	for _, op := range []Op{DeclareVM{SameCustomer: true}, DeclareVM{KeepOwner: true}, ForgetVM{Archive: true}} {
		if got := FormatOf(op); got != 14 {
			t.Errorf("%+v needs format %d", op, got)
		}
	}
}
