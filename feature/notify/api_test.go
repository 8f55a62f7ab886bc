package notify

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestBadInputIsExplained(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	mail := func(url, from string) Gateway { return Gateway{URL: url, From: from} }
	for _, c := range []struct {
		path string
		body any
		want string
	}{
		{"gateways/g", mail("mail.example.com", "a@example.com"), "body.url"},
		{"gateways/g", mail("ftp://mail.example.com", "a@example.com"), "body.url"},
		{"gateways/g", mail("smtp://mail.example.com", "Ann"), "body.from"},
		{"gateways/g", mail("smtp://a:canary@%zz", "a@example.com"), "body.url"},
		{"gateways/g", mail("gammu://n9", ""), "no node n9"},
		{"gateways/g", mail("https://sms.example.com/?key=canary", ""), "{text}"},
		{"gateways/g", mail("smtp://u:canary@mail.example.com?auth=magic", "a@example.com"), "CRAM-MD5"},
		{"gateways/g", mail("smpp://u:canary@sms.example.com?alphabet=klingon", ""), "latin1"},
		{"gateways/a b", mail("smtp://mail.example.com", "a@example.com"), "path.id"},
		{"recipients/x", Recipient{Channel: "fax", Address: "1"}, "body.channel"},
		{"recipients/x", Recipient{Channel: channel.Email, Address: "Ann <ann@example.com>"}, "body.address"},
		{"recipients/x", Recipient{Channel: channel.Email, Address: "ann@example.com\r\nBcc: b@example.com"}, "body.address"},
		{"recipients/x", Recipient{Channel: channel.SMS, Address: "0151 1234"}, "country code"},
		{"recipients/x", Recipient{Channel: channel.SMS, Address: "+4915112345678", TimeZone: "Mars"}, "body.time_zone"},
		{"recipients/x", Recipient{Channel: channel.Webhook, Address: "file:///etc/passwd", Secret: testSecret}, "body.address"},
		{"recipients/x", Recipient{Channel: channel.Webhook, Address: "https://example.com/"}, "whsec_"},
		{"recipients/x", Recipient{Channel: channel.Webhook, Address: "https://example.com/", Secret: "canary"}, "whsec_"},
		{"rules/x", Rule{Events: []string{"everything"}, Recipients: []string{"ann"}}, "incident:mail"},
		{"rules/x", Rule{Events: []string{"incident:spam"}, Recipients: []string{"ann"}}, "syn_flood, "},
		{"rules/x", Rule{Events: []string{"incident"}, Recipients: []string{"bob"}}, "no recipient bob"},
		{"rules/x", Rule{Events: []string{"incident"}, Recipients: []string{"ann"}, Days: "weekend"}, "sat,sun"},
		{"rules/x", Rule{Events: []string{"incident"}, Recipients: []string{"ann"}, Hours: "8-20"}, "08:00-20:00"},
		{"rules/x", Rule{Events: []string{"incident"}, Recipients: []string{"ann"}, Hours: "8-24:00"}, "8-24:00"},
	} {
		status, text := b.call(http.MethodPut, "/v1/notify/"+strings.ReplaceAll(c.path, " ", "%20"), c.body)
		if status != http.StatusUnprocessableEntity || !strings.Contains(text, c.want) || strings.Contains(text, "canary") {
			t.Errorf("%s %+v: %d %s, want %q", c.path, c.body, status, text, c.want)
		}
	}
	if status, text := b.call(http.MethodDelete, "/v1/notify/recipients/ann", nil); status != http.StatusConflict ||
		!strings.Contains(text, "rule ann") {
		t.Errorf("delete a recipient that a rule names: %d %s", status, text)
	}
	if status, text := b.call(http.MethodPost, "/v1/notify/recipients/bob/test", nil); status != http.StatusNotFound {
		t.Errorf("a test message to a recipient that does not exist is answered %d %s", status, text)
	}
}

