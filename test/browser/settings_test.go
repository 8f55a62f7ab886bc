package browser

import (
	"fmt"
	"testing"
)

// TestSlowTheSmallestNewContentIsASetting: an admin changes on the page how small the new content of a blocked list may be, in percent of
// the old one.
func TestSlowTheSmallestNewContentIsASetting(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("admin")
	b.visit("/settings")
	b.until("the page shows the default", `document.querySelector('#s-share')?.value === '50'`)
	b.js(`(document.querySelector('#s-share').select(), true)`, new(bool))
	b.write("#s-share", "70")
	b.click("Save")
	var now struct {
		Share int `json:"min_list_share"`
	}
	l.Eventually(t, "the fleet has the setting", func() error {
		err := l.Call(t.Context(), "node-2", "GET", "/v1/settings", nil, &now)
		if err == nil && now.Share != 70 {
			err = fmt.Errorf("it has %d", now.Share)
		}
		return err
	})
	b.until("the page has the answer", `!`+button("Undo"))
	b.js(`(document.querySelector('#s-share').select(), true)`, new(bool))
	b.write("#s-share", "50")
	b.click("Save")
	b.until("it is saved", `document.querySelector('#s-share').value === '50' && !`+button("Undo"))
	b.quiet()
}
