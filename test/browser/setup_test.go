package browser

import (
	"encoding/base64"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/rig"
)

const noDialog = `!document.querySelector('dialog')`

// TestSlowAnAdminNeedsNoTerminal takes a new fleet from the first login to an empty checklist, a blocked feed and a suspended customer.
func TestSlowAnAdminNeedsNoTerminal(t *testing.T) {
	l := own(t, fleet.Options{GuestsPerNode: 1})
	callAPI(t, l, "PUT", "/v1/watch-only", map[string]bool{"on": true})
	b := open(t, l, "node-1")
	b.until("the first user is to be an admin", says("main", "--role admin"))
	callAPI(t, l, "PUT", "/v1/users/admin", map[string]string{"scope": "admin", "password": password})
	b.login("admin")
	b.until("the checklist comes first, and watch-only mode has only its banner", `document.querySelector('[data-banner=watch-only]') &&
		document.querySelector('[data-needs] + [data-set-up]') && !document.querySelector('[data-problem=watch_only]')`)
	b.checkLayout("new-fleet")
	key := b.completeChecklist(l)
	b.click("Start enforcing")
	b.confirm("Start enforcing")
	b.until("all nodes enforce", noDialog+` && !document.querySelector('[data-banner=watch-only]')`)

	b.click("Nodes")
	b.click("Networks")
	b.click("Add a network")
	b.write("#network-prefix", "2001:db8:789a:bcde::/64"+kb.Enter)
	b.until("the network is listed", noDialog+" && "+says(`[data-network^="2001:"]`, "Ours"))
	b.checkLayout("networks")
	b.click("Add a network")
	b.write("#network-prefix", "10.0.0.0/8"+kb.Enter)
	b.until("a listed network keeps its type", says("dialog", "listed already")+" && "+says(`[data-network="10.0.0.0/8"]`, "Private"))
	b.click("Cancel")
	b.clickOn(`[data-network^="2001:"] button[aria-label^=Delete]`)
	b.confirm("Delete")
	b.until("the network is gone", noDialog+` && !document.querySelector('[data-network^="2001:"]')`)
	feeds := serveFeeds(t, l)
	b.blockFeed(l, feeds)
	b.blockCountry(l, feeds)
	b.chooseNewOnly()
	b.suspendCustomer(l)
	b.rebindService(l)
	b.admitDebtors()

	b.click("Backups")
	b.until("it has the start time and the key", says("main dl", "03:00")+` && document.querySelector('[data-keys="1"]')`)
	const files = `[...document.querySelectorAll('[data-backup] td:last-child')].map(e => e.innerText)`
	b.until("each voter has a backup", `(window.files = `+files+`).filter(f => f.includes('.age')).length === 3`)
	b.click("Back up now")
	b.confirm("Back up now")
	b.until("each voter has a new one", noDialog+" && "+files+`.every(f => !window.files.includes(f))`)
	b.downloadBackup(key)
	b.click("Edit schedule")
	b.replace("#backup-folder", filepath.Join(l.Dir(), "not", "mounted")+kb.Enter)
	b.until("a voter's error is shown", says("h1", "Failing")+" && "+says("main table", "the folder must exist"))
	b.checkLayout("failing-backups")
	b.click("Overview")
	b.until("the overview has it too", says("[data-backups=failing]", "the folder must exist"))
	b.followProblem()
}

// followProblem goes from the voters' failed backups to the page on which they are fixed.
func (b *tab) followProblem() {
	const line = "[data-problem=backup_failing]"
	b.until("the voters share a line", says(line, "node-1, node-2, node-3")+` && document.querySelectorAll('`+line+`').length === 1`)
	b.checkLayout("problem-line")
	b.click("Open Backups")
	b.until("the advice is above its page", says("h1", "Failing")+" && "+says(line+" [open]", "Check that the backup folder"))
	b.checkLayout("problem-advice")
}

// completeChecklist uses the form of each item, and returns the file with the secret key of the backups.
func (b *tab) completeChecklist(l *rig.Rig) (key string) {
	b.click("Set up backups")
	b.confirm("Save")
	b.until("the dialog asks for the key", says("dialog", "no other machine can restore"))
	key = b.saved("Create a key")
	b.clickOn("#backup-key-stored")
	b.replace("#backup-folder", filepath.Join(l.Dir(), "backups")+kb.Enter)

	hook, accepts := startMattermost(b.t, l)
	accepts.Store(true)
	b.click("Set up notifications")
	b.write("#f-address", "noc@example.net")
	b.write("#f-host", l.OutsideAddresses()[0].String())
	b.write("#f-port", "2525")
	b.write("#f-user", "alerts@example.net")
	b.write("#f-from", "palisade"+kb.Enter)
	b.until("the sender is checked", says("dialog [role=alert]", "sender's e-mail address"))
	b.write("#f-from", "@example.net")
	b.write("#f-password", "a/b?c#d%e@f: "+kb.Enter)
	b.until("the dialog says that the test mail has failed", says("dialog [role=alert]", "was not sent"))
	b.checkLayout("mail-form")
	wait.Until(b.t, "the server and the recipient are not kept", func() (gone bool) {
		b.js(`fetch('/v1/notify').then((r) => r.json()).then((n) => !n.gateways.length && !n.recipients.length)`, &gone)
		return gone
	})
	b.click("Add a chat")
	b.choose("#c-service", "mattermost")
	b.write("#c-given", hook+kb.Enter)

	b.click("Choose policies")
	b.click("Enable spam")
	b.click("Close")
	b.click("Protect a network")
	b.write("#block-target", "198.51.100.0/24")
	b.click("Add protection")
	b.click("Add your network")
	b.write("#network-prefix", "203.0.113.0/24"+kb.Enter)
	b.until("the checklist is empty", says("[data-backups=ok]", "Last")+` && !document.querySelector('[data-advice]')`)
	return key
}