// TestARuleThatMatchesNothingHasAWarning: a rule is not refused if it names an account, node or caller that does not exist, because that
// may be added later.
func TestARuleThatMatchesNothingHasAWarning(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident:mail")
	b.RunVM("101", "shop", "n1", "192.0.2.7")
	b.Apply(fsm.DeclareVM{ID: "101", Owner: "acct"})
	rule := Rule{Events: []string{"block_set:unpaid", "block_lifted:copyright", "problem:disk_full"}, Recipients: []string{"ann"}}
	rule.Owners, rule.Nodes, rule.By = []string{"acct"}, []string{"n1"}, []string{"user", "token:root"}
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "101"}, Reason: "copyright"})
	b.set("rules/right", rule)
	if _, text := b.call(http.MethodGet, "/v1/notify", nil); strings.Contains(text, "warning") {
		t.Errorf("a right rule has a warning: %s", text)
	}
	rule.Owners, rule.Nodes, rule.By = []string{"acct", "acc"}, []string{"n9"}, []string{"user:nobody", "staff"}
	rule.Events = []string{"block_set:unpayed", "problem:disk_ful"}
	b.set("rules/wrong", rule)
	const want = `"warning":"there is no block with the reason unpayed, no known problem disk_ful, no VM of the account acc, ` +
		`no node n9, no caller user:nobody, no caller staff"`
	if _, text := b.call(http.MethodGet, "/v1/notify", nil); !strings.Contains(text, want) {
		t.Errorf("%s lacks %s", text, want)
	}
}

func TestAddressesAreTakenAsTheyAreCopied(t *testing.T) {
	b := newBed(t)
	for _, c := range [][3]string{
		{channel.SMS, "+49 (0)151 1234-5678", "+4915112345678"},
		{channel.SMS, "\u202a+49\u00a0151\u202f12345678\u202c", "+4915112345678"},
		{channel.SMS, "\u200e0049 151/12345678 ", "+4915112345678"},
		{channel.Email, "ann@bücher.example", "ann@bücher.example"},
	} {
		b.set("recipients/ann", Recipient{Channel: c[0], Address: c[1]})
		if to, _ := fsmtest.GetObject[Recipient](b.View(), kindRecipient.Name(), "ann"); to.Address != c[2] {
			t.Errorf("%q became %q, want %q", c[1], to.Address, c[2])
		}
	}
}

func TestTheNumberOfObjectsIsLimited(t *testing.T) {
	b := newBed(t)
	for i := range maxChannels {
		b.set(fmt.Sprint("gateways/g", i), Gateway{URL: "smtp://mail.example.com", From: "a@example.com"})
	}
	if status, text := b.call(http.MethodPut, "/v1/notify/gateways/more",
		Gateway{URL: "smtp://mail.example.com", From: "a@example.com"}); status != http.StatusConflict {
		t.Errorf("%d %s", status, text)
	}
	b.set("gateways/g7", Gateway{URL: "smtp://other.example.com", From: "a@example.com"})
}

// The answer to a malformed request must not repeat the request, because programs may write the answer into their logs.
func TestARefusalRepeatsNoSecret(t *testing.T) {
	b := newBed(t)
	long := strings.Repeat("x", 2000)
	for path, body := range map[string]any{
		"gateways/url":       Gateway{URL: "smtp://a:canary@mail.example.com/" + long, From: "a@example.com"},
		"gateways/body":      Gateway{URL: "https://sms.example.com", Body: "password=canary" + long},
		"gateways/unknown":   map[string]string{"url": "smtp://mail.example.com", "password": "canary"},
		"recipients/address": Recipient{Channel: channel.Webhook, Address: "https://a:canary@example.com/" + long},
		"recipients/secret":  Recipient{Channel: channel.Webhook, Address: "https://example.com/", Secret: "canary" + long},
	} {
		status, text := b.call(http.MethodPut, "/v1/notify/"+path, body)
		if status != http.StatusUnprocessableEntity || strings.Contains(text, "canary") {
			t.Errorf("%s: %d %s", path, status, text)
		}
	}
}

