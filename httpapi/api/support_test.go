package api

import (
	"net/netip"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

// TestSupportsOpsOfFeatures covers the ops that features propose for the role support, and those that no route should.
func TestSupportsOpsOfFeatures(t *testing.T) {
	state, web := fsmtest.New(t), fsm.Target{VM: "web"}
	state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
	lift := func(reason string) fsm.Op {
		return fsm.LiftBlock{ID: state.Apply(fsm.AddBlock{Target: web, Reason: reason}).Block.ID}
	}
	expect := func(kind string, rate uint64, d time.Duration) fsm.GrantExemption {
		return fsm.GrantExemption{Subject: web, From: fsm.Cause{Incident: kind, Rate: rate}, Duration: d}
	}
	batch := func(ops ...fsm.Op) fsm.Op { return fsm.Batch{Ops: ops} }
	state.Apply(expect("mail", 100, time.Hour))
	scan, incident := expect("scan", 1, time.Minute), fsm.PutObject{Kind: shared.Incidents.Name()}
	for name, c := range map[string]struct {
		op      fsm.Op
		allowed bool
	}{
		"a false alarm":            {batch(scan, incident, lift(fsm.ReasonAttack)), true},
		"with a legal block":       {batch(scan, incident, lift(fsm.ReasonLegal)), false},
		"with another op":          {batch(scan, fsm.PutObject{Kind: shared.Quotas.Name()}), false},
		"without a rate":           {batch(expect("scan", 0, time.Hour)), false},
		"more for longer":          {batch(expect("mail", 200, 2*time.Hour)), true},
		"less for longer":          {batch(expect("mail", 50, 2*time.Hour)), false},
		"more for a shorter time":  {batch(expect("mail", 200, time.Minute)), false},
		"a batch of lifts":         {batch(lift(fsm.ReasonAbuse)), false},
		"traffic for a quota":      {fsm.PutObject{Kind: shared.Quotas.Name(), IfRevision: 1}, true},
		"a new quota":              {fsm.PutObject{Kind: shared.Quotas.Name()}, false},
		"another object":           {fsm.PutObject{Kind: shared.Policies.Name(), IfRevision: 1}, false},
		"the end of an exemption":  {fsm.EndExemption{}, false},
		"another owner":            {fsm.DeclareVM{ID: "web", OwnerOnly: true}, false},
		"ports of any reason":      {fsm.GrantExemption{Subject: web, From: fsm.Cause{Ports: []fsm.PortRange{{}}}}, false},
		"rate limits on all VMs":   {fsm.GrantExemption{Subject: web, From: fsm.Cause{ExceptLegal: true}}, false},
		"the end of a time to pay": {fsm.ResumeBlock{}, false},
	} {
		rules := supportRules{caller: &Caller{Scope: fsm.ScopeSupport}, view: state.View(), now: state.View().Time()}
		if err := rules.permit(c.op); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheEdgesOfSupportsRules(t *testing.T) {
	state, web, db := fsmtest.New(t), fsm.Target{VM: "web"}, fsm.Target{VM: "db"}
	state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
	state.Apply(fsm.DeclareVM{ID: "db", Owner: "ann"})
	unpaid := state.Apply(fsm.AddBlock{Target: fsm.Target{Account: "ann"}, Reason: fsm.ReasonUnpaid}).Block.ID
	smtp := []fsm.PortRange{{Protocol: 6, First: 25, Last: 25}}
	noMail := fsm.Terms{Kind: fsm.Ports, Ports: smtp, Direction: fsm.Out}
	state.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: noMail, Force: true})
	network := netip.MustParsePrefix("203.0.113.0/24")
	for _, earlier := range []fsm.GrantExemption{
		{Subject: web, From: fsm.Cause{Incident: "mail"}},
		{Subject: web, From: fsm.Cause{Incident: "scan", Rate: 900, Remote: network}},
		{Subject: db, From: fsm.Cause{Reason: fsm.ReasonUnpaid}, Duration: 72 * time.Hour},
		{Subject: db, From: fsm.Cause{Incident: "mail", Rate: 5}},
	} {
		state.Apply(earlier)
	}
	now, day := state.View().Time(), 24*time.Hour
	pause := func(only fsm.Target) fsm.Op { return fsm.Unblock{ID: unpaid, Duration: day, Only: []fsm.Target{only}} }
	expect := func(subject fsm.Target, kind string) fsm.Op {
		return fsm.Batch{Ops: []fsm.Op{fsm.GrantExemption{Subject: subject, From: fsm.Cause{Incident: kind, Rate: 9}, Duration: day}}}
	}
	filter := func(sender string, startsAt, endsAt time.Time, d time.Duration) fsm.Op {
		from := &fsm.Senders{Prefixes: []netip.Prefix{netip.MustParsePrefix(sender)}}
		return fsm.AddBlock{
			Target: fsm.Target{ToVM: "web"}, Terms: fsm.Terms{From: from}, BySupport: true, StartsAt: startsAt, EndsAt: endsAt, Duration: d,
		}
	}
	var never time.Time
	for name, c := range map[string]struct {
		op      fsm.Op
		allowed bool
	}{
		"time to pay beside other exemptions":      {pause(web), true},
		"time to pay instead of a longer one":      {pause(db), false},
		"a false alarm instead of an endless one":  {expect(db, "mail"), false},
		"time to pay for a network":                {pause(fsm.Target{Prefix: network}), false},
		"a closed port":                            {fsm.GrantExemption{Subject: web, From: fsm.Cause{Ports: smtp, ExceptLegal: true}}, true},
		"a closed port, also past legal blocks":    {fsm.GrantExemption{Subject: web, From: fsm.Cause{Ports: smtp}}, false},
		"a false alarm beside a grace period":      {expect(web, "mail"), true},
		"a false alarm beside another destination": {expect(web, "scan"), true},
		"a false alarm for a whole account":        {expect(fsm.Target{Account: "ann"}, "mail"), false},
		"a filter for a /48":                       {filter("2001:db8::/48", never, never, day), true},
		"a filter for a /47":                       {filter("2001:db8::/47", never, never, day), false},
		"a long filter that starts in the past":    {filter("203.0.113.9/32", now.Add(-20*day), never, 40*day), false},
		"a planned filter with a late end":         {filter("203.0.113.9/32", now.Add(day), now.Add(40*day), 0), false},
	} {
		rules := supportRules{caller: &Caller{Scope: fsm.ScopeSupport}, view: state.View(), now: now}
		if err := rules.permit(c.op); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTwoFirstCountsOfSupportConflict(t *testing.T) {
	state := fsmtest.New(t)
	first, _ := countInHour(state.View(), "user:ann", "account a", time.Now())
	second, _ := countInHour(state.View(), "user:ann", "account b", time.Now())
	state.Apply(first)
	if res, _ := state.View().Try(fsm.Command{Actor: "user:ann", Time: time.Now(), Op: second}); !isConflict(res) {
		t.Errorf("the second count replaces the first: %+v", res)
	}
}

func TestSupportsChangesOfFeaturesCountForTheAccount(t *testing.T) {
	state := fsmtest.New(t)
	state.Apply(fsm.DeclareVM{ID: "web", Owner: "ann"})
	ofVM, ofAccount := shared.Quotas.Put("vm:web", shared.Quota{}, nil), shared.Quotas.Put("account:1", shared.Quota{Account: "ann"}, nil)
	state.Apply(ofVM)
	state.Apply(ofAccount)
	for _, op := range []fsm.Op{ofVM, ofAccount, fsm.Batch{Ops: []fsm.Op{fsm.GrantExemption{Subject: fsm.Target{VM: "web"}}}}} {
		if got := customerOf(state.View(), changedBySupport(state.View(), op)); got != "account ann" {
			t.Errorf("%+v counts for %q", op, got)
		}
	}
}
