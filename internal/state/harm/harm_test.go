package harm_test

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/harm"
)

func TestWhenHarmIsGone(t *testing.T) {
	now := time.Now()
	ann, web := fsm.Target{Account: "ann"}, fsm.Target{VM: "vm-1"}
	hours := func(n int) time.Time { return now.Add(time.Duration(n) * time.Hour) }
	unpaid := fsm.AddBlock{Target: ann, Reason: "unpaid"}
	planned := fsm.AddBlock{Target: ann, Reason: "unpaid", StartsAt: hours(2)}
	exempt := func(t fsm.Target) fsm.Op {
		return fsm.GrantExemption{Subject: t, From: fsm.Cause{Reason: "unpaid"}, Duration: time.Hour}
	}
	feed := fsm.Target{List: "feed"}
	newOnly := []fsm.Op{fsm.BeginList{Upload: "u", Name: "feed"}, fsm.CommitList{Upload: "u"},
		fsm.AddBlock{Target: feed, Terms: fsm.Terms{NewOnly: true}}}
	missing := func(kind fsm.Kind, start time.Time) harm.Harm {
		return harm.Harm{Target: web, Missing: &harm.Missing{Reason: "unpaid", Kind: kind, StartsAt: start}}
	}
	until := func(end time.Time) harm.Harm {
		return harm.Harm{Target: web, Missing: &harm.Missing{Reason: "unpaid"}, Until: end}
	}
	byPolicy := func(end time.Time) fsm.Op {
		return fsm.AddBlock{Target: web, Reason: "unpaid", Incident: "mail", EndsAt: end}
	}
	limit := fsm.AddBlock{Target: web, Reason: "unpaid",
		Terms: fsm.Terms{Kind: fsm.Ports, Ports: []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}}}
	misdated := harm.Harm{Misdated: &harm.Misdated{ID: "b1", StartsAt: planned.StartsAt}}
	network := fsm.Target{Prefix: netip.MustParsePrefix("198.51.100.0/28")}
	for name, c := range map[string]struct {
		harm harm.Harm
		ops  []fsm.Op
		gone bool
	}{
		"no condition":         {harm.Harm{}, nil, false},
		"before its end":       {harm.Harm{Until: hours(1)}, nil, false},
		"after its end":        {harm.Harm{Until: hours(-1)}, nil, true},
		"unknown VM":           {harm.Harm{Target: fsm.Target{VM: "other"}}, nil, true},
		"blocked":              {harm.Harm{Target: ann, Block: "b1", Until: hours(1)}, []fsm.Op{unpaid}, false},
		"blocked network":      {harm.Harm{Target: network, Block: "b1"}, []fsm.Op{fsm.AddBlock{Target: network}}, false},
		"unknown block":        {harm.Harm{Target: ann, Block: "b1"}, nil, true},
		"lifted":               {harm.Harm{Target: ann, Block: "b1"}, []fsm.Op{unpaid, fsm.LiftBlock{ID: "b1"}}, true},
		"paused":               {harm.Harm{Target: ann, Block: "b1"}, []fsm.Op{unpaid, exempt(ann)}, true},
		"planned":              {harm.Harm{Target: ann, Block: "b1"}, []fsm.Op{planned}, false},
		"planned too early":    {harm.Harm{Target: ann, Block: "b1", Until: hours(3)}, []fsm.Op{planned}, false},
		"planned late enough":  {harm.Harm{Target: ann, Block: "b1", Until: hours(2)}, []fsm.Op{planned}, true},
		"by the account":       {harm.Harm{Target: web, Block: "b1"}, []fsm.Op{unpaid}, false},
		"exception":            {harm.Harm{Target: web, Block: "b1"}, []fsm.Op{unpaid, exempt(web)}, true},
		"other owner":          {harm.Harm{Target: web, Block: "b1"}, []fsm.Op{unpaid, fsm.DeclareVM{ID: "vm-1", Owner: "bob"}, limit}, true},
		"missing":              {missing(fsm.Drop, time.Time{}), nil, false},
		"added on the account": {missing(fsm.Ports, time.Time{}), []fsm.Op{unpaid}, true},
		"added":                {missing(fsm.Ports, time.Time{}), []fsm.Op{limit}, true},
		"added, but weaker":    {missing(fsm.Drop, time.Time{}), []fsm.Op{limit}, false},
		"only new connections": {harm.Harm{Target: feed, Missing: &harm.Missing{Reason: "manual", Kind: fsm.Drop}}, newOnly, false},
		"as it was":            {harm.Harm{Target: feed, Missing: &harm.Missing{Reason: "manual", Kind: fsm.Drop, NewOnly: true}}, newOnly, true},
		"other reason":         {missing(fsm.Drop, time.Time{}), []fsm.Op{fsm.AddBlock{Target: web, Reason: "legal"}}, false},
		"added for later":      {missing(fsm.Drop, hours(1)), []fsm.Op{planned}, false},
		"added for its time":   {missing(fsm.Drop, hours(2)), []fsm.Op{planned}, true},
		"network added": {harm.Harm{Target: network, Missing: &harm.Missing{Reason: "abuse"}},
			[]fsm.Op{fsm.AddBlock{Target: network, Reason: "abuse"}}, true},
		"added on one VM only": {harm.Harm{Target: ann, Missing: &harm.Missing{Reason: "unpaid"}},
			[]fsm.Op{fsm.AddBlock{Target: web, Reason: "unpaid"}}, false},
		"added by a policy for a while": {missing(fsm.Drop, time.Time{}), []fsm.Op{byPolicy(hours(1))}, false},
		"added by a policy for good":    {missing(fsm.Drop, time.Time{}), []fsm.Op{byPolicy(time.Time{})}, true},
		"added by a policy, too short":  {until(hours(2)), []fsm.Op{byPolicy(hours(1))}, false},
		"added by a policy, as long":    {until(hours(2)), []fsm.Op{byPolicy(hours(2))}, true},
		"shortened by staff":            {until(hours(2)), []fsm.Op{fsm.AddBlock{Target: web, Reason: "unpaid", EndsAt: hours(1)}}, true},
		"missing, VM unknown":           {harm.Harm{Target: fsm.Target{VM: "other"}, Missing: &harm.Missing{Account: "ann"}}, nil, false},
		"missing, same owner":           {harm.Harm{Target: web, Missing: &harm.Missing{Account: "ann"}}, nil, false},
		"missing, VM sold":              {harm.Harm{Target: web, Missing: &harm.Missing{Account: "bob"}}, nil, true},
		"other exemption":               {harm.Harm{Target: ann, Exemption: &fsm.Cause{Reason: "abuse"}}, []fsm.Op{exempt(ann)}, false},
		"exempt again":                  {harm.Harm{Target: ann, Exemption: &fsm.Cause{Reason: "unpaid"}}, []fsm.Op{exempt(ann)}, true},
		"misdated":                      {misdated, []fsm.Op{planned}, false},
		"start corrected":               {misdated, []fsm.Op{planned, fsm.PatchBlock{ID: "b1", StartsAt: new(hours(1))}}, true},
		"end corrected":                 {misdated, []fsm.Op{planned, fsm.PatchBlock{ID: "b1", EndsAt: new(hours(3))}}, true},
		"misdated, lifted":              {misdated, []fsm.Op{planned, fsm.LiftBlock{ID: "b1"}}, true},
		"not lost":                      {harm.Harm{Target: web, LostVM: true}, nil, true},
		"lost":                          {harm.Harm{Target: web, LostVM: true}, []fsm.Op{fsm.RetireNode{ID: "n9", Force: true}}, false},
	} {
		f := apitest.New(t)
		f.Form()
		f.Admit("n9")
		f.RunVM("vm-1", "web", "n9", "192.0.2.7")
		f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
		for _, op := range c.ops {
			f.Apply(op)
		}
		if got := c.harm.Gone(f.View(), now); got != c.gone {
			t.Errorf("%s: gone is %t", name, got)
		}
	}
}

