package fsm

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func sendersAt(prefixes ...string) *Senders {
	p := &Senders{}
	for _, text := range prefixes {
		p.Prefixes = append(p.Prefixes, prefix(text))
	}
	return p
}

func keepOut(t Target) AddBlock {
	return AddBlock{Target: t, Terms: Terms{From: sendersAt("203.0.113.7/32")}}
}

// keptOut lists each VM with each active filter that applies to it.
func (d *desk) keptOut() string {
	var pairs []string
	for vm := range d.View().VMs("") {
		for _, b := range d.View().FiltersOf(vm) {
			if b.State == BlockActive && !d.View().SparedFrom(b, vm) {
				pairs = append(pairs, vm.ID+"/"+b.ID)
			}
		}
	}
	return strings.Join(pairs, " ")
}

func TestRefusalsOfFilters(t *testing.T) {
	web, all, office, feed := Target{ToVM: "web"}, Target{AllVMs: true}, sendersAt("198.51.100.0/24"), &Senders{List: "feed"}
	ssh, many := []PortRange{{Protocol: 6, First: 22, Last: 22}}, &Senders{}
	for i := range MaxSenderPrefixes + 1 {
		many.Prefixes = append(many.Prefixes, prefix(fmt.Sprintf("203.0.113.%d/32", i)))
	}
	for want, ops := range map[string][]AddBlock{
		"": {
			keepOut(web), keepOut(Target{ToAccount: "ann"}), {Target: web, Terms: Terms{From: office, NewOnly: true}},
			{Target: web, Terms: Terms{Kind: Ports, Ports: ssh, ExceptFrom: feed}},
			{Target: web, Terms: Terms{Kind: Ports, Ports: ssh, From: feed}},
			{Target: all, Terms: Terms{From: feed, NewOnly: true}},
		},
		"target":       {{Target: web}, keepOut(Target{ToVM: "web", VM: "web"})},
		"target.to_vm": {keepOut(Target{ToVM: "nobody"})},
		"from": {
			keepOut(Target{VM: "web"}), keepOut(Target{List: "feed"}), keepOut(all), {Target: web, Terms: Terms{From: &Senders{}}},
			{Target: web, Terms: Terms{From: many}}, {Target: web, Terms: Terms{From: &Senders{List: "unknown"}}},
			{Target: web, Terms: Terms{From: sendersAt("169.254.169.254/32")}}, {Target: web, Terms: Terms{From: office, ExceptFrom: office}},
			{Target: web, Terms: Terms{From: &Senders{List: "feed", Prefixes: office.Prefixes}}},
		},
		"except_from": {
			{Target: web, Terms: Terms{ExceptFrom: office}}, {Target: all, Terms: Terms{Kind: Ports, Ports: ssh, ExceptFrom: feed}},
		},
		"ports":         {{Target: web, Terms: Terms{Kind: Ports, Ports: []PortRange{{Protocol: 6}}, ExceptFrom: office}}},
		"kind":          {{Target: web, Terms: Terms{Kind: Reject, From: office}}},
		"direction":     {{Target: web, Terms: Terms{Direction: Both, From: office}}},
		"new_only":      {{Target: web, Terms: Terms{Kind: Ports, Ports: ssh, From: office, NewOnly: true}}},
		"public_only":   {{Target: web, Terms: Terms{Kind: Ports, Ports: ssh, From: office, PublicOnly: true}}},
		"reason":        {{Target: web, Terms: Terms{From: office}, Reason: ReasonUnpaid}},
		"mail_customer": {{Target: web, Terms: Terms{From: office}, MailCustomer: "yes"}},
	} {
		for _, op := range ops {
			field := ""
			if refused := newDesk(t, Format).do("user:staff", op).Err; refused != nil {
				field = refused.Field
			}
			if field != want || FormatOf(op) != 18 {
				t.Errorf("%+v has format %d and is refused for %q, want %q", op, FormatOf(op), field, want)
			}
		}
	}
}

func TestAFilterRestrictsNobody(t *testing.T) {
	d := newDesk(t, Format)
	d.must(keepOut(Target{ToVM: "web"}), keepOut(Target{ToAccount: "ann"}), PutProtected{VM: "web"}, DeleteProtected{VM: "web"})
	web, _ := d.View().VM("web")
	if r := d.View().Restriction(web); r.Level != Unrestricted || len(d.View().BlockCounts()) > 0 {
		t.Errorf("the VM has the restriction %+v, and %v are blocked", r, d.View().BlockCounts())
	}
	if res := d.do("user:staff", LiftReason{Target: Target{VM: "web"}, Reason: ReasonManual}); res.Err == nil {
		t.Errorf("a lift on the VM has found %+v", res.Items)
	}
}

