package browser

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/test/rig"
)

// ways is a JavaScript expression: the number of lines in the picture that lead to running copies.
const ways = `document.querySelectorAll('main line.runs').length`

// TestSlowAnAppOnThePage: an admin scales the demo's web site, and runs another app from a file, updates it and deletes it. Then the
// admin invites a machine, which joins with the command on the page, and removes it.
func TestSlowAnAppOnThePage(t *testing.T) {
	l := own(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, Apps: true})
	admin := map[string]string{"scope": "admin", "password": password}
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/admin", admin, nil); err != nil {
		t.Fatal(err)
	}
	visit := exec.CommandContext(t.Context(), "curl", "-sS", "--max-time", "10", l.Status().Site.Local)
	if out, err := visit.CombinedOutput(); !strings.HasPrefix(string(out), "hello from ") {
		t.Errorf("from this machine, the site answers %q (%v)", out, err)
	}
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/apps")
	const hosts = `document.querySelectorAll('[data-host]').length`
	b.until("the site and its hosts are listed", says("[data-app=hello]", "running")+" && "+hosts+" === 4")
	source := axe(t)
	b.axe(source, "apps")
	b.visit("/apps/hello")
	b.until("a front leads to two copies", ways+" === 3")
	b.until("what they have written is there", says("main pre", "hello"))
	b.click("Scale")
	b.js(`(e => (e.value = 3, e.dispatchEvent(new Event('input', {bubbles: true})), true))(document.querySelector('#s-backs'))`, new(bool))
	b.click("Scale")
	b.until("a third copy runs", ways+" === 4")
	b.axe(source, "app")
	b.fitsPhone("an app")

	site := filepath.Join(t.TempDir(), "Shop_1.tar")
	if err := fleet.WriteSite(site); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Palisade(t.Context(), "app", "run", site, "--name", "wrong-port", "--port", "81", "--wait", "0"); err != nil {
		t.Fatal(err)
	}
	b.visit("/apps")
	b.until("an app that does not come up is first, with the reason", says("[data-app]", "the app does not listen on port 81, but on 8080"))

	b.click("Run an app")
	b.run("choose a file", chromedp.SetUploadFiles("#a-file", []string{site}, chromedp.ByQuery))
	b.axe(source, "the dialog for an app")
	b.click("More settings")
	b.chooseConfigFile("/etc/first.conf")
	b.click("Run")
	b.until("the new app runs", `location.pathname === '/apps/shop-1' && `+ways+" === 2 && "+says("main", "/etc/first.conf"))
	b.until("it warns that the app has no volume", says("[data-warning]", "is lost with each update"))
	b.click("New version")
	b.run("choose a file", chromedp.SetUploadFiles("#a-file", []string{site}, chromedp.ByQuery))
	b.click("More settings")
	b.write("#a-env", "GREETING=good day")
	b.axe(source, "the dialog for a new version")
	b.click("Run")
	b.until("the new version runs, and the old one has ended", says("main pre", "good day")+" && "+runsAlone("Version 2"))
	b.click("Variables")
	b.write("#v-set", "GREETING=good night")
	b.click("Save")
	b.until("a variable is changed without an upload, and the log ends with the newest line",
		`(text => text.indexOf('good night') > text.indexOf('good day'))(document.querySelector('main pre').innerText) && `+
			runsAlone("Version 3"))
	b.until("the versions say what has changed, and the log names the hosts of ended replicas",
		says("[data-versions] li", "Changed: variables")+
			` && [...document.querySelectorAll('main pre .muted')].every(e => !/ p\w+$/.test(e.innerText))`)
	b.write("[data-log] input", "NIGHT")
	b.until("the log is searched", says("main pre", "good night")+" && !"+says("main pre", "good day"))
	b.click("Roll back to version 2")
	b.click("Roll back")
	b.until("that is a new version", says("[data-versions] strong", "Version 4"))
	b.until("the page tells what it has used", `document.querySelector('[data-usage]')`)
	b.linksTasksAndVolume(t, l, source)
	b.lookAfterVolume()
	b.click("Files")
	b.run("remove the first file", chromedp.Click("dialog input[type=checkbox]", chromedp.ByQuery))
	b.chooseConfigFile("/etc/second.conf")
	b.axe(source, "the dialog for files")
	b.click("Save")
	b.until("the app has only the second file", says("main", "/etc/second.conf")+" && !"+says("main", "/etc/first.conf"))
	b.click("Delete")
	b.until("it names what goes and what stays", says("dialog", "Its settings")+" && "+says("dialog", "with its variables and files"))
	b.click("Delete")
	b.until("it is gone", `location.pathname === '/apps' && document.querySelectorAll('[data-app]').length === 2`)
	b.downloadAndDeleteKeptVolume()
	b.runWorker(site)

	b.click("Invite a machine")
	b.axe(source, "the dialog for a host")
	b.click("Create invitation")
	var typed string
	b.until("there is a command", `document.querySelector('dialog pre')`)
	b.js(`document.querySelector('dialog pre').textContent`, &typed)
	machine, err := l.Lend(t.Context(), "new-pc", true)
	if err == nil {
		err = l.JoinAsHost(t.Context(), machine, typed)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.until("the page says that it has joined", says("dialog .notice.ok", "new-pc has joined"))
	b.click("Close")
	const row = `document.querySelector('[data-host="new-pc"]')`
	b.js(`([...`+row+`.querySelectorAll('button')].find(e => e.textContent.trim() === 'Remove').click(), true)`, new(bool))
	b.until("it asks", says("dialog", "Remove new-pc?"))
	b.run("do not wait for others", chromedp.Click("dialog input[type=checkbox]", chromedp.ByQuery))
	b.click("Remove")
	b.until("the machine has gone", "!"+row+` && !document.querySelector('dialog[open]')`)
	b.fitsPhone("the apps")
	b.js(`(localStorage.setItem('lang', 'ru'), true)`, new(bool))
	b.go_("/apps/hello")
	b.until("the page is in Russian", says("h1", "работает")+" && "+ways+" === 4")
	b.fitsPhone("an app in Russian")
	b.quiet()
}

