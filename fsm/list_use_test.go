package fsm

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

func filterForAll(list string) AddBlock {
	return AddBlock{Target: Target{AllVMs: true}, Terms: Terms{From: &Senders{List: list}, NewOnly: true}, Reason: ReasonAttack}
}

func keepOutList(vm, list string) AddBlock {
	return AddBlock{Target: Target{ToVM: vm}, Terms: Terms{From: &Senders{List: list}}, Reason: ReasonAttack}
}

func allowList(vm, list string) AddBlock {
	ssh := []PortRange{{Protocol: 6, First: 22, Last: 22}}
	return AddBlock{Target: Target{ToVM: vm}, Terms: Terms{Kind: Ports, Ports: ssh, ExceptFrom: &Senders{List: list}}}
}

func addToList(list, network string) PatchList {
	return PatchList{Name: list, Add: AppendPacked(nil, prefix(network))}
}

func feedFor(list string) DescribeList {
	return DescribeList{Name: list, Source: &ListSource{URL: "https://lists.example/" + list, Interval: time.Hour, MaxBytes: 1000}}
}

func TestGuardsOfListsKnowTheirUse(t *testing.T) {
	type ops = []Op
	forced := func(op AddBlock) AddBlock { op.Force = true; return op }
	all, some, allow := filterForAll("cn"), keepOutList("web", "cn"), allowList("mail", "cn")
	onList, feed := AddBlock{Target: Target{List: "cn"}}, feedFor("cn")
	ownVMs, country := addToList("cn", "192.0.2.0/24"), addToList("cn", "11.0.0.0/8")
	copied := allow
	copied.Original = "b9"
	for name, c := range map[string]struct {
		ops     ops // only the last one may be refused
		refusal string
	}{
		"a country has any size":           {ops{country, all}, ""},
		"and may grow":                     {ops{all, country}, ""},
		"but a blocked list may not":       {ops{all, onList, country}, "block b2 on list \"cn\" would affect more than 65536 addresses"},
		"own VMs in a new filter":          {ops{ownVMs, all}, "list cn touches more than 2 VMs"},
		"with force":                       {ops{ownVMs, forced(all)}, ""},
		"own VMs in new content":           {ops{forced(all), ownVMs}, "more than 2 VMs"},
		"a customer may keep them out":     {ops{some, ownVMs, some}, ""},
		"or allow them":                    {ops{allow, ownVMs, allow}, ""},
		"an undo":                          {ops{all, LiftBlock{ID: "b1"}, UndoUnblock{ID: "b1"}}, ""},
		"an undo with new content":         {ops{all, LiftBlock{ID: "b1"}, country, UndoUnblock{ID: "b1"}}, "list cn has changed"},
		"both ways without a feed":         {ops{all, allow, some, onList}, ""},
		"a feed for both ways":             {ops{some, allow, feed}, "block b1 drops its addresses, and block b2 allows them"},
		"a feed that drops, to allow":      {ops{feed, some, forced(allow)}, "block b1 drops"},
		"a feed that allows, for a VM":     {ops{feed, allow, some}, "block b1 allows"},
		"a feed that allows, for all":      {ops{feed, allow, all}, "block b1 allows"},
		"a feed that allows, blocked":      {ops{feed, allow, onList}, "block b1 allows"},
		"both ways by an undo":             {ops{feed, allow, LiftBlock{ID: "b1"}, some, UndoUnblock{ID: "b1"}}, "block b2 drops"},
		"one way after the other":          {ops{feed, allow, LiftBlock{ID: "b1"}, all}, ""},
		"a stored use can be kept":         {ops{feed, some, copied, allow, feed}, ""},
		"a copy is checked like any other": {ops{feed, copied, LiftBlock{ID: "b1"}, some, UndoUnblock{ID: "b1"}}, "block b2 drops"},
		"the use spreads to no other VM":   {ops{feed, some, copied, allowList("shop", "cn")}, "block b1 drops"},
	} {
		d := newDesk(t, Format)
		settings := d.View().Settings()
		settings.MaxVMs = 2
		d.must(PutSettings{Settings: settings}, DescribeList{Name: "cn"})
		d.must(c.ops[:len(c.ops)-1]...)
		refused := d.do("user:staff", c.ops[len(c.ops)-1]).Err
		if (refused == nil) != (c.refusal == "") || refused != nil && !strings.Contains(refused.Detail, c.refusal) {
			t.Errorf("%s: %v, want %q", name, refused, c.refusal)
		}
		if one, all := d.View().UseOfList("cn"), d.View().UsesOfLists()["cn"]; !reflect.DeepEqual(one, all) {
			t.Errorf("%s: UseOfList is %+v, but UsesOfLists has %+v", name, one, all)
		}
	}
}