func TestWhatOpensOrMovesAFilter(t *testing.T) {
	type ops = []Op
	web, onWeb, pause := Target{VM: "web"}, keepOut(Target{ToVM: "web"}), Unblock{ID: "b1", Duration: time.Hour}
	country := AddBlock{Target: Target{AllVMs: true}, Terms: Terms{From: &Senders{List: "feed"}, NewOnly: true}}
	exempt := func(subject Target, from Cause) Op {
		return GrantExemption{Subject: subject, From: from, Duration: time.Hour}
	}
	feed, byPolicy := Cause{On: Target{List: "feed"}}, onWeb
	byPolicy.Incident = "flood_in"
	reinstall := ops{DeclareVM{ID: "web2", Owner: "ann"}, MoveExemptions{From: "web", To: "web2"}}
	for name, c := range map[string]struct {
		ops  ops
		want string
	}{
		"an account's covers its VMs":   {ops{keepOut(Target{ToAccount: "ann"})}, "mail/b1 web/b1"},
		"a sale ends it":                {ops{onWeb, declare("web", "bob", 1)}, ""},
		"so does the VM's removal":      {ops{onWeb, ForgetVM{ID: "web"}, declare("web", "ann", 1)}, ""},
		"a corrected owner does not":    {ops{onWeb, DeclareVM{ID: "web", Owner: "anne", OwnerOnly: true, SameCustomer: true}}, "web/b1"},
		"a reinstallation keeps it":     {append(ops{onWeb}, reinstall...), "web2/b1"},
		"and keeps its pause":           {slices.Concat(ops{onWeb, pause}, reinstall, ops{exempt(Target{VM: "web2"}, feed)}), ""},
		"a policy's stays behind":       {append(ops{byPolicy}, reinstall...), "web/b1"},
		"the id's next customer has no": {ops{onWeb, ReplaceVM{ID: "web"}}, "web:1/b1"},
		"a pause is for one block":      {ops{onWeb, onWeb, pause}, "web/b2"},
		"and can be ended":              {ops{onWeb, pause, ResumeBlock{ID: "b1"}}, "web/b1"},
		"a reason does not open it":     {ops{onWeb, exempt(web, Cause{Reason: ReasonManual})}, "web/b1"},
		"a list spares a VM":            {ops{country, exempt(web, feed)}, "mail/b1 shop/b1"},
		"or an account":                 {ops{country, exempt(Target{Account: "ann"}, feed)}, "shop/b1"},
		"but not from its own block":    {ops{AddBlock{Target: onWeb.Target, Terms: country.Terms}, exempt(web, feed)}, "web/b1"},
		"nor does another list":         {ops{country, exempt(web, Cause{On: Target{List: "other"}})}, "mail/b1 shop/b1 web/b1"},
		"nor an exemption from limits":  {ops{country, exempt(web, Cause{On: country.Target})}, "mail/b1 shop/b1 web/b1"},
		"a protected VM is spared":      {ops{country, onWeb, PutProtected{VM: "web"}}, "mail/b1 shop/b1 web/b2"},
	} {
		d := newDesk(t, Format)
		if d.must(c.ops...); d.keptOut() != c.want {
			t.Errorf("%s: %q, want %q", name, d.keptOut(), c.want)
		}
	}
	d := newDesk(t, Format)
	d.must(onWeb, LiftBlock{ID: "b1"}, declare("web", "bob", 1))
	if res := d.do("user:staff", UndoUnblock{ID: "b1"}); res.Err == nil {
		t.Error("an undo has given the buyer the seller's block")
	}
}

func TestLimitsOfFilters(t *testing.T) {
	d := newDesk(t, Format)
	refused := func(why string, op Op) {
		t.Helper()
		if res := d.do("user:staff", op); res.Err == nil || !strings.Contains(res.Err.Detail, why) {
			t.Errorf("%T: %v, want a refusal with %q", op, res.Err, why)
		}
	}
	next := netip.MustParseAddr("11.0.0.0")
	grow := func(list string, n int) Op {
		op := PatchList{Name: list, Force: true}
		for range n {
			op.Add, next = AppendPacked(op.Add, netip.PrefixFrom(next, 32)), next.Next()
		}
		return op
	}
	fromList := func(vm, list string) Op {
		return AddBlock{Target: Target{ToVM: vm}, Terms: Terms{From: &Senders{List: list}}}
	}
	d.must(DescribeList{Name: "big"}, fromList("web", "big"), fromList("mail", "big"))
	for range MaxListedSenders / MaxListPatch {
		d.must(grow("big", MaxListPatch))
	}
	refused("at most 250000", grow("big", 1))
	refused("at most 250000", fromList("web", "feed"))
	refused("lift it first", DeleteList{Name: "big"})

	for range maxFiltersOfTarget - 1 {
		d.must(keepOut(Target{ToVM: "web"}))
	}
	refused("16 blocks already", keepOut(Target{ToVM: "web"}))
}

func TestTheFleetHasRoomForMaxFilters(t *testing.T) {
	l := &oldLog{filters: MaxFilters - 1}
	almostFull := l.start()
	almostFull.format = Format
	if refused := almostFull.roomForFilter(Target{ToVM: "web"}); refused != nil {
		t.Errorf("the last filter is refused: %v", refused)
	}
	l.filters++
	full := l.start()
	full.format = Format
	if refused := full.roomForFilter(Target{ToVM: "web"}); refused == nil || !strings.Contains(refused.Detail, strconv.Itoa(MaxFilters)) {
		t.Errorf("one too many gives %v", refused)
	}
}