func (b *tab) suspendCustomer(l *rig.Rig) {
	b.click("VMs")
	b.clickOn(`main a[href="/vms/` + id(b.t, l, "guest1") + `"]`)
	b.click("Edit")
	b.write("#vm-owner", "acme")
	b.click("Save")
	b.click("acme")
	b.until("the account is shown", says("h1", "acme"))
	b.click("Block")
	b.until("the dialog has the account", says("dialog [data-target]", "acme"))
	b.click("Block now")
	b.until("every node enforces it", `document.querySelector('dialog [data-receipts=complete]')`)
	b.click("Close")
	b.until("the customer is cut off", `document.querySelector('[data-verdict=cut_off]')`)
}

// rebindService has a billing system report two services for one VM, and detaches one of them.
func (b *tab) rebindService(l *rig.Rig) {
	b.click("Bills")
	b.click("Billing systems")
	want, err := l.Palisade(b.t.Context(), "keys", "ca", "show", "--pem")
	if got := b.saved("Download palisade-ca.pem"); err != nil || strings.TrimSpace(got) != strings.TrimSpace(want) {
		b.t.Errorf("the CA's file is %q, want %q: %v", got, want, err)
	}
	b.replace("#billing-limit", "250"+kb.Enter)
	b.until("the limit is saved", says("body", "Settings saved")+" && "+hasValue("#billing-limit", "250"))
	b.reportServices(`['17', '18'].map(id => ({id, state: 'active', vm: ` + quote(id(b.t, l, "guest2")) + `}))`)
	b.until("the conflict is shown", says("[data-conflicts]", "Another service has the same VM"))
	b.checkLayout("billing")
	b.click("Rebind 18")
	b.confirm("Rebind")
	b.until("the service is detached", says(`[data-services] [data-service="18"]`, "No match"))
}

// admitDebtors has the hourly limit stop a sync, and admits its debtors after they have changed once.
func (b *tab) admitDebtors() {
	sync := func(accounts string) {
		b.js(`fetch('/v1/sync/unpaid?names=account&allow_lifting=9', {method: 'PUT',
			headers: {'Palisade-CSRF': '1', 'Content-Type': 'text/plain'}, body: `+quote(accounts)+`}).then(r => r.ok)`, new(bool))
	}
	b.js(`fetch('/v1/billing-limit', {method: 'PUT', headers: {'Palisade-CSRF': '1', 'Content-Type': 'application/json'},
		body: '{"accounts_per_hour":1}'}).then(r => r.ok)`, new(bool))
	sync("acct-1\nacct-2")
	b.click("Admit")
	b.until("the debtors are named", says("dialog [data-debtors]", "acct-2"))
	b.checkLayout("admission")
	sync("acct-1\nacct-3")
	b.confirm("Admit")
	b.until("the new debtors are named", says("dialog [data-debtors]", "acct-3")+" && "+says("dialog", "nobody was admitted"))
	b.confirm("Admit")
	b.until("they are admitted", `!document.querySelector('dialog[open], [data-syncs] .warn')`)
	sync("")
}

// reportServices sends a billing system's report. services is a JavaScript expression for an array.
func (b *tab) reportServices(services string) {
	var refusal string
	b.js(`fetch('/v1/billing/services?by=id&queried_at=' + new Date().toISOString(), {method: 'POST',
		headers: {'Palisade-CSRF': '1', 'Content-Type': 'application/jsonl'}, body: `+services+`.map(s => JSON.stringify(s)).join('\n')})
		.then(r => r.ok ? '' : r.text())`, &refusal)
	if refusal != "" {
		b.t.Fatal(refusal)
	}
}

// downloadBackup checks that the key which the browser has made opens a downloaded backup, and that the form does not send that key.
func (b *tab) downloadBackup(key string) {
	b.click("Download a backup")
	b.write("#backup-keys", " AGE-SECRET-KEY-1")
	b.click("Download")
	b.until("a secret key is refused", says("dialog [role=alert]", "was not sent"))
	b.click("Cancel")
	b.js(`(URL.createObjectURL = file => (window.backup = file, '#'), true)`, new(bool))
	b.click("Download a backup")
	b.click("Download")
	b.until("a file is saved", `window.backup`)
	var encoded string
	b.js(`new Promise(done => Object.assign(new FileReader(), {onload: e => done(e.target.result.split(',')[1])})
		.readAsDataURL(window.backup))`, &encoded)
	secret, err := backup.ParseKey([]byte(key))
	if err == nil {
		_, err = backup.Read(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)), secret, io.Discard)
	}
	if err != nil {
		b.t.Errorf("the key does not open the backup: %v", err)
	}
}
