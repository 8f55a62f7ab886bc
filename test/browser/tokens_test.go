package browser

import "testing"

func TestSlowATokenIsRotated(t *testing.T) {
	l := lab(t)
	if err := l.Call(t.Context(), "node-1", "POST", "/v1/tokens", map[string]string{"name": "shop", "scope": "billing"}, nil); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/access")
	b.click("Rotate shop")
	b.confirm("Rotate")
	b.until("the new secret is shown", `document.querySelector('dialog[open]')?.innerHTML.includes('plt_')`)
	b.click("Close")
	b.until("the old secret is listed", `document.querySelector('#main').innerText.includes('old secret:')`)
	b.shoot("token-rotated")
	b.click("Revoke old secret shop")
	b.confirm("Revoke old secret")
	b.until("the old secret is gone", `!document.querySelector('#main').innerText.includes('old secret:')`)
	b.click("Delete shop")
	b.confirm("Delete")
	b.quiet()
}
