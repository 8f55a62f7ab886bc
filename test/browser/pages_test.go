package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

// pages returns the paths of all pages that an admin can open.
func pages(vm, block string) map[string]string {
	return map[string]string{
		"overview": "/", "timeline": "/timeline", "vms": "/vms", "vm": "/vms/" + vm, "traffic": "/traffic", "incidents": "/incidents",
		"policies": "/policies", "messages": "/messages", "blacklist": "/blacklist", "block": "/blacklist/" + block,
		"schedule-page": "/blacklist/schedule",
		"lists":         "/lists", "list": "/lists/feed", "nodes": "/nodes", "node": "/nodes/node-1", "apps": "/apps", "audit": "/audit",
		"access": "/access", "settings": "/settings", "explain": "/explain", "not-found": "/nowhere",
		"accounts": "/accounts", "bills": "/bills", "reports": "/reports", "all-vms": "/all-vms", "exemptions": "/exemptions",
		"networks": "/networks", "backups": "/backups", "bans": "/bans", "billing": "/billing",
	}
}

// shade is a JavaScript expression: the brightness of the labels below the plot, 0 to 255. That of the whole plot changes with its data.
const shade = `(c => { const d = c.getContext('2d').getImageData(0, c.height - 26, c.width, 26).data; let n = 0, sum = 0; for (let i = 0; i < d.length; i += 4) if (d[i + 3] > 128) { n++; sum += (d[i] + d[i + 1] + d[i + 2]) / 3 } return n > 10 ? Math.round(sum / n) : -1 })(document.querySelector('main canvas'))`

// TestSlowPlotsFollowTheLook changes the system's colours from light to dark while the page is open.
func TestSlowPlotsFollowTheLook(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.scheme(false)
	b.login("viewer")
	b.until("the plot is drawn", `document.querySelector('main canvas') && `+shade+` >= 0`)
	want := map[bool]int{}
	for _, dark := range []bool{true, false} {
		b.scheme(dark)
		b.go_("/")
		b.until("the plot is drawn", `document.querySelector('main canvas') && `+shade+` >= 0`)
		var s int
		b.js(shade, &s)
		want[dark] = s
	}
	if want[true] == want[false] {
		t.Fatalf("dark and light plots look the same: %d", want[true])
	}
	for _, dark := range []bool{true, false} {
		b.scheme(dark)
		b.until("the plot has the colours of the page", fmt.Sprintf(`Math.abs(%s - %d) < Math.abs(%s - %d) / 4`, shade,
			want[dark], shade, want[!dark]))
	}
	b.quiet()
}

// TestSlowTimesOfRefusalsAreLocal: the API gives times in UTC. The page shows them in the browser's time zone, and in UTC while the mouse
// is over them.
func TestSlowTimesOfRefusalsAreLocal(t *testing.T) {
	l := lab(t)
	until := time.Now().Add(72 * time.Hour).UTC().Truncate(time.Second)
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/accounts/acme", map[string]any{"do_not_block_until": until}, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Call(context.Background(), "node-1", "PUT", "/v1/accounts/acme", map[string]any{}, nil); err != nil {
			t.Error(err)
		}
	})
	b := open(t, l, "node-1")
	b.run("live in another time zone, before it shows a time", emulation.SetTimezoneOverride("Asia/Tokyo"))
	b.login("operator")
	b.visit("/accounts/acme")
	b.until("the account is shown", says("h1", "acme"))
	b.click("Block")
	b.until("the dialog has the account", says("dialog[open] [data-target]", "acme"))
	b.js(`(document.querySelector('dialog input[value=unpaid]').click(), true)`, new(bool))
	b.until("it is refused", `document.querySelector('[data-refused]')`)
	b.until("it begins with plain words", `document.querySelector('[data-refused]').innerText.startsWith('Account acme is not to be blocked')`)
	at := until.In(time.FixedZone("JST", 9*3600))
	b.until("the time is local, with UTC over it",
		fmt.Sprintf(`(e => e && e.innerText.includes(%q) && e.title.includes(%q))(document.querySelector('[data-refused] time'))`,
			at.Format("15:04"), until.Format("2006-01-02 15:04:05")))
	b.until("nothing else is said of it", fmt.Sprintf(`!document.querySelector('dialog').innerText.includes(%q)`, until.Format(time.RFC3339)))
	b.quiet()
}

