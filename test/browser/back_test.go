package browser

import "fmt"

// dialogClosed is a JavaScript expression: no dialog is open.
const dialogClosed = `!document.querySelector('dialog[open]')`

// back presses the browser's Back button.
func (b *tab) back() {
	b.t.Helper()
	b.js(`(history.back(), true)`, new(bool))
}

// backClosesDialog checks that Back closes the open dialog, and stays on its page.
func (b *tab) backClosesDialog() {
	b.t.Helper()
	var address string
	b.js(`location.href`, &address)
	b.back()
	b.until("Back has closed only the dialog", fmt.Sprintf(`%s && location.href === %q`, dialogClosed, address))
}