func TestAFilterForAllVMsSparesPrivateNetworks(t *testing.T) {
	d := newDesk(t, Format)
	d.must(DeclareVM{ID: "db", Addresses: []netip.Prefix{prefix("10.7.0.21/32")}}, addToList("feed", "10.0.0.0/8"))
	if refused := d.View().Inhabited(filterForAll("feed")); refused == nil || !strings.Contains(refused.Detail, "list feed has private") {
		t.Errorf("the filter for all VMs is refused with %v", refused)
	}
	for _, op := range []AddBlock{keepOutList("web", "feed"), allowList("web", "feed")} {
		if refused := d.View().Inhabited(op); refused != nil {
			t.Errorf("a customer's filter is refused: %v", refused)
		}
	}
}

// dropping lists the filters that drop a new connection from an address. All functions that know it must agree.
func (d *desk) dropping(sender Target) string {
	d.t.Helper()
	v := d.View()
	var stopping, matching, unspared []string
	for _, stop := range v.Stopping(sender, RoleSender) {
		stopping = append(stopping, stop.Block.ID)
	}
	for b := range v.Blocks("") {
		if b.State != BlockActive || !b.IsFilter() {
			continue
		}
		if v.Match(b, Traffic{Direction: In, Protocol: 6, Port: 443, Sender: sender.Prefix.Addr()}) == Matches {
			matching = append(matching, b.ID)
		}
		if v.NamesAddress(b, sender.Prefix) && !setOf(v.SparedSenders(b)).Overlaps(sender.Prefix) {
			unspared = append(unspared, b.ID)
		}
	}
	if !reflect.DeepEqual(stopping, matching) || !reflect.DeepEqual(stopping, unspared) {
		d.t.Errorf("Stopping has %v, Match %v, and SparedSenders %v", stopping, matching, unspared)
	}
	return strings.Join(stopping, " ")
}

