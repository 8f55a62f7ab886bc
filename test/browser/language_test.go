package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
)

// TestSlowWhatIsStoppedInRussian: the page says in Russian what a block stops, although the API answers in English.
func TestSlowWhatIsStoppedInRussian(t *testing.T) {
	l := lab(t)
	mail := client.BlockRequest{Target: client.Target{VM: id(t, l, "guest2")}, Kind: "ports",
		Ports: []client.Port{{Protocol: "tcp", From: 25}}, Direction: "out"}
	slow := client.BlockRequest{Target: client.Target{VM: id(t, l, "guest1")}, Kind: "limit", Rate: &client.Rate{BitsPerSecond: 10_000_000}}
	half := client.BlockRequest{Target: client.Target{Prefix: address(t, l, "guest3")}}
	for _, r := range []client.BlockRequest{mail, slow, half} {
		if _, err := l.Clients["node-1"].AddBlock(t.Context(), r, client.Write{Wait: true}); err != nil {
			t.Fatal(err)
		}
	}
	b := open(t, l, "node-1")
	b.login("operator")
	for _, key := range []struct{ key, code, want string }{
		{".", "Slash", `document.activeElement.id === 'search'`},
		{"и", "KeyB", `document.querySelector('dialog[open] #block-target')`},
	} {
		b.js(fmt.Sprintf(`(document.activeElement.blur(), document.body.dispatchEvent(new KeyboardEvent('keydown', {key: %q, code: %q, bubbles: true, cancelable: true})), true)`, key.key, key.code), new(bool))
		b.until("the key "+key.code+" works with the Russian layout", key.want)
	}
	b.js(`(localStorage.setItem('lang', 'ru'), true)`, new(bool))
	for guest, want := range map[string]string{"guest2": "исходящая почта закрыта", "guest1": "10 Мбит/с", "guest3": "IPv4: закрыто"} {
		b.go_("/vms/" + id(t, l, guest))
		b.until("the page of "+guest+" says "+want, says("h1 [data-restriction=partial]", want))
	}
	l.Block(t, "node-1", client.Target{VM: "guest4"})
	lifted, _ := l.Block(t, "node-1", client.Target{VM: "guest5"})
	l.Lift(t, "node-1", lifted.ID)
	b.size(1280, 800, false)
	for _, path := range []string{"/", "/vms", "/vms/" + id(t, l, "guest4"), "/blacklist?state=all", "/blacklist/" + lifted.ID, "/nodes",
		"/policies", "/settings", "/accounts", "/bills", "/timeline"} {
		b.visit(path)
		b.until(path+" is shown", shown)
		b.wholeWords(path)
	}
	b.quiet()
}

// wholeWords fails the test for words that the page breaks or cuts off.
func (b *tab) wholeWords(where string) {
	b.t.Helper()
	var bad []string
	b.js(`(() => {
		const bad = new Set(), texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = document.createRange();
		while (texts.nextNode()) {
			const text = texts.currentNode, box = text.parentElement;
			// Names that people chose (bdi) are broken where they must be.
			if (!text.data.trim() || !box.checkVisibility() || box.closest('.sr, svg, canvas, option, bdi')) continue;
			for (const word of text.data.matchAll(/\p{L}{3,}/gu)) {
				range.setStart(text, word.index);
				range.setEnd(text, word.index + word[0].length);
				const lines = [...range.getClientRects()].filter(r => r.width > 0);
				if (new Set(lines.map(r => Math.round(r.top))).size > 1) bad.add(word[0] + ' is broken');
				const cell = box.closest('td, [role=cell]')?.getBoundingClientRect();
				if (cell && lines.some(r => r.right > cell.right + 1)) bad.add(word[0] + ' is cut off');
			}
		}
		return [...bad];
	})()`, &bad)
	if len(bad) > 0 {
		b.shootFailure()
		b.t.Errorf("%s: %v", where, bad)
	}
}

// TestSlowRefusalsInRussian: the dialog for blocks and the pages say in Russian why something is refused, although the API answers in
// English.
func TestSlowRefusalsInRussian(t *testing.T) {
	l := lab(t)
	node, err := l.Node("node-1")
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("operator")
	b.js(`(localStorage.setItem('lang', 'ru'), true)`, new(bool))
	b.go_("/")
	for _, c := range []struct{ target, want string }{
		{node.Addresses[0], "Адрес " + node.Addresses[0] + " под защитой"},
		{"100.64.0.0/14", "Слишком широко: без подтверждения один запрос может затронуть"},
	} {
		b.until("the overview is shown", `document.querySelector('[data-node]')`)
		b.press("b")
		b.write("#block-target", c.target)
		b.until("the target is offered", `document.querySelector('#target-hits [role=option][aria-selected=true]')`)
		b.press(kb.Enter)
		b.until("it is refused in Russian", says("[data-refused]", c.want))
		b.until("nothing is said in English", `!/[a-z]{3}/i.test(document.querySelector('[data-refused]').innerText)`)
		b.click("Отмена")
	}
	for path, want := range map[string]string{
		"/vms/nobody": "Нет машины «nobody».",
		"/explain?src=192.0.2.256&dst=" + address(t, l, "guest1"): "Адрес источника «192.0.2.256»: нужен адрес, например 192.0.2.7, или",
	} {
		b.go_(path)
		if strings.HasPrefix(path, "/explain") {
			b.click("Проверить")
		}
		b.until(path+" says why in Russian", says("[role=alert] strong", want))
	}
	b.quiet()
}

// TestSlowAnAccountComesBeforeItsVMs: whoever types a whole account id means the account.
func TestSlowAnAccountComesBeforeItsVMs(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest2")
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/vms/"+vm, map[string]any{"owner": "acct-7"}, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Call(context.Background(), "node-1", "PUT", "/v1/vms/"+vm, map[string]any{}, nil); err != nil {
			t.Error(err)
		}
	})
	b := open(t, l, "node-1")
	b.login("operator")
	b.press("b")
	const chosen, second = "#target-hits [role=option][aria-selected=true]", "#target-hits [role=option]:nth-child(2)"
	b.write("#block-target", "acct-")
	b.until("a part of the id finds the VM first", says(chosen, "guest2")+" && "+says(second, "acct-7 Account"))
	b.write("#block-target", "7")
	b.until("the whole id finds the account first", says(chosen, "acct-7 Account")+" && "+says(second, "guest2"))
	b.press(kb.Enter)
	b.until("the account is the target", `document.querySelector('dialog [data-target="acct-7"]')`)
	b.quiet()
}