// runWorker creates a worker from the list of apps, and changes its memory without another upload.
func (b *tab) runWorker(archive string) {
	b.click("Run an app")
	b.run("choose a registry", chromedp.Click("dialog input[type=radio]:not(:checked)", chromedp.ByQuery))
	b.write("#a-reference", "busybox")
	b.write("#a-name", "queue")
	b.run("make it a worker", chromedp.Click("#a-worker", chromedp.ByQuery))
	b.click("More settings")
	b.write("#a-command", "/bin/busybox sleep 600")
	b.until("the command is shown", says("dialog pre", "palisade app run busybox:latest --name=queue --worker -- /bin/busybox sleep 600"))
	b.run("choose a file instead", chromedp.Click("dialog input[type=radio]:not(:checked)", chromedp.ByQuery),
		chromedp.SetUploadFiles("#a-file", []string{archive}, chromedp.ByQuery))
	b.click("Run")
	b.until("it is a worker", says("main .facts", "it is a worker"))
	b.click("Edit")
	b.write("#e-memory", kb.End+kb.Backspace+"0")
	b.click("Save")
	b.until("only its memory has changed",
		says("main .facts", "250 MiB of memory")+" && "+says("main .facts", "sleep 600")+" && "+dialogClosed)
	b.back()
	b.until("the dialogs have left no steps in the history", `location.pathname === '/apps'`)
}

// runsAlone is the condition that an app's only copy has this version. Its lines in the log don't tell: they may come before its status.
func runsAlone(version string) string {
	return says("[data-versions] strong", version) + " && !" + says(".ways", "earlier version") +
		" && document.querySelectorAll('main .cards tbody tr').length === 2 && " + ways + " === 2"
}

