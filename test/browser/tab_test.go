package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	cdplog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/internal/testutil/wait"
	"github.com/palisade/palisade/test/chromium"
	"github.com/palisade/palisade/test/rig"
)

// patience is how long a test waits for something before it fails. Most things take only a moment, but the machine may be busy.
const patience = 2 * time.Minute

// tab is one page in a window of its own: it shares no cookies with others, as if on another machine.
type tab struct {
	t    *testing.T
	ctx  context.Context
	node string
	base string // URL of the node

	nodes  int // of the fleet
	clicks int // made by click so far

	mu  sync.Mutex
	bad []string // what the browser complained about
}

// open opens the page of a node in a new window.
func open(t *testing.T, l *rig.Rig, node string) *tab {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	b := &tab{t: t, node: node, base: n.API, nodes: len(l.Nodes())}
	// The browser outlives the test, so it does not get t.Context().
	browser.Do(func() { browser.Browser, browser.err = chromium.Start(context.Background(), patience, nil) })
	if browser.err != nil {
		t.Fatal(browser.err)
	}
	window, end, err := browser.Window(b.hear)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := end(); err != nil {
			t.Error(err)
		}
	})
	b.ctx = window
	b.size(1440, 900, false)
	b.go_("/")
	return b
}

// hear records exceptions of the page, and what its content security policy refused. A test should have none of them.
func (b *tab) hear(ev any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := ev.(type) {
	case *runtime.EventExceptionThrown:
		b.bad = append(b.bad, "exception: "+e.ExceptionDetails.Error())
	case *cdplog.EventEntryAdded:
		if e.Entry.Source != cdplog.SourceNetwork && e.Entry.Source != cdplog.SourceRendering { // a refusal by the API is not a fault of the page
			b.bad = append(b.bad, fmt.Sprintf("%s: %s", e.Entry.Source, e.Entry.Text))
		}
	case *page.EventJavascriptDialogOpening:
		b.bad = append(b.bad, "a dialog of the browser: "+e.Message)
	}
}

// quiet fails the test for what the browser complained about so far.
func (b *tab) quiet() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.bad {
		b.t.Errorf("%s: the browser complains: %s", b.node, s)
	}
	b.bad = nil
}

func (b *tab) run(what string, actions ...chromedp.Action) {
	b.t.Helper()
	b.runWithin(patience, what, actions...)
}

func (b *tab) runWithin(limit time.Duration, what string, actions ...chromedp.Action) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	if err := chromedp.Run(ctx, actions...); err != nil {
		b.shootFailure()
		b.t.Fatalf("%s: %s: %v", b.node, what, err)
	}
}

// size sets the window's size in CSS pixels.
func (b *tab) size(width, height int64, phone bool) {
	b.t.Helper()
	b.run("set the size", chromedp.ActionFunc(func(ctx context.Context) error {
		return emulation.SetDeviceMetricsOverride(width, height, 1, phone).Do(ctx)
	}))
}

// scheme sets the color scheme that the browser reports to the page: light or dark.
func (b *tab) scheme(dark bool) {
	b.t.Helper()
	value := "light"
	if dark {
		value = "dark"
	}
	b.run("set the colours", emulation.SetEmulatedMedia().WithFeatures(
		[]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: value}}))
}

// go_ loads a path of the node anew.
func (b *tab) go_(path string) {
	b.t.Helper()
	b.run("open "+path, chromedp.Navigate(b.base+path))
}

// visit goes to a path inside of the page, as a click on a link does.
func (b *tab) visit(path string) {
	b.t.Helper()
	b.js(fmt.Sprintf(`(() => { const a = document.createElement('a'); a.href = %s; document.body.append(a); a.click(); a.remove(); return true })()`, quote(path)), new(bool))
}

func quote(s string) string {
	b, _ := json.Marshal(s)
	return string(b)
}

// js evaluates a JavaScript expression. If the result is a promise, js waits for its value.
func (b *tab) js(expression string, out any) {
	b.t.Helper()
	b.run("evaluate "+expression, chromedp.Evaluate(expression, out,
		func(p *runtime.EvaluateParams) *runtime.EvaluateParams { return p.WithAwaitPromise(true) }))
}