func TestAnAddressPassesAFilterForAllVMs(t *testing.T) {
	type ops = []Op
	visitor, neighbour := Target{Prefix: prefix("11.0.0.7/32")}, Target{Prefix: prefix("11.0.0.8/32")}
	all, own, cn := filterForAll("cn"), keepOutList("web", "cn"), Target{List: "cn"}
	grant := func(from Cause) Op { return GrantExemption{Subject: visitor, From: from, Duration: time.Hour} }
	ofList, only := grant(Cause{On: cn}), Unblock{ID: "b1", Only: []Target{visitor}}
	onList := AddBlock{Target: cn, Reason: ReasonAttack, Force: true}
	for name, c := range map[string]struct {
		ops  ops
		want string
	}{
		"by its list":                    {ops{all, ofList}, ""},
		"also a later filter":            {ops{ofList, all}, ""},
		"as an allowed address":          {ops{all, grant(Cause{Reason: ReasonAttack})}, ""},
		"not by another reason":          {ops{all, grant(Cause{Reason: ReasonLegal})}, "b1"},
		"not by another list":            {ops{all, grant(Cause{On: Target{List: "feed"}})}, "b1"},
		"not as a remote network":        {ops{all, grant(Cause{On: all.Target})}, "b1"},
		"never a customer's":             {ops{all, own, ofList, grant(Cause{Reason: ReasonAttack}), only}, "b2"},
		"by an unblock":                  {ops{all, only}, ""},
		"until that is undone":           {ops{all, only, UndoUnblock{ID: "b1"}}, "b1"},
		"or resumed":                     {ops{all, only, ResumeBlock{ID: "b1", Only: only.Only}}, "b1"},
		"it outlasts a lift and an undo": {ops{all, only, LiftBlock{ID: "b1"}, UndoUnblock{ID: "b1"}}, ""},
		"and a pause":                    {ops{all, only, Unblock{ID: "b1", Duration: time.Hour}, ResumeBlock{ID: "b1"}}, ""},
		"and an unblock of the list":     {ops{all, only, onList, Unblock{ID: "b2", Only: only.Only}}, ""},
		"which alone does not open it":   {ops{onList, all, only}, "b2"},
	} {
		d := newDesk(t, Format)
		d.must(DescribeList{Name: "cn"}, addToList("cn", "11.0.0.0/8"))
		if d.must(c.ops...); d.dropping(visitor) != c.want || d.dropping(neighbour) == "" {
			t.Errorf("%s: %q drop the visitor and %q its neighbour, want %q", name, d.dropping(visitor), d.dropping(neighbour), c.want)
		}
	}

	d := newDesk(t, endOf(noSenderPassesFilters)-1)
	d.must(DescribeList{Name: "cn"}, addToList("cn", "11.0.0.0/8"), ofList, grant(Cause{Reason: ReasonAttack}), all)
	d.format = Format
	d.must(all, own)
	if got := d.dropping(visitor); got != "b1 b2 b3" {
		t.Errorf("with stored exemptions, only %q drop the visitor", got)
	}
	for _, op := range []Unblock{{ID: "b3", Only: only.Only}, {ID: "b1", Only: []Target{{Prefix: prefix("12.0.0.7/32")}}}} {
		if res := d.do("user:staff", op); res.Err == nil {
			t.Errorf("%+v is accepted", op)
		}
	}
	d.must(ofList, GrantExemption{Subject: Target{Prefix: prefix("11.0.0.6/31")}, From: Cause{On: cn}, Duration: time.Minute})
	b, _ := d.View().Block("b1")
	if got := fmt.Sprint(d.View().SparedSenders(b)); got != "[11.0.0.6/31]" || b.Index != d.View().Index() {
		t.Errorf("the filter spares %s since index %d", got, b.Index)
	}
	for _, want := range []string{"b3", "b1 b3"} {
		b, _ = d.View().Block("b1")
		d.now = b.Due()
		if d.must(FireBlock{ID: b.ID, Revision: b.Revision, At: b.Due()}); d.dropping(visitor) != want {
			t.Errorf("at %s, %q drop the visitor, want %q", d.now, d.dropping(visitor), want)
		}
	}
}

func TestAPrivateSenderIsKeptOutOnlyWhereItCanReach(t *testing.T) {
	d := newDesk(t, Format)
	d.must(Network{Prefix: prefix("10.0.0.0/8")}.Put())
	for _, vm := range []struct{ id, owner, node, address string }{
		{"web", "ann", "n1", "10.0.0.1/32"}, {"db", "ann", "n2", "10.0.0.5/32"}, {"twin", "bob", "n1", "10.0.0.5/32"},
		{"far", "bob", "n2", "10.0.0.6/32"}, {"near", "bob", "n1", "10.0.0.7/32"}, {"public", "bob", "n2", "198.51.100.1/32"},
	} {
		d.must(DeclareVM{ID: vm.id, Owner: vm.owner, Addresses: []netip.Prefix{prefix(vm.address)}},
			ObserveVM{ID: vm.id, Node: vm.node, Phase: PhaseRunning, Epoch: 1})
	}
	d.must(AddBlock{Target: Target{ToVM: "web"}, Terms: Terms{From: sendersAt("10.0.0.4/30", "198.51.100.1/32")}})
	for vm, want := range map[string]int{"db": 1, "twin": 0, "far": 0, "near": 1, "public": 1} {
		if got := len(d.View().Stopping(Target{VM: vm}, RoleSender)); got != want {
			t.Errorf("%d filters keep VM %s out, want %d", got, vm, want)
		}
	}
}
