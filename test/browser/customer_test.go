package browser

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/calendar"
	"github.com/palisade/palisade/test/rig"
)

// saved clicks a button, and returns the text of the file that the page then saves.
func (b *tab) saved(button string) (text string) {
	b.t.Helper()
	b.js(`(window.saved = undefined, URL.createObjectURL = file => (file.text().then(text => window.saved = text), '#'),
		HTMLAnchorElement.prototype.click = function () { if (this.isConnected) HTMLElement.prototype.click.call(this) }, true)`, new(bool))
	b.click(button)
	b.until("a file is saved", `window.saved`)
	b.js(`window.saved`, &text)
	return text
}

// invoiceFile returns the file to which the page of bills links.
func (b *tab) invoiceFile() (text string) {
	b.t.Helper()
	b.js(`(window.saved = undefined,
		fetch(document.querySelector('[data-bills] a[download]').href).then(r => r.text()).then(text => window.saved = text), true)`, new(bool))
	b.until("the file has come", `window.saved`)
	b.js(`window.saved`, &text)
	return text
}

func palisade(t *testing.T, l *rig.Rig, args ...string) {
	t.Helper()
	if _, err := l.Palisade(t.Context(), args...); err != nil {
		t.Fatal(err)
	}
}

// TestSlowASupportCall does what a call about one customer needs, each within its limit of clicks.
func TestSlowASupportCall(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 3})
	calendar.AvoidMonthEnd() // all traffic must be in one period
	palisade(t, l, "vm", "set", "guest1", "--owner", "acme")
	palisade(t, l, "vm", "set", "guest2", "--owner", "=1+1")
	b := open(t, l, "node-1")
	b.login("operator")
	b.until("nothing needs anybody", says("[data-needs]", "No active alerts"))
	palisade(t, l, "block", "add", "guest1", "--reason", "abuse", "--note", "ticket 4711", "--wait")
	palisade(t, l, "block", "add", "acme", "--account", "--reason", "unpaid", "--at", "monday 9:00")
	answered := says("[data-verdict]", "for abuse") + " && " + says("[data-verdict]", "ticket 4711")

	b.job("to say why a customer is offline", 2, func() {
		b.click("Accounts")
		b.click("acme")
		b.until("the page begins with the answer", answered+" && "+says("[data-cause=planned]", "Mon, "))
	})
	b.click("Set a traffic quota")
	b.click("Save")
	b.until("the quota says what its sum lacks", says("[data-quota]", "of 1 TB used")+" && "+
		says("[data-quota] .muted[data-counted-since]", "Counted since"))
	b.axe(axe(t), "an account")
	b.fitsPhone("an account")

	b.size(390, 700, true)
	b.visit("/vms/" + id(t, l, "guest1"))
	b.until("a phone shows the answer without scrolling",
		answered+" && "+says("[data-headline]", "Cut off")+` && document.querySelector('[data-verdict] button').getBoundingClientRect().bottom < 640`)
	b.size(1280, 900, false)
	b.press("b")
	b.until("the dialog has the VM of the page", says("dialog [data-target]", "guest1"))
	b.press(kb.Escape)

	b.visit("/")
	installed, err := l.Reinstall(t.Context(), "guest1")
	if err != nil {
		t.Fatal(err)
	}
	b.until("the page asks", says("[data-need=successor]", "the account acme"))
	b.job("to accept a reinstalled VM", 1, func() { b.click("Accept: guest1") })
	l.Eventually(t, "the new VM has the owner and the block", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), installed.VM)
		if err == nil && (vm.Owner != "acme" || !vm.Blocked) {
			err = fmt.Errorf("it has the owner %q, and is blocked: %t", vm.Owner, vm.Blocked)
		}
		return err
	})

	f := l.Flows(t)
	f.Passing(f.UDP("guest2", "guest3"))
	now := time.Now().UTC()
	last := now.AddDate(0, 0, -now.Day()).Format("2006-01")
	b.job("to find last month's traffic", 2, func() {
		b.click("Bills")
		b.click("Last month")
		b.until("the month is shown", fmt.Sprintf(`document.querySelector('[data-bills=%q]')`, last))
		if got := b.invoiceFile(); !strings.Contains(got, "allowance,added,used,excess") {
			t.Errorf("the file has %q", got)
		}
	})
	b.click("Bills")
	b.until("this month has the traffic of the customer", says("[data-bills]", "=1+1"))
	b.axe(axe(t), "the bills")
	if got := b.invoiceFile(); !strings.Contains(got, "\n'=1+1,,,") {
		t.Errorf("the file has %q", got)
	}
	palisade(t, l, "account", "set", "acme", "--name", "Roadrunner Ltd")
	b.write("main input[type=search]", "roadrunner"+kb.Enter)
	b.until("the filter finds an account by its name", `location.search.includes('account=acme')`)
	b.fitsPhone("the bills")
	b.size(1280, 900, false)
	b.click("Accounts")
	b.until("the accounts are listed", says("main table", "=1+1")+` && !document.querySelector('[data-bills]')`)
	if got := b.saved("Save as CSV"); !strings.Contains(got, `"'=1+1"`) {
		t.Errorf("the file of accounts has %q", got)
	}

	b.job("to block by keyboard", 0, func() {
		b.press("b")
		b.write("#block-target", "guest3")
		b.until("it is offered", says("#target-hits [role=option][aria-selected=true]", "guest3"))
		b.press(kb.Enter)
		b.until("it is chosen", says("dialog [data-target]", "guest3"))
		b.run("press Ctrl+Enter", chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(input.ModifierCtrl)))
		b.until("it is in force", `document.querySelector('dialog[open] [data-receipts=complete]')`)
	})
	b.quiet()
}