// until waits until an expression is true.
func (b *tab) until(what, expression string) {
	b.t.Helper()
	reached := wait.Poll{Pause: 25 * time.Millisecond, Limit: patience}.Reached(func() (ok bool) {
		b.js("!!("+expression+")", &ok)
		return ok
	})
	if !reached {
		var text string
		b.js(`document.body.innerText.slice(0, 3000)`, &text)
		b.shootFailure()
		b.t.Fatalf("%s: this did not happen in time: %s\n%s\nThe page says:\n%s", b.node, what, expression, text)
	}
}

// button is an expression for a button or link that can be clicked, by its name, in the open dialog if there is one.
func button(name string) string {
	return fmt.Sprintf(`(() => { const in_ = document.querySelector('dialog[open]') ?? document;
		return [...in_.querySelectorAll('button, a, summary')].find(e => e.checkVisibility() && e.getAttribute('aria-disabled') !== 'true' &&
			[e.getAttribute('aria-label'), e.textContent.trim(), e.matches('nav a') && e.title].includes(%s)) })()`, quote(name))
}

// click clicks a button by its name, once it can be clicked.
func (b *tab) click(name string) {
	b.t.Helper()
	b.clicks++
	b.until("there is a button "+name, button(name))
	b.js("("+button(name)+".click(), true)", new(bool))
}

// confirm clicks a button of a dialog that may still be loading. The button that has opened it can have the same name.
func (b *tab) confirm(name string) {
	b.t.Helper()
	b.until("a dialog is open", `document.querySelector('dialog[open]')`)
	b.click(name)
}

// press presses one key: a character, or kb.Enter. The key event has the text, as with a real keyboard. So if the page handles the key, the
// text is not typed as well.
func (b *tab) press(key string) {
	b.t.Helper()
	k := kb.Keys[[]rune(key)[0]]
	down := input.DispatchKeyEvent(input.KeyDown).WithKey(k.Key).WithCode(k.Code).WithText(k.Text).WithWindowsVirtualKeyCode(k.Windows)
	up := input.DispatchKeyEvent(input.KeyUp).WithKey(k.Key).WithCode(k.Code).WithWindowsVirtualKeyCode(k.Windows)
	b.run("press "+k.Key, down, up)
}

// write types into a field, once the field can have the focus. It can't while a dialog is open in front of it.
func (b *tab) write(selector, text string) {
	b.t.Helper()
	b.until(selector+" takes the focus",
		fmt.Sprintf(`(f => { f?.focus(); return !!f && f === document.activeElement })(document.querySelector(%q))`, selector))
	// chromedp.SendKeys would do the same, but it reads the field's attributes without their lock, which is a data race.
	send := func(ctx context.Context, _ runtime.ExecutionContextID, fields ...*cdp.Node) error {
		return chromedp.KeyEventNode(fields[0], text).Do(ctx)
	}
	b.run("write into "+selector, chromedp.QueryAfter(selector, send, chromedp.ByQuery, chromedp.NodeVisible))
}

// login logs in, and waits for the overview.
func (b *tab) login(user string) {
	b.t.Helper()
	b.write("#user", user)
	b.write("#password", password)
	b.press(kb.Enter)
	b.until("the overview is shown", fmt.Sprintf(`document.querySelectorAll('[data-node]').length === %d`, b.nodes))
}

// shown is a JavaScript expression: the page has loaded its data.
const shown = `document.querySelector('main')?.innerText.trim().length > 20 && !document.querySelector('main [aria-busy=true]')`

// shootFailure saves a screenshot of the page on which the test is about to fail, in bin/screenshots.
func (b *tab) shootFailure() {
	b.t.Helper()
	var png []byte
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	if err := chromedp.Run(ctx, chromedp.CaptureScreenshot(&png)); err != nil {
		b.t.Logf("no screenshot: %v", err)
		return
	}
	dir := filepath.Join("..", "..", "bin", "screenshots")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "failed-"+strings.ReplaceAll(b.t.Name(), "/", "-")+".png"), png, 0o644); err != nil {
		b.t.Error(err)
	}
}
