package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// supportDesk is a help desk with a caller of the scope support, and a block of each sort that this role must tell apart.
type supportDesk struct {
	helpDesk
	token string
	ids   *strings.Replacer // from names such as UNPAID to the ids of blocks
}

func newSupportDesk(t *testing.T) supportDesk {
	d := supportDesk{helpDesk: newHelpDesk(t)}
	d.token = tokenWith(d.f, fsm.ScopeSupport)
	d.f.Apply(fsm.TouchToken{Name: string(fsm.ScopeSupport)}) // or its first request would propose that in the background
	ids := []string{"UNPAID", "b1"}                           // on the account alice, which has the VMs web and mail
	add := func(name, token, body string) {
		ids = append(ids, name, decode[wire.Block](t, d.post(token, "", body), http.StatusCreated).ID)
	}
	add("ABUSE", adminToken, `{"target":{"vm":"shop"},"reason":"abuse"}`)
	add("LEGAL", adminToken, `{"target":{"vm":"db"},"reason":"legal"}`)
	add("ATTACK", adminToken, `{"target":{"vm":"db"},"reason":"attack"}`)
	add("NETWORK", adminToken, `{"target":{"prefix":"203.0.113.128/25"},"reason":"abuse"}`)
	add("SMTP", adminToken, `{"target":{"all_vms":true},"kind":"ports","ports":["tcp/25"],"direction":"out","force":true}`)
	add("ORDER", adminToken, `{"target":{"all_vms":true},"kind":"ports","ports":["tcp/9001"],"direction":"out","reason":"legal","force":true}`)
	add("OFFICE", operatorToken, `{"target":{"to_vm":"mail"},"except_from":{"prefixes":["203.0.113.1"]},"kind":"ports","ports":["tcp/22"]}`)
	add("FOREIGN", operatorToken, `{"target":{"to_vm":"web"},"from":{"prefixes":["203.0.113.2"]},"reason":"abuse","duration":"1h"}`)
	add("OWN", d.token, `{"target":{"to_vm":"web"},"from":{"prefixes":["203.0.113.3"]},"duration":"1h"}`)
	d.putList("feed", "203.0.113.4")
	d.ids = strings.NewReplacer(ids...)
	return d
}

// try sends a request of the form "METHOD PATH BODY".
func (d supportDesk) try(t *testing.T, token, line string) (status int, body string) {
	t.Helper()
	words := append(strings.SplitN(d.ids.Replace(line), " ", 3), "")
	q := request{method: words[0], path: "/v1" + words[1], body: words[2], token: token}
	if q.method == http.MethodPatch {
		b, _ := d.f.View().Block(strings.TrimPrefix(words[1], "/blocks/"))
		q.header = map[string]string{"If-Match": api.ETag(b.Revision)}
	}
	return d.s.answerTo(t, q)
}

func filterFrom(senders, more string) string {
	return `POST /blocks {"target":{"to_vm":"web"},"from":{"prefixes":["` + strings.ReplaceAll(senders, " ", `","`) + `"]}` + more + "}"
}

func TestWhatSupportMayChange(t *testing.T) {
	for _, line := range []string{
		`DELETE /blocks/UNPAID`, `DELETE /blocks/ABUSE`, `DELETE /blocks/OWN`,
		`POST /blocks/ABUSE/unblock {"note":"clean"}`,
		`POST /blocks/UNPAID/unblock {"duration":"7d"}`,
		`POST /blocks/UNPAID/unblock {"duration":"3d","only":{"vm":"web"}}`,
		`POST /exemptions {"subject":{"account":"alice"},"reason":"unpaid","duration":"3d"}`,
		`POST /exemptions {"subject":{"vm":"web"},"ports":["tcp/25"]}`,
		`POST /exemptions {"subject":{"prefix":"203.0.113.9"},"bans":true,"duration":"1d"}`,
		filterFrom("203.0.114.0/25 203.0.115.0/25 2001:db8:5::/48", `,"duration":"30d"`),
		filterFrom("64:ff9b::cb00:7200/120", `,"duration":"1d","kind":"ports","ports":["tcp/22"]`),
		`PATCH /blocks/OWN {"from":{"prefixes":["203.0.114.0/24"]}}`,
	} {
		d := newSupportDesk(t)
		if status, body := d.try(t, d.token, line); status >= http.StatusMultipleChoices {
			t.Errorf("%s: %d %s", line, status, body)
		}
	}
}

