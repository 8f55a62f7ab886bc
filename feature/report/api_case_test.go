package report

import (
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/internal/customers"
)

func TestStaffCorrectACaseWhenTheyConfirmIt(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		r := b.add(phishing + " hxxp://wrong.example/")
		confirm := "/v1/incidents/" + r.Case + "/confirm"
		shown := func() string { return strings.Join(customers.PagesOf(b.View(), r.Case), " ") }
		b.call(http.MethodPost, confirm, `{"kind":"malware","urls":["hxxp://right[.]example/a"]}`, nil)
		later, other := b.add("malware at 192.0.2.1, 1999-12-31T23:00:00Z hxxp://later.example/"), b.add(phishing)
		if i := b.caseOf(r); i.Kind != "report_malware" || !i.Founded() || later.Case != r.Case || other.Case == r.Case {
			t.Errorf("the case %s is %+v; later reports have joined %s and %s", r.Case, i, later.Case, other.Case)
		}
		if b.call(http.MethodGet, "/v1/reports/"+r.ID, "", &r); r.Kind != "malware" || shown() != "hxxp[:]//right[.]example/a" {
			t.Errorf("the report's kind is %s, and the customer is shown %q", r.Kind, shown())
		}
		if b.call(http.MethodPost, confirm, `{"urls":[]}`, nil); shown() != "" {
			t.Errorf("an empty list leaves %q", shown())
		}
		if code := b.call(http.MethodPost, confirm, `{"kind":"mail"}`, nil); code != http.StatusConflict {
			t.Errorf("%d for changing the kind under a running policy", code)
		}
	})
}

func TestAWrongCorrectionConfirmsNothing(t *testing.T) {
	inBed(t, func(t *testing.T, b *bed) {
		b.add("malware at 192.0.2.1, 1999-12-31T23:00:00Z")
		for report, bodies := range map[string][]string{
			phishing: {`{"kind":"malware"}`, `{"kind":"child_abuse"}`, `{"urls":["a.example"]}`, `{"urls":["http://%"]}`},
			"CSAM at 192.0.2.1, 1999-12-31T23:00:00Z": {`{"kind":"other"}`, `{"urls":["http://a.example"]}`},
		} {
			r := b.add(report)
			for _, body := range bodies {
				code := b.call(http.MethodPost, "/v1/incidents/"+r.Case+"/confirm", body, nil)
				if i := b.caseOf(r); code/100 != 4 || i.Founded() {
					t.Errorf("%s: %d, and the case is %+v", body, code, i)
				}
			}
		}
	})
}
