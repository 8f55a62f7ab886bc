package httpapi

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// namedBy returns what a text names, in a short form: a question mark follows what the caller must confirm, and a minus precedes what is
// unknown.
func namedBy(t *testing.T, s *Server, text, token string) string {
	t.Helper()
	body := fmt.Sprintf(`{"text": %q}`, text)
	found := decode[wire.Named](t, s.do(t, request{method: "POST", path: "/v1/search", body: body, token: token}), 200)
	var out []string
	for _, i := range found.Items {
		name := i.Target.String()
		if !i.Sure {
			name += "?"
		}
		out = append(out, name)
	}
	for _, u := range found.Unknown {
		out = append(out, "-"+u)
	}
	return strings.Join(out, " ")
}

func TestATextNamesWhatToBlock(t *testing.T) {
	f := newFleet(t)
	f.Form()
	f.RunVM("vm-1", "web-1", "n1", "192.0.2.7")
	f.RunVM("vm-2", "mail", "n1", "192.0.2.70", "2001:db8::2")
	f.Apply(fsm.DeclareVM{ID: "vm-1", Owner: "acct-1"})
	f.Apply(fsm.DeclareVM{ID: "vm-2", Owner: "acct-2"})
	f.Apply(fsm.PutAccount{ID: "acct-3", Note: "pays late"})
	const token = "billing-secret-0123456789"
	f.Apply(fsm.CreateToken{Name: "whmcs", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte(token))})
	s := newServer(t, f)
	vm, _ := f.View().VM("vm-2")
	mac := vm.NICs[0].MAC.String()
	for text, want := range map[string]string{
		"acct-1\nacct-2\r\nacct-3\nacct-4\n":               "acct-1 acct-2 acct-3 -acct-4",
		"acct-1, acct-2;mail\tvm-1":                        "acct-1 acct-2 vm-2 vm-1",
		"192[.]0[.]2[.]7":                                  "vm-1",
		"hxxp://192.0(dot)2.7/login.php":                   "vm-1",
		"192.0.2.7:25":                                     "vm-1",
		"[2001:db8::2]:443":                                "vm-2",
		"2001:db8::2: many packets":                        "vm-2",
		strings.ToUpper(strings.ReplaceAll(mac, ":", "-")): "vm-2",
		"02:00:00:00:99:99":                                "-02:00:00:00:99:99",
		"192.0.2.0/24":                                     "192.0.2.0/24?",
		"Hello,\nyour server 192.0.2.7 sends mail to 203.0.113.9 since 12:30:05.\nThanks":    "vm-1? vm-2? 203.0.113.9?",
		"Dec 23 00:10:11 fw kernel: IN=br0 SRC=192.0.2.70 DST=198.51.100.3 PROTO=TCP DPT=25": "vm-2? 198.51.100.3?",
		"client=unknown[192.0.2.7], helo=<web-1>, from acct-1":                               "vm-1 acct-1?",
		"nothing that we know of is in this text":                                            "",
	} {
		if got := namedBy(t, s, text, ""); got != want {
			t.Errorf("%q names %q, want %q", text, got, want)
		}
	}
	if got := namedBy(t, s, "192.0.2.7\nacct-2\n203.0.113.9\n"+mac, token); got != "vm-1? acct-2? -203.0.113.9 -"+mac {
		t.Errorf("billing finds %q", got)
	}
	f.Apply(fsm.Network{Prefix: mustPrefix(t, "192.0.2.0/24")}.Put())
	if got := namedBy(t, s, "192.0.2.7", ""); got != "vm-1?" {
		t.Errorf("a private address names %q", got)
	}
	decode[wire.Problem](t, s.do(t, request{method: "POST", path: "/v1/search", body: `{"text": ""}`}), 422)
}