func TestWhatSupportMayNotChange(t *testing.T) {
	d := newSupportDesk(t)
	in := func(days int) string { return time.Now().AddDate(0, 0, days).Format(`"` + time.RFC3339 + `"`) }
	const day = `,"duration":"1d"`
	for _, c := range []struct{ line, why string }{
		{`POST /blocks {"target":{"vm":"web"},"reason":"abuse"` + day + `}`, "block anything but senders"},
		{`POST /blocks {"target":{"prefix":"203.0.113.9"}` + day + `}`, "block anything but senders"},
		{`POST /blocks {"target":{"to_vm":"web"},"from":{"list":"feed"}` + day + `}`, "a list"},
		{`POST /blocks {"target":{"to_vm":"web"},"except_from":{"prefixes":["203.0.113.9"]},"ports":["tcp/80"]` + day + `}`, "close a port"},
		{`POST /blocks {"target":{"to_vm":"mail"},"from":{"prefixes":["203.0.113.1"]}` + day + `}`, "shut out"},
		{filterFrom("203.0.113.9", day+`,"except_from":{"prefixes":["203.0.113.8"]}`), "close a port"},
		{filterFrom("203.0.114.0/23", day), "more than a /24"},
		{filterFrom("203.0.114.0/24 203.0.113.9", day), "more than a /24"},
		{filterFrom("2001:db8::/47", day), "more than a /24"},
		{filterFrom("64:ff9b::/96", day), "more than a /24"},
		{filterFrom("64:ff9b::cb00:0/112", day), "more than a /24"},
		{filterFrom("203.0.113.9", ""), "30 days"},
		{filterFrom("203.0.113.9", `,"duration":"31d"`), "30 days"},
		{filterFrom("203.0.113.9", `,"ends_at":`+in(31)), "30 days"},
		{filterFrom("203.0.113.9", `,"duration":"20d","starts_at":`+in(20)), "30 days"},
		{filterFrom("203.0.113.9", day+`,"reason":"legal"`), "legal"},
		{filterFrom("203.0.113.9", day+`,"confirm_within":"1h"`), "confirm_within"},
		{`PATCH /blocks/OWN {"ends_at":null}`, "30 days"},
		{`PATCH /blocks/OWN {"from":{"prefixes":["203.0.0.0/16"]}}`, "more than a /24"},
		{`PATCH /blocks/OWN {"starts_at":` + in(1) + `}`, "the start"},
		{`PATCH /blocks/OWN {"confirm":true}`, "confirm"},
		{`PATCH /blocks/FOREIGN {"note":"x"}`, "change a block"},
		{`PATCH /blocks/ABUSE {"ends_at":` + in(1) + `}`, "change a block"},
		{`DELETE /blocks/LEGAL`, "reason legal"},
		{`DELETE /blocks/ATTACK`, "reason attack"},
		{`DELETE /blocks/NETWORK`, "neither a VM nor an account"},
		{`DELETE /blocks/FOREIGN`, "another role"},
		{`DELETE /blocks/OFFICE`, "another role"},
		{`DELETE /blocks/SMTP`, "reason manual"},
		{`POST /blocks/LEGAL/unblock {"duration":"1h"}`, "reason legal"},
		{`POST /blocks/LEGAL/unblock?dry_run=true {}`, "reason legal"},
		{`POST /blocks/LEGAL/undo`, "reason legal"},
		{`POST /blocks/ABUSE/undo?force=true`, "force"},
		{`POST /blocks/ABUSE/unblock {"duration":"1h"}`, "for a while"},
		{`POST /blocks/ABUSE/unblock {"at":` + in(1) + `}`, "plan the end"},
		{`POST /blocks/UNPAID/unblock {"duration":"8d"}`, "at most 7d"},
		{`POST /blocks/UNPAID/unblock {"duration":"1d","only":{"prefix":"198.51.100.0/30"}}`, "one VM or account"},
		{`POST /exemptions {"subject":{"vm":"web"},"reason":"unpaid","duration":"8d"}`, "at most 7d"},
		{`POST /exemptions {"subject":{"vm":"db"},"reason":"legal"` + day + `}`, "anything but the reason unpaid"},
		{`POST /exemptions {"subject":{"vm":"db"},"reason":"attack"` + day + `}`, "anything but the reason unpaid"},
		{`POST /exemptions {"subject":{"vm":"web"},"incident":"mail"` + day + `}`, "anything but the reason unpaid"},
		{`POST /exemptions {"subject":{"vm":"web"},"list":"feed"}`, "anything but the reason unpaid"},
		{`POST /exemptions {"subject":{"vm":"web"},"ports":["tcp/25","tcp/9001"]}`, "has the reason legal"},
		{`POST /exemptions {"subject":{"vm":"web"},"ports":["tcp/1-65535"]}`, "no block on all VMs"},
		{`POST /exemptions {"subject":{"prefix":"203.0.113.9"},"ports":["tcp/25"]}`, "anything but bans"},
		{`POST /exemptions {"subject":{"prefix":"203.0.113.8/31"},"bans":true` + day + `}`, "single address"},
		{`POST /exemptions {"subject":{"prefix":"198.51.100.4"},"bans":true` + day + `}`, "address of a VM"},
	} {
		before := d.f.View().Index()
		status, body := d.try(t, d.token, c.line)
		if status < http.StatusBadRequest || !strings.Contains(body, c.why) || d.f.View().Index() != before {
			t.Errorf("%s: %d %s; want a refusal with %q, and no write", c.line, status, body, c.why)
		}
	}
}

