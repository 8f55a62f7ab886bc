package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// refusal returns what the fleet remembers of the last sync's refusals.
func (s *syncing) refusal() string {
	for run := range syncstate.Runs(s.f.View()) {
		return run.Refusal
	}
	return ""
}

func (s *syncing) rename(id, name string) {
	vm, _ := s.f.View().VM(id)
	s.f.Apply(fsm.ObserveVM{ID: id, Name: name, Kind: vm.Kind, Node: vm.Node, Phase: fsm.PhaseRunning, NICs: vm.NICs, Epoch: vm.Epoch})
}

// Each export names web, mail and shop. It is sent while web and db are blocked, with leave to lift everything.
func TestSyncReadsExports(t *testing.T) {
	for name, c := range map[string]struct{ query, text string }{
		"mysql -NB, two columns": {"", "web\t1\nmail\t2\nshop\t3\nNULL\t4\n"},
		"mysql -B":               {"", "vm\nweb\nmail\nNULL\nshop\n"},
		"mysql -t":               {"", "+------+\n| x    |\n+------+\n| web  |\n| mail |\n| shop |\n| NULL |\n+------+\n4 rows in set (0.00 sec)\n"},
		"mysql -Nt":              {"", "+------+---+\n| web  | 7 |\n| mail | 8 |\n| shop | 9 |\n+------+---+\n"},
		"INTO OUTFILE":           {"", "7\tweb\n8\tmail\n9\tshop\n10\t\\N\n"},
		"psql":                   {"", " id | host \n----+------\n  7 | web\n  8 | mail\n  9 | shop\n 10 | \n(4 rows)\n\n"},
		"psql, one column":       {"", "  x   \n------\n web\n mail\n shop\n(3 rows)\n"},
		"sqlite3 -box":           {"", "┌──────┬───┐\n│  a   │ b │\n├──────┼───┤\n│ web  │ 7 │\n│ mail │ 8 │\n│ shop │ 9 │\n└──────┴───┘\n"},
		"Markdown":               {"", "| VM | due |\n|:--|--:|\n| web | 7 |\n| mail | 8 |\n| shop | 9 |\n"},
		"Excel, an empty column": {"", "\ufeffweb;\r\nmail;\r\nshop;\r\n;\r\n"},
		"Excel with a header":    {"", "sep=;\nHost name;Amount\nweb;7,50\nmail;8,00\nshop;1.200,00\n"},
		"CSV with quotes":        {"", "\"Client\",\"VM\"\n\"Smith, \"\"Al\"\"\",\"web\"\n\"two\nlines\",mail\nc,\"shop\"\n"},
		"comments":               {"", "# unpaid\n-- of today\nweb # invoice 7\nmail\nshop\n"},
		"a column by its name":   {"column=Unpaid", "unpaid,other\nweb,db\nmail,db\nshop,db\n"},
		"a column by its number": {"column=2", "db,web\ndb,mail\ndb,shop\n"},
		"only debtors":           {"", "vm,domainstatus,status\nweb,Suspended,Active\nmail,Suspended,Active\nshop,Terminated,Closed\n"},
		"overdue invoices":       {"", "vm,status,invoice\nweb,Active,Unpaid\nmail,Active,Overdue\nshop,Active,Unpaid\n"},
		"a client called Active": {"", "vm,name\nweb,Active\nmail,Bob\nshop,Cy\n"},
		"names beside numbers":   {"", "vm_id,hostname\n101,web\n102,mail\n103,shop\n"},
		"ids with owners":        {"by=id&column=vm&owner_column=client", "vm,client\nvm-1,7\nvm-2,8\nvm-3,NULL\n"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSyncing(t)
			s.put("", "web", "db")
			if r := s.put("allow_lifting=9&"+c.query, c.text); r.Refused != 0 || s.refusal() != "" {
				t.Errorf("%+v: %s", r, s.refusal())
			}
			s.want("vm-1 vm-2 vm-3")
		})
	}
}

