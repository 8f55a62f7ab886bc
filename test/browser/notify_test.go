package browser

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/test/rig"
)

// TestAnAdminSetsWhoIsTold adds a recipient and a rule on the page. The fleet has no mail server yet: the page says what is missing, why
// the test message was not sent, and which message waits after an incident.
func TestAnAdminSetsWhoIsTold(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/messages")
	b.until("the page says that nobody is told", `document.querySelector('[data-missing]')`)
	b.click("Add a recipient")
	b.write("#n-id", "nightdesk")
	b.write("#n-address", "ann@example.com")
	b.click("Save")
	b.until("the recipient is listed", `document.querySelector('[data-recipients="1"]')?.innerText.includes('ann@example.com')`)
	b.click("Add an alert")
	b.write("#r-id", "night")
	b.until("the recipient and the main events are chosen", `document.querySelectorAll('dialog input:checked').length === 3`)
	b.click("Save")
	b.until("the rule is listed in words", `document.querySelector('[data-rules="1"]')?.innerText.includes('Attack or abuse')`)
	b.click("Send a test nightdesk")
	b.until("the page says why the test was not sent", `document.body.innerText.includes('The test notification to nightdesk was not sent')`)
	b.until("the test is in the delivery log", says("[data-message=failed]", "Test"))
	mails(t, l, "guest2", "guest4")
	b.until("a message waits, with the reason", `document.querySelector('[data-message=waiting] .warn')?.innerText.length > 10`)
	b.size(660, 740, false)
	b.until("the recipient's name is on one line in a narrow table",
		`document.querySelector('[data-message] strong').getClientRects().length === 1`)
	b.size(360, 740, true)
	b.fits("/messages", 360)
	b.size(1440, 900, false)
	b.click("Delete night")
	b.click("Delete")
	b.until("the rule is gone", `document.querySelector('[data-rules="0"]') && !document.querySelector('dialog')`)
	b.forgetMessages("nightdesk") // otherwise the fleet would go on reporting that a message could not be sent
	b.click("Delete nightdesk")
	b.click("Delete")
	b.until("the recipient is gone", `document.querySelector('[data-recipients="0"]')`)
	b.quiet()
}

// forgetMessages clicks "Forget" on each unsent message to a recipient. The fleet is shared, so incidents of earlier tests can add
// messages to the list.
func (b *tab) forgetMessages(recipient string) {
	b.t.Helper()
	for more := true; more; {
		b.until("a message can be forgotten", "window.forgotten = "+button("Forget "+recipient))
		b.js("(window.forgotten.click(), true)", new(bool))
		b.click("Forget")
		b.until("the message is gone", `!window.forgotten.isConnected && !document.querySelector('dialog')`)
		b.js(`!!document.querySelector('[aria-label="Forget `+recipient+`"]')`, &more)
	}
}

// startMattermost starts a stand-in for Mattermost outside of the fleet, and returns the address of a webhook. The server refuses that
// webhook until right is set.
func startMattermost(t *testing.T, l *rig.Rig) (hook string, right *atomic.Bool) {
	t.Helper()
	right = &atomic.Bool{}
	var listener net.Listener
	outside, _ := l.Ends(t, fleet.Outside)
	err := (nstest.NS{Name: outside.Netns}).Do(func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(l.OutsideAddresses()[0].String(), "8065"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !right.Load() {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, `{"id":"web.incoming_webhook.invalid.app_error","message":"Invalid webhook."}`)
			return
		}
		_, _ = io.WriteString(w, "ok")
	})}
	go func() { _ = s.Serve(listener) }()
	t.Cleanup(func() { _ = s.Close() })
	return "http://" + listener.Addr().String() + "/hooks/canary0123456789", right
}

// TestAnAdminAddsAChat pastes the address of a webhook that the server refuses at first. When the server accepts it, the chat is saved,
// with a rule that sends it alerts.
func TestAnAdminAddsAChat(t *testing.T) {
	l := lab(t)
	hook, right := startMattermost(t, l)
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/messages")
	b.click("Add a chat")
	b.choose("#c-service", "telegram")
	b.until("the form asks for the id of the chat", `document.querySelector('#c-chat')`)
	b.choose("#c-service", "mattermost")
	b.write("#c-given", hook)
	b.click("Save and send a test")
	b.until("the form says what the server answered", `document.querySelector('dialog [role=alert]')?.innerText.includes('Invalid webhook')`)
	var setup struct{ Recipients []any }
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/notify", nil, &setup); err != nil || len(setup.Recipients) > 0 {
		t.Errorf("a cancelled form would leave %v: %v", setup.Recipients, err)
	}
	right.Store(true)
	b.click("Save and send a test")
	b.until("the test arrives", `!document.querySelector('dialog')`)
	b.until("there is one recipient, without its secret",
		`document.querySelector('[data-recipients="1"]')?.innerText.includes('/hooks/xxxxx')`)
	b.until("it is told of alerts", `document.querySelector('[data-rules="1"]')?.innerText.includes('Attack or abuse')`)
	for _, table := range []string{"rules", "recipients"} {
		b.click("Delete mattermost")
		b.click("Delete")
		b.until("it is gone from the "+table, `document.querySelector('[data-'+'`+table+`'+'="0"]') && !document.querySelector('dialog')`)
	}
	b.quiet()
}