func TestWhatSupportMayDoAfterOthers(t *testing.T) {
	const support = ""
	for _, c := range []struct{ first, by, then, why string }{
		{`DELETE /blocks/ABUSE`, support, `POST /blocks/ABUSE/undo`, ""},
		{`DELETE /blocks/ABUSE`, operatorToken, `POST /blocks/ABUSE/undo`, "only they or an admin"},
		{`POST /blocks/UNPAID/unblock {"duration":"3d"}`, operatorToken, `POST /blocks/UNPAID/unblock {"duration":"4d"}`, ""},
		{`POST /blocks/UNPAID/unblock {"duration":"3d"}`, operatorToken, `POST /blocks/UNPAID/unblock {"duration":"1s"}`, "shorten"},
		{`POST /blocks/UNPAID/unblock {"duration":"3d","only":{"vm":"web"}}`, operatorToken,
			`POST /blocks/UNPAID/unblock {"duration":"1s","only":{"vm":"web"}}`, "shorten"},
		{`POST /blocks/UNPAID/unblock {"duration":"3d"}`, support,
			`POST /exemptions {"subject":{"account":"alice"},"reason":"unpaid","duration":"1s"}`, "for longer already"},
		{`PATCH /blocks/OWN {"from":{"prefixes":["203.0.0.0/16"]}}`, operatorToken, `PATCH /blocks/OWN {"ports":["tcp/80"]}`, "more than a /24"},
	} {
		d := newSupportDesk(t)
		if c.by == support {
			c.by = d.token
		}
		if status, body := d.try(t, c.by, c.first); status != http.StatusOK {
			t.Fatalf("%s: %d %s", c.first, status, body)
		}
		if status, body := d.try(t, d.token, c.then); (status == http.StatusOK) != (c.why == "") || !strings.Contains(body, c.why) {
			t.Errorf("%s after %s: %d %s; want %q", c.then, c.first, status, body, c.why)
		}
	}
}

func TestSupportLiftsNoAbuseBlockDuringACaseOfChildAbuse(t *testing.T) {
	for incident, want := range map[string]int{
		`{"vm":"vm-3","kind":"report_child_abuse"}`:                                http.StatusForbidden,
		`{"vm":"other","owner":"bob","kind":"report_child_abuse"}`:                 http.StatusForbidden,
		`{"vm":"vm-3","kind":"report_child_abuse","ended":"2026-01-01T00:00:00Z"}`: http.StatusOK,
		`{"vm":"vm-3","kind":"report_phishing"}`:                                   http.StatusOK,
	} {
		d := newSupportDesk(t)
		d.f.Apply(fsm.DeclareVM{ID: "vm-3", Owner: "bob"})
		d.f.Apply(fsm.PutObject{Kind: "incident", ID: "i1", Data: incident})
		if status, body := d.try(t, d.token, "DELETE /blocks/ABUSE"); status != want {
			t.Errorf("with the incident %s: %d %s", incident, status, body)
		}
	}
}

