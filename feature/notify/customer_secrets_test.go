package notify

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/customer"
	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/feature/notify/internal/customermail"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// customerBed reads all that reaches the customer bob: mails, page and notifications.
type customerBed struct {
	*accountBed
	answers map[string]fsm.Answerer
	pageURL string
	planner customermail.Planner
}

func newCustomerBed(t *testing.T) *customerBed {
	b := &customerBed{accountBed: newAccountBed(t, "bob")}
	b.Apply(shared.CustomerMails.Put("fleet", shared.CustomerMail{From: "support@example.net", Name: "Example"}, nil))
	parts := customer.New().New(b.node)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	feature.Find[feature.CustomerSite](parts.Extras).Customers.Listener, b.answers = listener, parts.Answers
	server, err := httpapi.New(api.Options{Backend: b, Routes: parts.Routes,
		Customers: feature.Find[feature.CustomerSite](parts.Extras).Customers})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(ctx, nil, nil) // it ends with the context
	}()
	t.Cleanup(func() { cancel(); <-done })
	const site = "https://status.example.net"
	r := httptest.NewRequest(http.MethodPut, "/v1/customer-site", strings.NewReader(`{"name":"Example","url":"`+site+`"}`))
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	server.Handler().ServeHTTP(w, r)
	link, err := customers.NewLink(b.View(), b.node.Secrets, "bob", time.Now())
	if err != nil {
		t.Fatal(err, w.Body)
	}
	b.pageURL = strings.Replace(link.URL, site, "http://"+listener.Addr().String(), 1)
	return b
}

func (b *customerBed) Ask(ctx context.Context, _ string, q fsm.Query) (fsm.Report, error) {
	report := featuretest.Answer(ctx, b.answers, q)
	report.Enforced = b.View().Index()
	return report, nil
}

// read returns the new mails, the page, and the new events of the webhook.
func (b *customerBed) read() (mails, page, events string) {
	var mailTexts, eventTexts strings.Builder
	for more, now := true, b.now; more; now = now.Add(time.Minute) {
		plan := b.planner.Plan(b.View(), now)
		for _, op := range plan.Ops {
			b.Apply(op)
		}
		for _, m := range plan.Mails {
			if m.Account == "bob" {
				mailTexts.WriteString(customermail.Compose(b.View(), m, "").Text)
			}
		}
		more = plan.More
	}
	b.term.run(3 * time.Second)
	for _, m := range b.messages() {
		_, text := write(b.sender("n1").withLinks(b.View(), &m.Message), &Recipient{})
		eventTexts.WriteString(text)
		b.Apply(kindMessage.Delete(m.ID, 0))
	}
	mails, events = mailTexts.String(), eventTexts.String()
	res, err := http.Get(b.pageURL)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		b.t.Fatalf("%s: %s", res.Status, body)
	}
	_, page, _ = strings.Cut(string(body), "<main>")
	return mails, page, events
}

// suspect opens a case of child abuse against bob. It ends at the given time, unless that is nil.
func (b *customerBed) suspect(began time.Time, ended *time.Time) {
	i := incident.Incident{VM: "b1", Owner: "bob", Kind: "report_child_abuse", Began: began, Ended: ended, Case: &incident.Case{}}
	b.Apply(shared.Incidents.Put("c1", i, nil))
}

