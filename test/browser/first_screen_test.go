package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestSlowTheCustomersFirstScreen opens the page as the demo does. A phone must show what is wrong, and the button, without scrolling.
// The click on it reaches the staff, who unblock the VM.
func TestSlowTheCustomersFirstScreen(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 1, Config: "[customer]\nlisten = \":8443\"\n"})
	link, err := l.OpenCustomerPage(t.Context(), l.Guests()[0], "8443")
	if err != nil {
		t.Fatal(err)
	}
	palisade(t, l, "policy", "set", "reports", "--on", "report_mail", "--mode", "act", "--step", "abused")
	b := open(t, l, "node-1")
	file := filepath.Join(t.TempDir(), "report")
	mail := fmt.Sprintf("From: postmaster@victim.example\r\nSubject: spam from your network\r\n\r\n%s spam from %s\r\n",
		time.Now().Add(time.Second).Format(time.RFC3339), address(t, l, "guest1"))
	if err := os.WriteFile(file, []byte(mail), 0o600); err != nil {
		t.Fatal(err)
	}
	palisade(t, l, "report", "add", file)
	l.Eventually(t, "the staff confirms the case", func() error {
		var cases struct{ Items []struct{ ID string } }
		if err := l.Call(t.Context(), "node-1", "GET", "/v1/incidents", nil, &cases); err != nil || len(cases.Items) == 0 {
			reports, _ := l.Palisade(t.Context(), "report", "ls")
			return fmt.Errorf("no case (%w): %s", err, reports)
		}
		return l.Call(t.Context(), "node-1", "POST", "/v1/incidents/"+cases.Items[0].ID+"/confirm", nil, nil)
	})
	l.Eventually(t, "the policy blocks while the case is open", func() error {
		var r wire.Restriction
		err := l.Call(t.Context(), "node-1", "GET", "/v1/restriction?vm=guest1", nil, &r)
		if d := r.Details; err == nil && (d.State != wire.VerdictRestricted || d.Active[0].Ends != "incident") {
			return fmt.Errorf("%+v", d)
		}
		return err
	})
	staffPage := b.base
	b.base = link
	b.size(390, 844, true)
	for language, title := range map[string]string{"en": "can't send mail, because it sent spam", "ru": "потому что рассылал спам"} {
		b.scheme(language == "ru")
		b.go_("?lang=" + language)
		b.until("the button is above a browser's bars", says("h3", title)+
			` && document.querySelector('button').getBoundingClientRect().bottom < 640`)
		b.fits("the customer's page", 390)
	}

	b.go_("?lang=en")
	b.click("I have fixed it")
	b.until("the click has arrived", `document.querySelector('h1') && !document.querySelector('button')`)
	b.base = staffPage
	b.size(1440, 900, false)
	b.go_("/")
	b.login("operator")
	b.until("it needs a person", says("[data-need=fixed]", "says that guest1 is fixed"))
	b.visit("/blacklist")
	b.until("no end is promised", says("tr[data-block]", "as long as its policy responds"))
	b.visit("/")
	b.click("Unblock guest1")
	b.until("the dialog says what ends", says("dialog[open]", "outgoing mail is closed"))
	b.confirm("Unblock")
	b.until("the line is gone", `!document.querySelector('[data-need=fixed]')`)
	b.base = link
	b.go_("?lang=en")
	b.until("the customer is online", says("h1", "guest1 is online."))
}
