package report

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const asNotice = `{"address":"192.0.2.1","at":"1999-12-31T23:00:00Z","kind":"child_abuse"}`

func TestALaterNoticeStaysUrgent(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		first := b.add("CSAM at 192.0.2.1, 1999-12-31T23:00:00Z")
		b.call(http.MethodPost, "/v1/incidents/"+first.Case+"/confirm", "", nil)
		second := b.add("More CSAM at 192.0.2.1, 1999-12-31T23:00:00Z")
		time.Sleep(2 * time.Minute)
		var waiting reportList
		if b.call(http.MethodGet, "/v1/reports?waiting=true", "", &waiting); waiting.Total != 1 || waiting.Items[0].ID != second.ID {
			t.Errorf("these wait: %+v", waiting)
		}
		b.call(http.MethodPost, "/v1/reports/"+second.ID+"/dismiss", "", nil)
		if b.call(http.MethodGet, "/v1/reports?waiting=true", "", &waiting); waiting.Total != 0 || b.caseOf(second).Ended != nil {
			t.Errorf("%d wait, and the case is %+v", waiting.Total, b.caseOf(second))
		}
	})
}

func TestAnUrgentNoticeDoesNotExpire(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		r := b.add("We found CSAM")
		b.call(http.MethodPatch, settingsPath, `{"keep_days":1}`, nil)
		time.Sleep(25 * time.Hour)
		if _, text := b.as("root", http.MethodGet, "/v1/reports/"+r.ID+"/original"); text != "We found CSAM\n" {
			t.Error(text)
		}
	})
}

func TestADecisionWithdrawsPages(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		const text = "phishing at 192.0.2.1, 1999-12-31T23:00:00Z hxxp://a.example/"
		b.add(text + "kept")
		for _, c := range []struct{ page, action, body string }{
			{"kept again", "/dismiss", ""}, {"a", "/dismiss", ""}, {"b", "/assign", asNotice},
			{"c", "/assign", `{"address":"192.0.2.2","at":"1999-12-31T23:00:00Z"}`},
		} {
			r := b.add(text + c.page)
			b.call(http.MethodPost, "/v1/reports/"+r.ID+c.action, c.body, nil)
			pages, _ := fsmtest.GetObject[customers.Pages](b.View(), customers.KindPages.Name(), r.Case)
			if strings.Join(pages.URLs, " ") != "http://a.example/kept" {
				t.Errorf("%+v leaves %q", c, pages.URLs)
			}
		}
	})
}

func TestAnAssignedNoticeConcealsItsWholeMail(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		path := "/v1/reports/" + b.add("From: a@example.net\nSubject: SECRET\n\nip;note\n192.0.2.1;data:image/png,QUJD\n192.0.2.2;ROW").ID
		b.call(http.MethodPost, path+"/assign", asNotice, nil)
		if _, list := b.as("staff", http.MethodGet, "/v1/reports"); strings.Contains(list, "SECRET") {
			t.Error(list)
		}
		if _, text := b.as("root", http.MethodGet, path+"/original"); strings.Contains(text, "QUJD") || !strings.Contains(text, "ROW") {
			t.Error(text)
		}
	})
}

func TestACustomerDoesNotAccuseHimself(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.Apply(fsmtest.PutObject(shared.NotifyRules.Name(), "r", map[string][]string{"owners": {"alice"}, "recipients": {"a"}}, 0))
		b.Apply(fsmtest.PutObject(shared.Recipients.Name(), "a", map[string]string{"channel": "email", "address": "alice@example.net"}, 0))
		for address, want := range map[string]string{"192.0.2.1": "unclear", "192.0.2.3": "not_measurable"} {
			if r := b.add("From: alice@example.net\n\n" + logLine(address, time.Minute)); r.Result != want {
				t.Errorf("%+v, want %s", r, want)
			}
		}
	})
}

func TestADecisionWithoutAResultMustBeRepeated(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		r := b.add("buy watches")
		for name, reply := range map[string]*decided{"no reply": nil, "an empty reply": {}} {
			synctest.Wait()
			topic, answer := askDecide.By(func(context.Context, decision) *decided { return reply })
			b.answers[topic] = answer
			if code, text := b.as("root", http.MethodPost, "/v1/reports/"+r.ID+"/dismiss"); code != http.StatusServiceUnavailable ||
				!strings.Contains(text, "did not answer; try again") {
				t.Errorf("%s: %d %s", name, code, text)
			}
		}
	})
}