func TestSyncChangesNothingByAFileThatIsNotUnderstood(t *testing.T) {
	for name, c := range map[string]struct{ query, text, says string }{
		"an error of MySQL":      {"", "------\nselect vm from service\n------\n\nERROR 1146 (42S02) at line 1: no table\n", "line 5 is an error message"},
		"an error after a part":  {"", "web\nmail\nERROR 2013 (HY000): Lost connection\n", "line 3 is an error message"},
		"a web page":             {"", "<html>\n<title>502</title>\n", "line 1 is an error message"},
		"an error for accounts":  {"names=account", "Access denied for user\n", "1 of 1 lines name nothing"},
		"the wrong column":       {"", "1001\n1002\n1003\n", "3 of 3 lines name nothing"},
		"the same, as accounts":  {"names=account", "1001\n1002\n1003\n", "3 of 3 lines name nothing"},
		"domains in place of VM": {"", "a.example.org\nb.example.org\n", "2 of 2 lines name nothing"},
		"columns by spaces":      {"", "web 1\nmail 2\nshop\n", "Line 1: "},
		"two columns with VMs":   {"", "web,db\nmail,shop\n", "column 1 (web) and column 2 (db) have names"},
		"no column with VMs":     {"", "7,a\n8,b\n", "none has anything that the fleet knows"},
		"a missing column":       {"column=vm", "host,due\nweb,7\n", `there is no column "vm"`},
		"a table of services": {"by=id", "service,vm,state\n17,vm-1,Suspended\n18,vm-2,Active\n",
			`line 3 has "Active" in column 3 "state", but a sync blocks all of column 2 "vm"`},
		"also with a column":     {"column=vm", "vm,domainstatus\nmail,Active\n", `column 2 "domainstatus"`},
		"or without a header":    {"", "web\tSuspended\nmail\tActive\n", `line 2 has "Active" in column 2`},
		"or with yes and no":     {"", "vm,suspended\nweb,1\nmail,0\n", `line 3 has "0" in column 2 "suspended"`},
		"VMs in another column":  {"", "vm,backup\nwww,mail\n", `in column 2 "backup" (mail), but the header points to column 1 "vm"`},
		"accounts in another":    {"names=account", "invoice,client\n1001,\n", `points to column 2 "client"`},
		"ids without the prefix": {"by=id", "1\n2\n", "as in vm-1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSyncing(t)
			s.put("", "web", "db")
			p := decode[wire.Problem](t, s.send(422, "allow_lifting=9&"+c.query, c.text), 422)
			if !strings.Contains(p.Detail, c.says) || !strings.Contains(p.Detail, "nothing was changed") || s.refusal() != p.Detail {
				t.Errorf("%s; the fleet remembers %q", p.Detail, s.refusal())
			}
			s.want("vm-1 vm-4")
			if s.put("", "web", "db"); s.refusal() != "" {
				t.Errorf("after a clean run: %s", s.refusal())
			}
		})
	}
}

// A list from billing may also have the domain of each suspended web hosting.
func TestSyncIsNotStoppedByDomains(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web", "db")
	if r := s.put("", "a.example.org", "b.example.org", "c.example.org", "web"); r.Refused != 3 || r.Lifted != 1 {
		t.Errorf("%+v", r)
	}
	if !strings.HasPrefix(s.refusal(), "3 lines are refused, first line 1: ") {
		t.Error(s.refusal())
	}
}

func TestSyncOfAccounts(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "Acme, Inc."})
	s.f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "acct-2"})
	if r := s.put("names=account", "account", "Acme, Inc.", "NULL", "acct-2", "acct-9"); r.Refused != 0 {
		t.Errorf("%+v", r)
	}
	s.want("account Acme, Inc. account acct-2 account acct-9")
	if r := s.put("names=account", "debtors", "Acme, Inc.", "acct-2", "acct-9", "Query OK"); r.Refused != 2 || r.Blocked != 0 {
		t.Errorf("with an unknown header: %+v", r)
	}
}

// Customers choose the names of their VMs, and clients are numbered like VMs.
func TestSyncRefusesALineWithTwoMeanings(t *testing.T) {
	s := newSyncing(t)
	s.f.RunVM("pve-142", "vm-1", "n1", "198.51.100.5")
	s.f.RunVM("pve-143", "198.51.100.2", "n1", "198.51.100.6")
	s.f.RunVM("pve-144", "NULL", "n1", "198.51.100.7")
	s.f.Apply(fsm.DeclareVM{ID: "vm-4", Owner: "142"})
	if r := s.put("", "vm-1", "198.51.100.2", "142", "NULL"); r.Refused != 4 {
		t.Errorf("%+v", r)
	}
	s.want("")
	for _, c := range [][3]string{
		{"by=id", "vm-1", "vm-1"}, {"by=name", "vm-1", "pve-142"}, {"by=address", "198.51.100.2", "vm-2"},
		{"names=account", "142", "account 142"},
	} {
		s.put(c[0], c[1])
		s.want(c[2])
		s.put("allow_lifting=1", "")
	}
}

func TestANameLikeAHeaderIsRefusedOnlyInTheFirstLineAndOnlyIfItIsNew(t *testing.T) {
	s := newSyncing(t)
	s.rename("vm-1", "server")
	if r := s.put("", "server", "mail"); r.Refused != 1 {
		t.Errorf("in the first line: %+v", r)
	}
	s.want("vm-2")
	for _, lines := range [][]string{{"mail", "server"}, {"server", "mail"}} {
		if r := s.put("", lines...); r.Refused != 0 {
			t.Errorf("%q: %+v", lines, r)
		}
		s.want("vm-1 vm-2")
	}
}

func TestSyncRefusesAVMOfAnotherOwner(t *testing.T) {
	s := newSyncing(t)
	s.f.RunVM("vm-5", "web", "n1", "198.51.100.5")
	for id, owner := range map[string]string{"vm-1": "7", "vm-2": "8", "vm-5": "9"} {
		s.f.Apply(fsm.DeclareVM{ID: id, Owner: owner})
	}
	const query = "by=name&column=1&owner_column=2&allow_lifting=9"
	if r := s.put(query, "web,7", "mail,7", "shop,7"); r.Refused != 1 || !strings.Contains(s.refusal(), `vm-2 belongs to account "8", not to "7"`) {
		t.Errorf("%+v: %s", r, s.refusal())
	}
	s.want("vm-1 vm-3")
	s.put(query, "web,9") // 7 has paid
	s.want("vm-5")
}