// Secrets enter the log sealed, and no answer has them.
func TestSecretsAreSealed(t *testing.T) {
	b := newBed(t)
	const whole = "https://sms.example.com/send?key=canary1&to={to}&text={text}"
	b.set("gateways/sms", Gateway{URL: whole})
	b.set("gateways/mail", Gateway{URL: "smtp://a@example.com:canary2@mail.example.com", From: "a@example.com"})
	b.set("recipients/billing", Recipient{Channel: channel.Webhook, Address: "https://x:canary3@example.com/?canary4", Secret: testSecret})
	_, text := b.call(http.MethodGet, "/v1/notify", nil)
	all := []string{text}
	for _, c := range b.Proposals() {
		all = append(all, fmt.Sprintf("%+v", c.Op))
	}
	for o := range b.View().Objects(kindRecipient.Name()) {
		all = append(all, o.Data)
	}
	text = strings.Join(all, "\n")
	if strings.Contains(text, "canary") || strings.Contains(text, testSecret[10:]) ||
		!strings.Contains(text, "https://sms.example.com/send?xxxxx") {
		t.Error(text)
	}

	// An object that is written back as the API shows it keeps its secrets.
	b.set("gateways/sms", Gateway{URL: "https://sms.example.com/send?xxxxx", Expect: "OK"})
	b.set("recipients/billing", Recipient{Channel: channel.Webhook, Address: "https://x:xxxxx@example.com/?xxxxx", Language: "ru"})
	g, _ := fsmtest.GetObject[sealedChannel](b.View(), kindChannel.Name(), "sms")
	r, _ := fsmtest.GetObject[sealedRecipient](b.View(), kindRecipient.Name(), "billing")
	if u, err := feature.OpenURL(b.node.Secrets, sealChannel, "sms", g.url()); u != whole || err != nil || g.Expect != "OK" {
		t.Errorf("the gateway is %q, %v, %+v", u, err, g)
	}
	if u, err := feature.OpenURL(b.node.Secrets, sealAddress, "billing", r.url()); u != "https://x:canary3@example.com/?canary4" ||
		err != nil {
		t.Errorf("the webhook is %q, %v", u, err)
	}
	if key, err := r.key(b.node.Secrets, "billing"); len(key) != 32 || err != nil || r.Language != "ru" {
		t.Errorf("its key has %d bytes, %v", len(key), err)
	}

	// The same is true of a body, which the API hides as a whole.
	b.set("gateways/sms", Gateway{URL: "https://sms.example.com/send?xxxxx", Body: `{"login":"canary5","to":"{to}","text":"{text}"}`})
	b.set("gateways/sms", Gateway{URL: "https://sms.example.com/send?xxxxx", Body: "xxxxx", Expect: "OK"})
	g, _ = fsmtest.GetObject[sealedChannel](b.View(), kindChannel.Name(), "sms")
	body, err := g.body(b.node.Secrets, "sms")
	if !strings.Contains(body, "canary5") || err != nil || g.Body != feature.Hidden || g.Expect != "OK" {
		t.Errorf("the body is %q, %v, %+v", body, err, g)
	}
	for _, c := range b.Proposals() {
		if text := fmt.Sprintf("%+v", c.Op); strings.Contains(text, "canary") {
			t.Error(text)
		}
	}
	other := Gateway{URL: "https://sms.example.com/send", Body: "xxxxx"}
	if status, text := b.call(http.MethodPut, "/v1/notify/gateways/new", other); status != http.StatusUnprocessableEntity {
		t.Errorf("a new gateway with the body xxxxx, for which nothing is stored, is answered %d %s", status, text)
	}
	for _, other := range []Gateway{
		{URL: "https://elsewhere.example.com/send?xxxxx"}, {URL: "https://elsewhere.example.com/send", Body: "xxxxx"},
	} {
		if status, text := b.call(http.MethodPut, "/v1/notify/gateways/sms", other); status != http.StatusUnprocessableEntity {
			t.Errorf("%+v gets the secrets of another server: %d %s", other, status, text)
		}
	}
}

func TestHoursMayEndAt24(t *testing.T) {
	b := newBed(t)
	b.tell("ann", "incident")
	b.set("rules/late", Rule{Events: []string{"incident"}, Recipients: []string{"ann"}, Hours: "22:00-24:00"})
	if _, text := b.call(http.MethodGet, "/v1/notify", nil); !strings.Contains(text, `"22:00-00:00"`) {
		t.Errorf("the rule does not end at midnight: %s", text)
	}
}