// TestSlowWhatWasSeenIsWhatChanges: a user who chooses an address as the target gets the address, not the guest that has it. A form that
// was opened before a colleague's change must not undo that change.
func TestSlowWhatWasSeenIsWhatChanges(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("admin")
	typed := address(t, l, "guest1")
	b.press("b")
	b.write("#block-target", typed)
	b.until("its guest is offered first", says("#target-hits [role=option][aria-selected=true]", "guest1"))
	b.press(kb.ArrowDown)
	b.press(kb.Enter)
	b.until("the address is chosen", fmt.Sprintf(`document.querySelector('[data-target]')?.dataset.target.startsWith(%q)`, typed))
	b.backClosesDialog() // on the first page of this tab

	b.press("b")
	b.write("#block-target", "guest")
	b.until("guests are offered", says("#target-hits [role=option][aria-selected=true]", "guest"))
	h := b.hold("*/v1/search*", fetch.RequestStageRequest)
	b.write("#block-target", "2")
	b.press(kb.Enter)
	var early bool
	if b.js(`!!document.querySelector('[data-target]')`, &early); early {
		t.Error("Enter has chosen a guest that was found for the previous text")
	}
	h.release()
	b.until("the guest of the whole text is offered", says("#target-hits [role=option][aria-selected=true]", "guest2"))
	b.press(kb.Enter)
	b.until("it is chosen", fmt.Sprintf(`document.querySelector('[data-target]')?.dataset.target === %q`, id(t, l, "guest2")))
	b.backClosesDialog()

	b.press("b")
	h = b.hold("*/v1/search*", fetch.RequestStageRequest)
	b.write("#block-target", "g")
	h.next("the search")
	b.write("#block-target", kb.Backspace)
	b.until("nothing is loading once the field is empty",
		`document.querySelector('#block-target').value === '' && !document.querySelector('.pick [role=status]')`)
	h.release()
	b.click("Cancel")

	b.visit("/vms/" + id(t, l, "guest1"))
	b.click("Edit")
	b.until("the hypervisor's name can't be changed", `document.querySelector('#vm-name')?.disabled`)
	b.backClosesDialog()
	b.back()
	b.until("the next Back leaves the page", `location.pathname === '/'`)

	note := func(text string) {
		t.Helper()
		if err := l.Call(context.Background(), "node-2", "PUT", "/v1/accounts/acme", map[string]any{"note": text}, nil); err != nil {
			t.Fatal(err)
		}
	}
	note("before")
	t.Cleanup(func() { note("") })
	b.visit("/accounts/acme")
	b.until("the account is shown", `document.querySelector('main').innerText.includes('before')`)
	b.click("Edit")
	b.until("the form has what was there", `document.querySelector('#a-note')?.value === 'before'`)
	note("a colleague's")
	l.Block(t, "node-2", client.Target{Prefix: "203.0.113.77"}) // makes the page request the account again
	b.until("the page knows it", says("[data-account-note]", "a colleague's"))
	b.click("Save")
	b.until("it is refused", `document.querySelector('dialog[open] .notice.bad')`)
	var a struct{ Note string }
	if err := l.Call(t.Context(), "node-1", "GET", "/v1/accounts/acme", nil, &a); err != nil || a.Note != "a colleague's" {
		t.Errorf("the account has %+v, %v", a, err)
	}
}

// TestSlowALinkChangesTheSearchOfVMs: when a link opens another search, the text that was in the search field must not come back.
func TestSlowALinkChangesTheSearchOfVMs(t *testing.T) {
	b := open(t, lab(t), "node-1")
	b.login("viewer")
	b.visit("/vms")
	b.write("main input[type=search]", "guest1")
	b.until("the page searches for what is typed", `location.search === '?search=guest1'`)
	b.visit("/vms?search=guest2")
	b.js(`new Promise(r => setTimeout(r, 500, true))`, new(bool)) // longer than the field waits for the next letter
	b.until("the search of the link stays",
		`location.search === '?search=guest2' && document.querySelector('main input[type=search]').value === 'guest2'`)
	b.quiet()
}

// violation is what axe-core finds.
type violation struct {
	ID, Impact, Help string
	Nodes            []struct {
		HTML   string
		Target []any
	}
}