func TestAnAttackLogDoesNotSelectItsVictim(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "guest2", "n1", "192.0.2.7")
	s := newServer(t, f)
	for _, line := range []string{
		"Dec 29 13:00:10 kernel: IN=eth0 SRC=203.0.113.%d DST=192.0.2.7 PROTO=TCP DPT=22\n",
		"Dec 29 13:00:10 guest2 sshd[911]: Failed password for root from 203.0.113.%d port 4711 ssh2\n",
	} {
		var log strings.Builder
		for i := range 20 {
			fmt.Fprintf(&log, line, 100+i)
		}
		found := decode[wire.Named](t, s.do(t, request{method: "POST", path: "/v1/search", body: fmt.Sprintf(`{"text": %q}`, &log)}), 200)
		wrong := func(i wire.NamedThing) bool { return i.Sure || i.Outside == (i.Target.VM == "vm-1") }
		if len(found.Items) != 21 || slices.ContainsFunc(found.Items, wrong) {
			t.Errorf("%q: %+v", line, found.Items)
		}
	}
}

func TestATextIsNotGuessedAt(t *testing.T) {
	f := newFleet(t)
	for id, name := range map[string]string{"443": "web-1", "250": "web-2", "17": "web-3", "142": "my server"} {
		f.RunVM(id, name, "n1")
	}
	f.Apply(fsm.DeclareVM{ID: "443", Owner: "142"})
	f.Apply(fsm.DeclareVM{ID: "250", Owner: "Acme Hosting, Inc."})
	s := newServer(t, f)
	const invoices = "Invoice\tVM\tAmount\n17\t443\t250\n18\tweb-9\t17\n"
	for text, want := range map[string]string{
		"connect to port 443 failed\nstatus=sent (250 Ok)": "443? 250?",
		"443, 250":                            "443? 250?",
		"443\r\n250\r\n":                      "443 250",
		"port 443 of web-1":                   "443",
		"142":                                 "142? 142?",
		"Acme Hosting, Inc.\nweb-3":           "Acme Hosting, Inc. 17",
		"spam from (my server), please look.": "142",
		invoices:                              "17? 443? 250?",
	} {
		if got := namedBy(t, s, text, ""); got != want {
			t.Errorf("%q names %q, want %q", text, got, want)
		}
	}
	search := func(text string, column, status int) wire.Named {
		body := fmt.Sprintf(`{"text": %q, "column": %d}`, text, column)
		return decode[wire.Named](t, s.do(t, request{method: "POST", path: "/v1/search", body: body}), status)
	}
	want := wire.NamedThing{
		Text: "443", Context: "17 443 250", Target: wire.Target{VM: "443"}, Name: "web-1", Owner: "142", VMs: 1, Sure: true,
	}
	found := search(invoices, 2, 200)
	if !slices.Equal(found.Items, []wire.NamedThing{want}) || !slices.Equal(found.Unknown, []string{"web-9"}) ||
		found.Columns[1] != (wire.TextColumn{Number: 2, Name: "VM", Example: "443"}) {
		t.Errorf("%+v", found)
	}
	search(invoices, 4, 422)
}

func TestVMsAreNamedWhereverTheyAreListed(t *testing.T) {
	f := newFleet(t)
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.RunVM("vm-2", "db", "n1", "192.0.2.8")
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	s := newServer(t, f)
	all := decode[wire.Overview](t, s.do(t, request{path: "/v1/overview?vms=true"}), 200).VMs
	if len(all) != 2 || all[0].Name != "web" || all[0].Level != "full" || all[1].Name != "db" || all[1].Level != "" || all[1].Node != "n1" {
		t.Errorf("the overview has %+v", all)
	}
	if short := decode[wire.Overview](t, s.do(t, request{path: "/v1/overview"}), 200); short.VMs != nil {
		t.Errorf("without being asked it has %+v", short.VMs)
	}
	trial := decode[wire.Preview](t,
		s.do(t, request{method: "POST", path: "/v1/blocks?dry_run=true", body: `{"target": {"prefix": "192.0.2.0/28"}}`}), 200)
	if trial.Impact == nil || strings.Join(trial.Impact.Names, " ") != "web db" {
		t.Errorf("a preview names %+v", trial.Impact)
	}
}
