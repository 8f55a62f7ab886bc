package httpapi

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
)

func allowSSH(target, senders, more string) request {
	return request{method: "POST", path: "/v1/blocks",
		body: `{"target":{` + target + `},"kind":"ports","ports":["tcp/22"],"except_from":{"prefixes":[` + senders + `]}` + more + `}`}
}

const (
	toWeb, toAnn      = `"to_vm":"vm-1"`, `"to_account":"ann"`
	ofOffice, ofHotel = `"198.51.100.0/24"`, `"203.0.113.7"`
)

func adviceCodes(b wire.Block) string {
	var codes strings.Builder
	for _, a := range b.Advice {
		codes.WriteString(string(a.Code) + " " + strings.Join(a.Names, ",") + ";")
	}
	return codes.String()
}

func TestASecondAllowedSenderIsRefusedWhileFiltersIntersect(t *testing.T) {
	f := apitest.NewUpgraded(t, 18)
	f.Apply(fsm.FinishUpgrade{Format: 18})
	f.RunVM("vm-1", "web", "n1", "192.0.2.1")
	s := newServer(t, f)
	decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofOffice, "")), 201)
	p := decode[wire.Problem](t, s.do(t, allowSSH(toWeb, ofHotel, "")), 409)
	const want = "palisade block add --vm vm-1 --port tcp/22 --except-from 203.0.113.7 --except-from 198.51.100.0/24 && palisade unblock b1"
	if p.Facts.Command != want || !strings.Contains(p.Detail, "until the upgrade is final") {
		t.Errorf("%s", p.Detail)
	}
	p = decode[wire.Problem](t, s.do(t, allowSSH(toWeb, ofHotel, `,"duration":"3d"`)), 409)
	if p.Facts.Command != "" || !strings.Contains(p.Detail, "palisade upgrade finish") { // the port would be open after three days
		t.Errorf("for three days: %s", p.Detail)
	}
	if b := decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofOffice+","+ofHotel, "")), 201); adviceCodes(b) != "intersects b1;" {
		t.Errorf("with both: %+v", b.Advice)
	}
	match := map[string]string{"If-Match": s.do(t, request{path: "/v1/blocks/b1"}).Header.Get("ETag")}
	edit := request{method: "PATCH", path: "/v1/blocks/b1", body: `{"ports":["tcp/23"]}`, header: match}
	if p = decode[wire.Problem](t, s.do(t, edit), 409); p.Code != wire.CodeUpgrade {
		t.Errorf("an edit: %+v", p)
	}
}

func TestOnlyAFilterWithTheSameAllowedSendersCoversAnother(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.1")
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
	s := newServer(t, f)
	try := func(senders string) *wire.Block {
		q := allowSSH(toWeb, senders, `,"duration":"3d"`)
		q.path += "?dry_run=true"
		return decode[wire.Preview](t, s.do(t, q), 200).Would.Block
	}
	decode[wire.Block](t, s.do(t, allowSSH(toAnn, ofOffice, "")), 201)
	if b := try(ofOffice); len(b.OutlastedBy) != 1 {
		t.Errorf("the account's filter returns, but it is outlasted by %v", b.OutlastedBy)
	}
	decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofHotel, `,"force":true`)), 201)
	for senders, want := range map[string]int{ofHotel: 1, ofOffice: 0, ofOffice + "," + ofHotel: 0} {
		if b := try(senders); len(b.CoveredBy) != want || len(b.OutlastedBy) != want {
			t.Errorf("%s is covered by %v, and outlasted by %v", senders, b.CoveredBy, b.OutlastedBy)
		}
	}
}