func TestAPortThatSupportHasOpenedYieldsToALaterLegalBlock(t *testing.T) {
	d := newSupportDesk(t)
	d.try(t, d.token, `POST /exemptions {"subject":{"vm":"web"},"ports":["tcp/25"]}`)
	d.try(t, operatorToken, `POST /exemptions {"subject":{"vm":"mail"},"ports":["tcp/25"]}`)
	smtp, _ := d.f.View().Block(d.ids.Replace("SMTP"))
	legal := d.f.Apply(fsm.AddBlock{Target: smtp.Target, Terms: smtp.Terms, Reason: fsm.ReasonLegal, Force: true}).Block
	for vm, opensLegal := range map[string]bool{"vm-1": false, "vm-2": true} {
		if e := d.f.View().ExemptionsOn(fsm.Target{VM: vm})[0]; !e.AppliesTo(smtp) || e.AppliesTo(legal) != opensLegal {
			t.Errorf("the exemption of %s by %s: %+v", vm, e.Actor, e.From)
		}
	}
}

func timeToPay(subject string) string {
	return `POST /exemptions {"subject":{` + subject + `},"reason":"unpaid","duration":"3d"}`
}

func TestOneSupportLoginChangesSixtyCustomersAnHour(t *testing.T) {
	d := newSupportDesk(t) // whose own filter has counted alice
	servers := []*Server{d.s, newServer(t, d.f)}
	var granted atomic.Int32
	var requests sync.WaitGroup
	for session := range 8 {
		requests.Go(func() {
			for i := range 10 {
				body := fmt.Sprintf(`{"subject":{"account":"c%d-%d"},"reason":"unpaid","duration":"3d"}`, session, i)
				q := request{method: http.MethodPost, path: "/v1/exemptions", body: body, token: d.token}
				if status, _ := servers[session%2].answerTo(t, q); status == http.StatusCreated {
					granted.Add(1)
				}
			}
		})
	}
	requests.Wait()
	if granted.Load() != 59 {
		t.Errorf("%d more customers were changed, want 59", granted.Load())
	}
	for line, refused := range map[string]bool{
		timeToPay(`"vm":"mail"`): false, "DELETE /blocks/OWN": false, // of alice
		timeToPay(`"vm":"shop"`): true, "DELETE /blocks/ABUSE": true, "POST /blocks/ABUSE/unblock {}": true,
		`POST /exemptions {"subject":{"prefix":"203.0.113.9"},"bans":true,"duration":"1d"}`:          true,
		`POST /blocks {"target":{"to_vm":"db"},"from":{"prefixes":["203.0.113.9"]},"duration":"1d"}`: true,
	} {
		if status, body := d.try(t, d.token, line); strings.Contains(body, "60 customers") != refused || !refused && status > http.StatusCreated {
			t.Errorf("%s at the limit: %d %s", line, status, body)
		}
	}
	d.f.Later(time.Hour)
	d.f.Apply(fsm.PutAccount{ID: "alice", Note: "a customer"}) // any command brings the later time into the state
	if status, body := d.try(t, d.token, "DELETE /blocks/ABUSE"); status != http.StatusOK {
		t.Errorf("an hour later: %d %s", status, body)
	}
}

// TestSupportBySingleSignOn: the state has no such users, yet their sessions share one count, and colleagues can lift their filters.
func TestSupportBySingleSignOn(t *testing.T) {
	d, p := newSupportDesk(t), newProvider(t)
	s := newOIDCServer(t, d.f, p, func(o *login.OIDCOptions) { o.Scopes["ops"] = "support" })
	sessions := []*browser{newBrowser(s), newBrowser(s)}
	for _, b := range sessions {
		b.do(t, http.MethodGet, visit(t, b, p), "")
	}
	filter := func(i int) *http.Response {
		body := fmt.Sprintf(`{"target":{"to_account":"c%d"},"from":{"prefixes":["203.0.113.9"]},"duration":"1d"}`, i)
		return sessions[i%2].do(t, http.MethodPost, "/v1/blocks", body)
	}
	var made wire.Block
	for i := range 60 {
		made = decode[wire.Block](t, filter(i), http.StatusCreated)
	}
	d.wantRefusal(filter(60), "oidc:u-17 has changed 60 customers")
	if status, body := d.try(t, d.token, "DELETE /blocks/"+made.ID); status != http.StatusOK {
		t.Errorf("a colleague lifts the filter: %d %s", status, body)
	}
}