// TestSlowTheNightLeavesItsLines: without a quorum, the login says what is wrong. Afterwards the time line has the killed agents.
func TestSlowTheNightLeavesItsLines(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 3, GuestsPerNode: -1})
	l.Eventually(t, "all nodes vote", func() error {
		out, err := l.Palisade(t.Context(), "node", "ls", "--json")
		if err == nil && strings.Count(strings.ReplaceAll(out, " ", ""), `"voter":true`) != 3 {
			err = fmt.Errorf("%s", out)
		}
		return err
	})
	for _, node := range []string{"node-2", "node-3"} {
		if err := l.KillAgent(t.Context(), node, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, l, "node-1")
	l.Eventually(t, "node-1 has lost the others", func() error {
		s, err := l.Clients["node-1"].Status(t.Context())
		if err == nil && (s.Quorum || s.Counts.Alive > 1) {
			err = fmt.Errorf("%d are alive", s.Counts.Alive)
		}
		return err
	})
	b.write("#user", "operator")
	b.write("#password", "a stranger's guess")
	b.press(kb.Enter)
	b.until("a stranger learns nothing", says("[role=alert]", "password is wrong"))
	b.js(`(e => (e.value = '', true))(document.querySelector('#password'))`, new(bool))
	b.write("#password", password)
	b.press(kb.Enter)
	b.until("a user learns what to do", says("[role=alert]", "reaches 1 of the 3 nodes with a vote, and needs 2"))

	for _, node := range []string{"node-2", "node-3"} {
		if err := l.LaunchAgent(t.Context(), node); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the leader has written it down", func() error {
		var got struct{ Items []struct{ Type string } }
		err := l.Clients["node-1"].Get(t.Context(), "/v1/timeline", nil, &got)
		if err == nil && strings.Count(fmt.Sprint(got), "agent_killed") != 2 {
			err = fmt.Errorf("%v", got)
		}
		return err
	})
	b = open(t, l, "node-1")
	b.login("operator")
	b.click("Activity")
	b.until("the page has both", `document.querySelectorAll('[data-moment=agent_killed]').length === 2`)
	b.quiet()
}

// TestSlowATabOutlivesAnUpgrade: the new version has other files, so the part of the page that the tab asks for is gone.
func TestSlowATabOutlivesAnUpgrade(t *testing.T) {
	b := open(t, lab(t), "node-1")
	b.login("viewer")
	b.js(`(() => {
		const real = fetch, index = new Promise(done => window.answer = () => done(new Response('another build')));
		window.fetch = (to, how) => to === '/' ? index : real(to, how);
		return window.old = true;
	})()`, new(bool))
	h := b.hold("*/assets/Settings-*.js", fetch.RequestStageRequest)
	loads := make(chan struct{}, 100)
	chromedp.ListenTarget(b.ctx, func(ev any) {
		if _, loaded := ev.(*page.EventLoadEventFired); loaded {
			loads <- struct{}{}
		}
	})
	b.click("Settings")
	h.release(fetch.FulfillRequest(h.next("the page asks for its old part"), 404))
	b.until("the page says that a part is missing", says("[role=alert]", "could not be loaded"))
	b.js(`(setTimeout(window.answer, 100), true)`, new(bool))
	select { // nothing can be evaluated while the tab loads
	case <-loads:
	case <-time.After(patience):
		t.Fatal("the tab does not load the page anew")
	}
	b.until("it has the page that was asked for", `!window.old && document.querySelector('#s-vms')`)
	if len(loads) > 0 {
		t.Errorf("it has loaded the page %d more times", len(loads))
	}
}

func TestSlowAnEmptyPageOfBillsOffersToCount(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 2, Config: "[customer]\nlisten = \":8443\"\n"})
	admin := map[string]string{"scope": "admin", "password": password}
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/admin", admin, nil); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/vms/" + id(t, l, "guest1"))
	b.until("the VM's page says how to count", says("[data-billed]", "palisade quota count on"))
	b.click("Bills")
	b.until("nothing is counted", says("[data-bills]", "not counted now"))
	b.click("Count traffic")
	b.until("the offer is gone", "!("+says("[data-bills]", "not counted now")+")")
	f := l.Flows(t)
	f.Passing(f.UDP("guest1", "guest2"))
	palisade(t, l, "quota", "set", "guest1", "10kB")
	palisade(t, l, "quota", "set", "guest2", "1kB")
	l.Eventually(t, "both are near their quotas", func() error {
		out, err := l.Palisade(t.Context(), "quota", "ls", "--near")
		if err == nil && strings.Count(out, "guest") != 2 {
			err = fmt.Errorf("the list is %s", out)
		}
		return err
	})
	b.visit("/")
	b.until("the page is left", `!document.querySelector('[data-bills]')`)
	b.visit("/bills")
	b.until("the higher share is first", says("[data-near] tbody tr", "guest2"))
	b.lookAtDays(l)
}