// linksTasksAndVolume gives the app shop-1, whose page is open, a link, a task and a volume, and ends the link on the page.
func (b *tab) linksTasksAndVolume(t *testing.T, l *rig.Rig, axeSource string) {
	t.Helper()
	for _, command := range []string{
		"vm set db1 --create --owner ann --address 198.51.100.8",
		"app task shop-1 -- /bin/busybox true", "app update shop-1 --volume /data --discard-files --volume-size 16MiB --wait 0",
	} {
		if _, err := l.Palisade(t.Context(), strings.Fields(command)...); err != nil {
			t.Fatal(err)
		}
	}
	b.click("Connect")
	b.write("#c-account", "ann")
	b.write("#c-target", "db1")
	b.write("#c-port", "5432")
	b.click("Connect")
	b.until("all three are shown", says("[data-links]", "pending")+" && "+says("[data-tasks]", "exit code 0")+" && "+
		says("[data-volume]", "/data, 16 MiB"))
	b.until("an app with a volume can't be scaled", button("Entry hosts")+" && !"+button("Scale"))
	b.axe(axeSource, "an app with a link, a task and a volume")
	b.fitsPhone("an app with links")
	b.click("Disconnect")
	b.until("it asks", says("dialog", "Disconnect db1?"))
	b.click("Disconnect")
	b.until("the link is gone", `!document.querySelector('[data-links] table') && !document.querySelector('dialog[open]')`)
}

// lookAfterVolume uses each button for the volume of the app whose page is open.
func (b *tab) lookAfterVolume() {
	const panel = "[data-volume]"
	b.until("the volume is in use, and has no copy", says(panel, "Used")+" && "+says(panel, "has no copy"))
	for _, step := range [][2]string{
		{"Turn off the daily copy", "Turn on"}, {"Turn on the daily copy", "Turn off"},
		{"Copy now", "Restore"}, {"Restore", "The replaced volume"}, {"Enlarge", "/data, 32 MiB"},
	} {
		b.click(step[0])
		b.until("it asks", says("dialog", step[0]))
		b.click(step[0])
		b.until("the panel says "+step[1], says(panel, step[1])+` && !document.querySelector('dialog[open]')`)
	}
	b.click("Image’s changed files")
	b.run("choose to keep the files", chromedp.Click("dialog input[value=keep]", chromedp.ByQuery))
	b.click("Save")
	b.until("the panel has the choice", says(panel, "Leave the volume’s old files")+" && "+dialogClosed)
}

// fitsPhone checks that the page is not wider than a phone's screen.
func (b *tab) fitsPhone(what string) {
	b.t.Helper()
	b.size(390, 844, true)
	b.fits(what, 390)
	b.size(1440, 900, false)
}

// chooseConfigFile adds a file in the open dialog.
func (b *tab) chooseConfigFile(path string) {
	b.t.Helper()
	local := filepath.Join(b.t.TempDir(), "shop.conf")
	if err := os.WriteFile(local, []byte("colour = grün\n"), 0o600); err != nil {
		b.t.Fatal(err)
	}
	b.click("Add or replace a file")
	b.run("choose a config file", chromedp.SetUploadFiles("#f-local-0", []string{local}, chromedp.ByQuery))
	b.write("#f-path-0", path)
}

// downloadAndDeleteKeptVolume works on the newer of the two volumes that shop-1 has left. The other one is from its restore.
func (b *tab) downloadAndDeleteKeptVolume() {
	b.t.Helper()
	const link = `document.querySelector('[data-kept] a[download]')`
	b.until("the volume is listed, and nothing links to its app",
		says("#kept", "its app was deleted")+` && !document.querySelector('main a[href="/apps/shop-1"]')`)
	b.click("Run an app")
	b.write("#a-name", "shop-1")
	b.until("a new app with its name would take it over", says("[data-takes-over]", "/data, 32 MiB"))
	b.click("Cancel")
	b.until("the dialog has closed", dialogClosed)
	b.click("Prepare a download")
	b.until("it can be downloaded", link)
	var status int
	if b.js(`fetch(`+link+`.href).then(r => r.status)`, &status); status != http.StatusOK {
		b.t.Errorf("the download has the status %d", status)
	}
	b.run("delete it", chromedp.Click("[data-kept] .actions > button:last-of-type", chromedp.ByQuery))
	b.until("it asks", says("dialog", "Delete the kept volume of shop-1?"))
	b.click("Delete")
	b.until("only the older volume is left", `document.querySelectorAll('[data-kept]').length === 1 && `+dialogClosed)
}