func TestMailsPageAndNotificationsKeepTheSameSecrets(t *testing.T) {
	now := time.Now()
	starts, returns, ends := now.AddDate(2, 0, 0), now.AddDate(4, 0, 0), now.AddDate(6, 0, 0)
	inYear := func(text string, at time.Time) bool { return strings.Contains(text, at.Format("2006-")) }
	open := func(b *customerBed) { b.suspect(now.Add(-time.Hour), nil) }
	closed := func(days int) func(*customerBed) {
		return func(b *customerBed) { b.suspect(now.AddDate(0, -1, 0), new(now.AddDate(0, 0, -days))) }
	}
	account := fsm.Target{Account: "bob"}
	for name, c := range map[string]struct {
		block  fsm.AddBlock
		before func(*customerBed)
		want   customers.Secrecy
	}{
		"abuse":                   {fsm.AddBlock{Reason: "abuse"}, nil, customers.Public},
		"abuse, no mail":          {fsm.AddBlock{Reason: "abuse", MailCustomer: "no"}, nil, customers.Unannounced},
		"unpaid, no mail":         {fsm.AddBlock{Reason: "unpaid", MailCustomer: "no"}, nil, customers.Unannounced},
		"from a kernel":           {fsm.AddBlock{Reason: "abuse", Note: "carried over from a kernel"}, nil, customers.Unannounced},
		"legal":                   {fsm.AddBlock{Reason: "legal"}, nil, customers.Confidential},
		"legal, no mail":          {fsm.AddBlock{Reason: "legal", MailCustomer: "no", Target: account}, nil, customers.Confidential},
		"legal, with a mail":      {fsm.AddBlock{Reason: "legal", MailCustomer: "yes"}, nil, customers.Public},
		"for child abuse":         {fsm.AddBlock{Reason: "abuse", Incident: "report_child_abuse"}, nil, customers.Confidential},
		"a suspect":               {fsm.AddBlock{Reason: "abuse", MailCustomer: "yes"}, open, customers.Confidential},
		"a suspect's account":     {fsm.AddBlock{Reason: "abuse", Target: account}, open, customers.Confidential},
		"a suspect's debt":        {fsm.AddBlock{Reason: "unpaid"}, open, customers.Unannounced},
		"6 days after their case": {fsm.AddBlock{Reason: "abuse"}, closed(6), customers.Confidential},
		"8 days after their case": {fsm.AddBlock{Reason: "abuse"}, closed(8), customers.Public},
	} {
		t.Run(name, func(t *testing.T) {
			b := newCustomerBed(t)
			if c.before != nil {
				c.before(b)
			}
			public, explained := c.want == customers.Public, c.want != customers.Confidential
			// A block that is not in force is told by all three with its date, or leaves no trace in any.
			wantPlan := func(step string, date time.Time) {
				mails, page, events := b.read()
				for route, text := range map[string]string{"mails": mails, "page": page, "notifications": events} {
					told := public || explained && step == "paused" && route == "notifications" // of the lift, but not of the return
					if inYear(text, date) != public || strings.Contains(text, "restrict") != told {
						t.Errorf("%s: want it in the %s: %t\n%s", step, route, public, text)
					}
				}
			}
			op := c.block
			if op.Target != account {
				op.Target.VM = "b1"
			}
			op.StartsAt, op.EndsAt = starts, ends
			b.Apply(fsm.LiftBlock{ID: b.Apply(op).Block.ID})
			if _, _, events := b.read(); (events != "") != public {
				t.Errorf("canceled: want a notification: %t\n%s", public, events)
			}

			id := b.Apply(op).Block.ID
			wantPlan("planned", starts)

			b.Apply(fsm.PatchBlock{ID: id, StartsAt: &now})
			mails, page, events := b.read()
			why := english()["why "+op.Reason]
			if !strings.Contains(page, "All network traffic is blocked.") || strings.Contains(page, "is online") {
				t.Errorf("in force: the page hides the effect\n%s", page)
			}
			if strings.Contains(page, why) != explained || inYear(page, ends) != explained {
				t.Errorf("in force: want the reason and the end on the page: %t\n%s", explained, page)
			}
			if strings.Contains(page, "<button") != (explained && op.Reason == "abuse") {
				t.Errorf("in force: the button is wrong\n%s", page)
			}
			if strings.Contains(mails, why) != public || (mails != "") != public || (events != "") != explained {
				t.Errorf("in force: want a mail: %t, and a notification: %t\n%s\n%s", public, explained, mails, events)
			}

			b.Apply(fsm.Unblock{ID: id, Until: returns})
			wantPlan("paused", returns)

			b.Apply(fsm.LiftBlock{ID: id})
			if _, page, _ = b.read(); strings.Contains(page, "Exempt") != public {
				t.Errorf("lifted: want the rest of the pause on the page: %t\n%s", public, page)
			}
		})
	}
}

func TestACustomerWhoWasNotifiedOfASecretBlockIsNotifiedOfItsPause(t *testing.T) {
	returns := time.Now().AddDate(4, 0, 0)
	for _, target := range []fsm.Target{{VM: "b1"}, {Prefix: netip.MustParsePrefix("192.0.2.0/29")}} {
		b := newCustomerBed(t)
		id := b.Apply(fsm.AddBlock{Target: target, MailCustomer: "no", Force: true}).Block.ID
		b.read()
		b.Apply(fsm.Unblock{ID: id, Until: returns})
		if _, _, events := b.read(); events == "" || strings.Contains(events, returns.Format("2006-")) {
			t.Errorf("%s: want the lift without the block's return in %q", target, events)
		}
	}
}

func TestACaseOfChildAbuseChangesNothingThatTheSuspectHasSeen(t *testing.T) {
	b := newCustomerBed(t)
	b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "b1"}, Reason: "abuse"})
	b.suspect(time.Now().Add(time.Minute), nil)
	b.Later(time.Hour)
	b.Apply(fsm.AddBlock{Target: fsm.Target{AllVMs: true}, Terms: fsm.Terms{Kind: fsm.Limit, Rate: fsm.Rate{Bits: 1e9}},
		StartsAt: b.now.AddDate(0, 1, 0)})
	if _, page, _ := b.read(); !strings.Contains(page, english()["why abuse"]) || !strings.Contains(page, "1 Gbit/s") {
		t.Errorf("the page lacks the reason of an older block, or a planned rule for all customers\n%s", page)
	}
}

func TestASecretPlanDoesNotShowThroughOtherThings(t *testing.T) {
	b1, later := fsm.Target{VM: "b1"}, time.Now().AddDate(2, 0, 0)
	for name, c := range map[string]struct {
		ops    []fsm.Op
		secret string
	}{
		"an absent VM": {[]fsm.Op{
			fsm.AddBlock{Target: b1, Reason: "legal", StartsAt: later}, fsm.ObserveVM{ID: "b1", Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1},
		}, "192.0.2.2"},
		"a network whose first VM is alice's": {[]fsm.Op{
			fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("192.0.2.0/29")}, Reason: "legal", StartsAt: later, Force: true},
		}, "restrict"},
		"an exemption without a block": {[]fsm.Op{
			fsm.GrantExemption{Subject: b1, From: fsm.Cause{Reason: "legal"}, Duration: time.Hour},
		}, "xempt"},
		"an exemption from a public block too": {[]fsm.Op{
			fsm.AddBlock{Target: fsm.Target{Account: "bob"}, Reason: "abuse", Duration: time.Hour},
			fsm.AddBlock{Target: b1, Reason: "abuse", MailCustomer: "no", StartsAt: later},
			fsm.GrantExemption{Subject: b1, From: fsm.Cause{Reason: "abuse"}, Duration: 24 * time.Hour},
		}, later.Format("2006-")},
	} {
		b := newCustomerBed(t)
		for _, op := range c.ops {
			b.Apply(op)
		}
		if mails, page, events := b.read(); strings.Contains(mails+page+events, c.secret) {
			t.Errorf("%s: %q is in\n%s\n%s\n%s", name, c.secret, mails, page, events)
		}
	}
}