// TestSlowEveryPageIsForEveryone opens each page on a desktop and on a phone, in light and dark colours, and has axe-core check its
// accessibility.
func TestSlowEveryPageIsForEveryone(t *testing.T) {
	l := lab(t)
	source := axe(t)
	ctx := t.Context()
	block, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	l.Block(t, "node-2", client.Target{Prefix: "203.0.113.0/28"})
	if err := l.Call(ctx, "node-1", "POST", "/v1/blocks", map[string]any{
		"target": map[string]string{"vm": "guest3"}, "reason": "unpaid", "note": "second reminder sent",
		"starts_at": time.Now().Add(2 * time.Hour), "ends_at": time.Now().Add(48 * time.Hour),
	}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Clients["node-1"].PutList(ctx, "feed", strings.NewReader("192.0.2.0/24\n198.51.100.7\n"), client.ListPut{}); err != nil {
		t.Fatal(err)
	}
	vm := id(t, l, "guest1")
	for _, k := range []struct {
		name          string
		width, height int64
		dark          bool
	}{{"desktop-light", 1440, 900, false}, {"desktop-dark", 1440, 900, true}, {"phone-light", 360, 740, false},
		{"phone-dark", 360, 740, true}} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			b := open(t, l, "node-1")
			b.scheme(k.dark)
			check := func(name string) {
				t.Helper()
				b.until(name+" is shown", shown+` && !document.querySelector('main p.wait')`) // no part of it is still loading
				b.js(`Promise.all(document.getAnimations().filter(a => a.effect?.getComputedTiming().iterations !== Infinity).map(a => a.finished.catch(() => 0))).then(() => true)`, new(bool))
				b.fits(name, k.width)
				b.axe(source, name)
			}
			b.size(k.width, k.height, k.width < 500)
			b.until("the login is shown", `document.querySelector('#password')`)
			check("login")
			b.size(1440, 900, false)
			b.login("admin")
			b.size(k.width, k.height, k.width < 500)
			for name, path := range pages(vm, block.ID) {
				b.visit(path)
				check(name)
			}
			b.visit("/")
			b.press("b")
			b.until("the dialog is open", `document.querySelector('dialog[open]')`)
			b.axe(source, "the block dialog")
			b.quiet()
		})
	}
}

// axe fails the test for each serious violation that axe-core finds. To load axe-core, it turns off the page's content security policy.
func (b *tab) axe(source, where string) {
	b.t.Helper()
	var found []violation
	var loaded bool
	if b.js(`!!window.axe`, &loaded); !loaded {
		b.run("load axe-core", page.SetBypassCSP(true), chromedp.Evaluate(source+";0", new(int)))
	}
	// axe-core computes for a long time, and several tabs run it at once beside other stages of the suite.
	b.runWithin(5*patience, "run axe-core on "+where, chromedp.Evaluate(
		`axe.run(document, {resultTypes: ['violations'], runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa']}).then(r => r.violations)`,
		&found, func(p *runtime.EvaluateParams) *runtime.EvaluateParams { return p.WithAwaitPromise(true) }))
	for _, v := range found {
		if v.Impact != "serious" && v.Impact != "critical" {
			continue
		}
		for _, n := range v.Nodes[:min(3, len(v.Nodes))] {
			b.t.Errorf("%s: axe-core: %s (%s): %s: %.300s", where, v.ID, v.Impact, v.Help, n.HTML)
		}
	}
}

// maxTransfer is the budget of the first page in bytes. How soon the page is usable is measured by make bench.
const maxTransfer = 300 << 10

// TestSlowTheFirstPageIsSmall loads the overview with an empty cache. Nothing may come from other hosts.
func TestSlowTheFirstPageIsSmall(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	firstPage(t, b, 6)
	var foreign []string
	b.js(`performance.getEntriesByType('resource').map(e => e.name).filter(n => !n.startsWith(location.origin))`, &foreign)
	if len(foreign) > 0 {
		t.Errorf("the page loads from other hosts: %v", foreign)
	}
	var policy string
	b.js(`fetch('/').then(r => r.headers.get('content-security-policy'))`, &policy)
	for _, must := range []string{"default-src 'none'", "script-src 'self'", "style-src 'self'", "frame-ancestors 'none'"} {
		if !strings.Contains(policy, must) {
			t.Errorf("the policy lacks %s: %s", must, policy)
		}
	}
	b.quiet()
}

