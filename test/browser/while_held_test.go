package browser

import (
	"net/http"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
)

func TestSlowABlockOnACustomersAddressIsForThatCustomerByDefault(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("operator")
	typed := address(t, l, "guest2")
	for _, keepDefault := range []bool{true, false} {
		b.press("b")
		b.write("#block-target", typed)
		b.until("the VM comes before its address", says("#target-hits [role=option][aria-selected=true]", "guest2"))
		b.press(kb.ArrowDown)
		b.until("then the address alone", says("#target-hits [role=option][aria-selected=true]", typed+" Address"))
		b.press(kb.Enter)
		b.until("the option is preselected", `document.querySelector('#b-while-held')?.checked`)
		if !keepDefault {
			b.clickOn("#b-while-held")
		}
		b.click("Block now")
		b.until("it is in force", `document.querySelector('dialog[open] [data-receipts=complete]')`)
		var active struct{ Items []client.Block }
		if err := l.Call(t.Context(), "node-1", http.MethodGet, "/v1/blocks?state=active", nil, &active); err != nil {
			t.Fatal(err)
		}
		if made := active.Items; len(made) != 1 || (made[0].Holder != nil) != keepDefault {
			t.Errorf("with the option %t, the blocks are %+v", keepDefault, made)
		}
		b.click("Close")
		b.until("the dialog closes", `!document.querySelector('dialog[open]')`)
		l.Heal(t)
	}
	b.quiet()
}