func TestRecordsAreBoundedAndNotRepeated(t *testing.T) {
	f := apitest.New(t)
	harms := []harm.Harm{{Block: "b1", Text: "is gone already"}, {Text: "0"}}
	for i := range 2_007 {
		harms = append(harms, harm.Harm{Text: strconv.Itoa(i)})
	}
	if err := harm.Record(t.Context(), f.View(), f.Propose, "node:n1", harms...); err != nil {
		t.Fatal(err)
	}
	open := harm.Open(f.View(), time.Now())
	counted := 0
	for _, e := range open {
		if strings.Contains(e.Text, "7 more cases, such as: 2000") {
			counted++
		}
	}
	if len(open) != 2_001 || counted != 1 {
		t.Errorf("%d records, of which %d count the rest", len(open), counted)
	}
	if ops := harm.Ops(f.View(), harms...); len(ops) > 0 {
		t.Errorf("recorded again: %v", ops)
	}
}

func TestTheCustomerIsNamed(t *testing.T) {
	f := apitest.New(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
	for want, target := range map[string]fsm.Target{
		"is free": {}, "VM web of account ann is free": {VM: "vm-1"}, "account ann is free": {Account: "ann"},
		"192.0.2.7 of account ann is free": {Prefix: netip.MustParsePrefix("192.0.2.7/32")}, "list bad is free": {List: "bad"},
	} {
		if got := (harm.Harm{Target: target, Text: "is free"}).Describe(f.View()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAdviceWarnsThatBillingLiftsOnlyItsOwnBlocks(t *testing.T) {
	view := apitest.New(t).View()
	for _, c := range []struct {
		actor, reason string
		warns         bool
	}{{"token:billing", "unpaid", true}, {"token:billing", "abuse", false}, {"user:ann", "unpaid", false}} {
		h := harm.MissingBlock(view, &fsm.Block{Target: fsm.Target{VM: "v"}, Actor: c.actor, Reason: c.reason}, time.Now(), "")
		if strings.Contains(h.Text, "can't lift") != c.warns {
			t.Errorf("%+v: %s", c, h.Text)
		}
	}
}

func TestCommandsRepeatWhatIsMissing(t *testing.T) {
	view, now := apitest.New(t).View(), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	smtp := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	for want, b := range map[string]fsm.Block{
		`--account 'a'"'"'; b' --reason r --at 2030-01-01T01:00:00Z --until 2030-01-01T02:00:00Z`: {
			Target: fsm.Target{Account: "a'; b"}, Terms: fsm.Terms{Kind: fsm.Drop}, StartsAt: now.Add(time.Hour), EndsAt: now.Add(2 * time.Hour)},
		"--all-vms --reason r --kind ports --direction out --public-only --port tcp/25 --port udp/1-9 --port icmp": {
			Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, PublicOnly: true, Ports: append(smtp,
				fsm.PortRange{Protocol: 17, First: 1, Last: 9}, fsm.PortRange{Protocol: 1})}, StartsAt: now.Add(-time.Hour)},
		"--list l --reason r --direction out --new-only": {Target: fsm.Target{List: "l"},
			Terms: fsm.Terms{Kind: fsm.Drop, Direction: fsm.Out, NewOnly: true}},
		"--vm v --reason r --kind limit --rate 8000bit": {Target: fsm.Target{VM: "v"},
			Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 8000}}},
		"--list l --reason r --kind limit --rate 9pps --until 2030-01-01T00:00:00Z": {
			Target: fsm.Target{List: "l"}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Packets: 9}}, ConfirmBy: now},
		"--prefix 192.0.2.8 --reason r --no-while-held": {
			Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.8/32")}, Terms: fsm.Terms{Kind: fsm.Drop}},
		"--prefix 192.0.2.7 --reason r --kind redirect --redirect-to 192.0.2.1:80 --while-held": {
			Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.7/32")}, Terms: fsm.Terms{Kind: fsm.Redirect, RedirectTo: netip.MustParseAddrPort("192.0.2.1:80")}, Holder: &fsm.Holder{}},
	} {
		b.Reason, b.Direction = "r", cmp.Or(b.Direction, fsm.Both)
		if got := harm.MissingBlock(view, &b, now, "").Command; got != "palisade block add "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for _, c := range []struct {
		cause fsm.Cause
		want  string
	}{
		{fsm.Cause{Reason: "unpaid"}, "--reason unpaid"}, {fsm.Cause{Incident: "mail"}, "--incident mail"},
		{fsm.Cause{On: fsm.Target{List: "l"}}, "--list l"}, {fsm.Cause{Ports: smtp, Direction: fsm.Out}, "--port tcp/25 --direction out"},
		{fsm.Cause{Incident: "mail", Rate: 9}, ""}, {fsm.Cause{Incident: "mail", Remote: netip.MustParsePrefix("192.0.2.0/24")}, ""},
	} {
		got := harm.MissingExemption(view, &fsm.Exemption{Subject: fsm.Target{VM: "v"}, From: c.cause}, "")[0].Command
		if strings.TrimPrefix(got, "palisade exemption add --vm v ") != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

// TestNoCommandForAProtocolWithoutAName: "--port 89" would mean TCP port 89, and not OSPF.
func TestNoCommandForAProtocolWithoutAName(t *testing.T) {
	view, vm := apitest.New(t).View(), fsm.Target{VM: "v"}
	ports := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}, {Protocol: 89}}
	b := fsm.Block{Target: vm, Reason: "r", Terms: fsm.Terms{Kind: fsm.Ports, Direction: fsm.Out, Ports: ports}}
	if got := harm.MissingBlock(view, &b, time.Now(), "").Command; got != "" {
		t.Errorf("the command for a block is %q", got)
	}
	e := fsm.Exemption{Subject: vm, From: fsm.Cause{Ports: ports, Direction: fsm.Out}}
	if got := harm.MissingExemption(view, &e, "")[0].Command; got != "" {
		t.Errorf("the command for an exemption is %q", got)
	}
}
