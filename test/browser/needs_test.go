package browser

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/rig"
)

// TestSlowMailIsClosedForAllButOne closes a port for all VMs and exempts an account. Then a form must not overwrite a colleague's quota,
// and a line that one user has seen must be hidden for another.
func TestSlowMailIsClosedForAllButOne(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: 1})
	admin := map[string]string{"scope": "admin", "password": password}
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/admin", admin, nil); err != nil {
		t.Fatal(err)
	}
	palisade(t, l, "vm", "set", "guest1", "--owner", "acme")
	b := open(t, l, "node-1")
	b.login("admin")
	const adminPages = `['/backups', '/access', '/audit'].filter(to => document.querySelector('.rail [href="' + to + '"]')).join()`
	b.until("the menu is short", `document.querySelectorAll('.rail a').length <= 13 && `+adminPages+` === '/backups,/access,/audit'`)
	b.click("Blocks")
	b.click("Blocks on all VMs")
	b.click("Close a port for all")
	b.click("Close it now")
	b.until("it is listed", says("[data-all-vms]", "tcp/25"))
	b.visit("/accounts/acme")
	b.until("the headline has it", says("[data-headline]", "outgoing mail is closed"))
	b.until("the fleet's default is not a warning", `document.querySelector('[data-headline] [data-look=ok]')`)
	b.until("the block has its button", says("[data-cause] button", "Add an exemption"))
	b.click("Add an exemption")
	b.click("Save")
	b.until("the account is exempt", `document.querySelector('[data-verdict=online]') && `+says("[data-exemptions]", "acme closed ports tcp/25"))

	for _, step := range []struct{ button, size string }{{"Set a traffic quota", "2"}, {"Change the quota", "3"}} {
		b.click(step.button)
		b.until("the form is open", `document.querySelector('#q-size')`)
		palisade(t, l, "quota", "set", "acme", step.size+"TB", "--account")
		b.until("the page has the colleague's quota", says("[data-quota]", "of "+step.size+" TB"))
		b.click("Save")
		b.until("it is refused", `document.querySelector('dialog[open] .notice.bad')`)
		b.click("Cancel")
	}
	b.changeThresholds(l)
	b.click("Activity")
	b.until("the time line has both", says("[data-moment=quota]", "acme was set to 3 TB")+" && "+says("[data-moment=exception]", "acme"))
	b.visit("/audit")
	b.until("the audit log names the actions", says("main", "Create traffic quota")+" && "+says("main", "Update traffic quota"))
	b.until("a quota's row links to its account", `[...document.querySelectorAll('tr')].some(r =>
		r.innerText.includes('traffic quota') && r.querySelector('a[href="/accounts/acme"]'))`)

	callAPI(t, l, "PUT", "/v1/users/ann", map[string]any{"scope": "viewer", "password": password, "change_password": true})
	b.click("Users")
	b.click("Edit ann")
	b.until("the form shows that she must choose a password", `document.querySelector('#u-change:checked:disabled')`)
	b.click("Cancel")

	colleague := open(t, l, "node-1")
	colleague.login("operator")
	colleague.until("an operator has neither users nor the audit", adminPages+` === '/backups'`)
	b.visit("/")
	report := func(text string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "report")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		palisade(t, l, "report", "add", file)
	}
	const unseen = "[data-needs] > [data-need=reports]"
	report("One of your servers sends spam.")
	b.until("the report waits", says(unseen, "1 abuse report waits"))
	b.js(`(document.querySelector('`+unseen+` .btn.quiet').click(), true)`, new(bool))
	colleague.until("the colleague knows", `document.querySelector('[data-seen]')?.textContent.includes('Acknowledged by admin')`)
	report("Another one guesses passwords.")
	colleague.until("the line is back", says(unseen, "2 abuse reports wait"))
	b.quiet()
}

// changeThresholds replaces one own threshold of the account acme, whose page is open, by another.
func (b *tab) changeThresholds(l *rig.Rig) {
	const own = `[...document.querySelectorAll('dialog [data-own=true]')]
		.map(e => e.dataset.threshold + e.querySelector('input').value).join()`
	palisade(b.t, l, "incident", "thresholds", "scan=7")
	palisade(b.t, l, "incident", "thresholds", "--account", "acme", "mail=5000")
	b.click("Thresholds")
	b.until("only the account's own value has a field", own+` === 'mail5000' && document.querySelectorAll('dialog input').length === 1`)
	b.clickOn("[data-threshold=mail] button")
	b.clickOn("[data-threshold=scan] button")
	b.click("Save")
	b.until("it is saved", noDialog)
	b.click("Thresholds")
	b.until("the other one is its own now", own+` === 'scan7' && `+says("[data-threshold=mail]", "100 connections/min"))
	b.click("Cancel")
}