// TestSlowTheFirstPageOfManyVMsIsSmall: the page requests each of up to 3,000 VMs, and names only those that need attention.
// More VMs are also cells of one picture, which names the VM under the mouse. The test has its own fleet, so that other tests do not see
// these VMs.
func TestSlowTheFirstPageOfManyVMsIsSmall(t *testing.T) {
	l := single(t)
	const vms, many = 2900, 3100
	declareVMs(t, l, 0, vms)
	b := open(t, l, "node-1")
	b.login("operator")
	firstPage(t, b, vms)
	scheduled := map[string]any{"target": client.Target{Account: "acct-699"}, "starts_at": time.Now().Add(time.Hour)}
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/blocks", scheduled, nil); err != nil {
		t.Fatal(err)
	}
	const onlyScheduled = `['[data-vm]', '[data-vm].pending'].every(s => document.querySelectorAll(s).length === 4)`
	b.until("only the VMs of the account with a scheduled block are named", onlyScheduled)

	declareVMs(t, l, vms, many)
	b.go_("/")
	const under = `document.querySelector('[data-under]')?.innerText`
	b.until("there is a cell for each", fmt.Sprintf(`document.querySelector('canvas[data-cells="%d"]')`, many))
	b.until("the same VMs are named", onlyScheduled)
	b.until("the page has not fetched VMs that it can't draw",
		`!performance.getEntriesByType('resource').some(e => e.name.includes('/v1/vms?limit=1000'))`)
	var x, y float64
	b.js(`(c => (c.scrollIntoView({block: 'center'}), c.getBoundingClientRect().x + 3))(document.querySelector('canvas[data-cells]'))`, &x)
	b.js(`document.querySelector('canvas[data-cells]').getBoundingClientRect().y + 3`, &y)
	b.run("point at the first cell", input.DispatchMouseEvent(input.MouseMoved, x, y))
	b.until("the name of its VM is shown", under+`.includes('customer-00000')`)
	b.run("click it", chromedp.MouseClickXY(x, y))
	b.until("its page is open", `location.pathname === '/vms/vm-00000'`)
	b.quiet()
}

// declareVMs declares the VMs with the numbers from "from" up to, but not including, "to".
func declareVMs(t *testing.T, l *rig.Rig, from, to int) {
	t.Helper()
	failed := make(chan error, 64)
	for w := range cap(failed) {
		go func() {
			var err error
			for i := from + w; i < to && err == nil; i += cap(failed) {
				_, err = l.Clients["node-1"].PutVM(t.Context(), fmt.Sprintf("vm-%05d", i), client.VMRequest{
					Name: fmt.Sprintf("customer-%05d", i), Owner: fmt.Sprintf("acct-%d", i%700),
					Addresses: []string{fmt.Sprintf("100.%d.%d.%d", 64+i>>16, i>>8&255, i&255)},
				}, client.Write{})
			}
			failed <- err
		}()
	}
	for range cap(failed) {
		if err := <-failed; err != nil {
			t.Fatal(err)
		}
	}
}

// single brings up a fleet of one node without guests, with an operator, until the test ends.
func single(t *testing.T) *rig.Rig {
	t.Helper()
	return own(t, fleet.Options{Nodes: 1, GuestsPerNode: -1})
}

// own returns a fleet for one test, with a user "operator".
func own(t *testing.T, o fleet.Options) *rig.Rig {
	t.Helper()
	testenv.Take(t, testenv.Browser)
	l := shared.Separate(t, o)
	err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/operator", map[string]string{"scope": "operator", "password": password}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// firstPage loads the overview with an empty cache, and checks how many bytes are transferred until it shows the given number of VMs.
func firstPage(t *testing.T, b *tab, vms int) {
	t.Helper()
	b.run("empty the cache", network.ClearBrowserCache())
	b.go_("/")
	const counted = `[...document.querySelectorAll('.map :is([data-vm], [data-count])')].reduce((n, e) => n + +(e.dataset.count ?? 1), 0)`
	b.until("the fleet is shown", fmt.Sprintf(`%s >= %d`, counted, vms))
	var sum int
	b.js(`[...performance.getEntriesByType('resource'), ...performance.getEntriesByType('navigation')].filter(e => !e.name.includes('/v1/events')).reduce((n, e) => n + e.transferSize, 0)`, &sum)
	t.Logf("%d bytes transferred", sum)
	if sum > maxTransfer || sum < 10<<10 {
		t.Errorf("the first page takes %d bytes", sum)
	}
}