func TestAFilterSaysThatItsVMHasNoKnownAddress(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1")
	s := newServer(t, f)
	if b := decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofOffice, "")), 201); adviceCodes(b) != "no_address web;" {
		t.Errorf("without an address: %+v", b.Advice)
	}
	keepOut := request{method: "POST", path: "/v1/blocks", body: `{"target":{` + toWeb + `},"from":{"prefixes":["203.0.113.9"]}}`}
	if b := decode[wire.Block](t, s.do(t, keepOut), 201); adviceCodes(b) != "no_address web;" {
		t.Errorf("a filter that keeps a sender out: %+v", b.Advice)
	}
	f.Apply(fsm.DeclareVM{ID: "vm-1", Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}})
	if b := decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofHotel, "")), 201); len(b.Advice) > 0 {
		t.Errorf("with one: %+v", b.Advice)
	}
}

func TestTheFiltersOfAnAccountsVMsAreListed(t *testing.T) {
	f, s := withFilters(t)
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "ann"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-2"}})
	for _, state := range []string{"active", "all"} {
		page := decode[wire.CountedPage[wire.Block]](t, s.do(t, request{path: "/v1/blocks?to_vms_of=ann&state=" + state}), 200)
		if page.Total != 1 || page.Items[0].ID != "b2" {
			t.Errorf("%s: %+v", state, page)
		}
	}
}

func TestExplainWithoutAReceiverKnowsWhichFiltersAreReplaced(t *testing.T) {
	f, s := withFilters(t)
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
	decode[wire.Block](t, s.do(t, allowSSH(toAnn, ofHotel, "")), 201)
	if c := explained(t, s, "src=198.51.100.9&port=22").Connections[0]; len(c.Except) > 0 {
		t.Errorf("the account's only VM has its own filter, but the office meets %q", c.Except)
	}
	for _, query := range []string{"dst=web&port=22", "dst=web"} {
		e := explained(t, s, query)
		if c := e.Connections[0]; len(c.DependsOnSender) != 1 || !strings.Contains(c.Nodes[0].Why, "b1") || e.Nodes[0].Verdict != "unknown" {
			t.Errorf("%s depends on %q, and the node says %+v", query, c.DependsOnSender, c.Nodes[0])
		}
	}
	f.Apply(fsm.DeclareVM{ID: "vm-3", Owner: "ann"})
	e := explained(t, s, "src=198.51.100.9&port=22")
	if c := e.Connections[0]; len(c.Except) != 1 || !strings.Contains(c.Nodes[0].Why, "filter b3") || e.Nodes[0].Why != c.Nodes[0].Why {
		t.Errorf("with another VM, the office meets %q, and the node says %q and %q", c.Except, c.Nodes[0].Why, e.Nodes[0].Why)
	}
}

func TestAFilterThatReturnsShutsOutNoSenderOfANewerOne(t *testing.T) {
	for action, away := range map[string]fsm.Unblock{"undo": {ID: "b1"}, "resume": {ID: "b1", Duration: time.Hour}} {
		f := apitest.NewUpgraded(t, fsm.Format)
		f.RunVM("vm-1", "web", "n1", "192.0.2.1")
		f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
		s := newServer(t, f)
		back := request{method: "POST", path: "/v1/blocks/b1/" + action, body: map[string]string{"resume": "{}"}[action]}
		decode[wire.Block](t, s.do(t, allowSSH(toWeb, ofHotel, "")), 201)
		f.ApplyAsStaff(away)
		decode[wire.Block](t, s.do(t, allowSSH(toAnn, ofOffice, "")), 201)
		if p := decode[wire.Problem](t, s.do(t, back), 409); !strings.Contains(p.Detail, "198.51.100.0/24, which filter b2 allows") {
			t.Errorf("%s: %s", action, p.Detail)
		}
		forced := back
		forced.path += "?force=true"
		if overridden := s.do(t, forced).Header.Values(wire.HeaderOverridden); len(overridden) != 1 {
			t.Errorf("%s: force overrides %q", action, overridden)
		}
		f.ApplyAsStaff(away)
		decode[wire.Block](t, s.do(t, back), 200) // now the account's filter is the older one
	}
}