func TestABlockStaysWhileItsLineIsThere(t *testing.T) {
	s := newSyncing(t)
	s.put("", "web", "mail")
	s.rename("vm-1", "free at last")
	if r := s.put("allow_lifting=9", "web", "mail"); r.Kept != 2 {
		t.Errorf("%+v", r)
	}
	s.rename("vm-3", "web") // another customer takes the name
	if r := s.put("allow_lifting=9", "web", "mail"); r.Refused != 1 {
		t.Errorf("%+v", r)
	}
	s.want("vm-1 vm-2")
	s.put("allow_lifting=9", "db", "MAIL (since May)") // a line that is not understood is not a missing line
	s.want("vm-2 vm-4")
}

func TestSyncRemovesDoubles(t *testing.T) {
	s := newSyncing(t)
	for _, more := range []string{`,"duration":"1h"`, "", "", `,"kind":"reject"`} {
		body := `{"target":{"vm":"web"},"reason":"unpaid"` + more + `}`
		decode[wire.Block](t, s.s.do(t, request{method: "POST", path: "/v1/blocks", body: body, token: operatorToken}), 201)
	}
	r := s.put("", "web")
	if lifted := api.Each(r.Results, func(r wire.BulkResult) string { return r.Block.ID }); !slices.Equal(lifted, []string{"b1", "b3"}) {
		t.Errorf("lifted %q", lifted)
	}
}

func TestSyncsAtOnceTakeEffectOneAfterTheOther(t *testing.T) {
	for round := range 20 {
		s := newSyncing(t)
		if round%2 == 1 { // the first sync of a caller takes another way
			s.put("", "")
		}
		var all sync.WaitGroup
		for _, list := range []string{"web\nmail", "mail\nshop", "mail\nshop"} {
			all.Go(func() {
				res := s.s.do(t, request{method: "PUT", path: "/v1/sync/unpaid?allow_lifting=9", body: list, token: operatorToken})
				if res.Body.Close(); res.StatusCode != http.StatusOK {
					t.Errorf("%q: %s", list, res.Status)
				}
			})
		}
		all.Wait()
		if blocked := s.blocked(); blocked != "vm-1 vm-2" && blocked != "vm-2 vm-3" {
			t.Fatalf("blocked are %q", blocked)
		}
	}
}

// More blocks than one object can describe, and then fewer again.
func TestSyncRemembersManyLines(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(shared.BillingRates.Put(api.BillingLimit, shared.BillingRate{AccountsPerHour: 9999}, nil))
	var lines []string
	for i := range 3000 {
		lines = append(lines, fmt.Sprintf("198.18.%d.%d", i>>8, i&255))
	}
	for _, n := range []int{len(lines), 5} {
		s.put("names=prefix&allow_lifting=9999", lines[:n]...)
		if state := syncstate.Read(s.f.View(), "token:staff", "unpaid"); len(state.Lines) != n {
			t.Errorf("%d of %d lines are remembered", len(state.Lines), n)
		}
	}
	if n := len(slices.Collect(s.f.View().Objects("sync-lines"))); n != 1 {
		t.Errorf("%d objects are left", n)
	}
}

func TestSyncNamesAVMThatIsNotCutOff(t *testing.T) {
	for _, line := range []string{"web", "alice"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, "n2")
			f.RunVM("vm-1", "web", "n2", "198.51.100.1")
			f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "alice"})
			f.Set(func() { f.Peers["n2"].Open = "its interface is on a network that this node can't enforce" })
			s := &syncing{t, f, newServer(t, f)}
			for range 2 { // also if the block is kept
				r := decode[wire.SyncResult](t, s.send(202, "wait=enforced&timeout=100ms", line), 202)
				if len(r.NotCutOff) != 1 || r.NotCutOff[0].VM != "vm-1" {
					t.Errorf("%s: %+v", line, r)
				}
			}
		})
	}
}

func TestARespelledAccountKeepsItsBlock(t *testing.T) {
	for cell, account := range map[string]string{"1.043": "1043", "1044.0": "1044", "42": "0042", "1.23457E+11": "123456789012"} {
		s := newSyncing(t)
		s.put("names=account", "a1", "a2", account)
		if r := s.put("names=account&allow_lifting=9", "a1", "a2", cell); r.Refused != 1 || r.Blocked+r.Lifted != 0 {
			t.Errorf("%s: %+v", cell, r)
		}
	}
}

func TestAColumnOfAccountsDoesNotWinOverOneOfVMs(t *testing.T) {
	s := newSyncing(t)
	s.f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "ann"})
	const table = "client,vm\nann,deleted\n"
	s.send(422, "", table).Body.Close()
	s.want("")
	if r := s.put("names=account", table); !slices.Equal(r.IgnoredColumns, []string{"vm"}) {
		t.Errorf("the ignored columns are %q", r.IgnoredColumns)
	}
	s.want("account ann")
}
