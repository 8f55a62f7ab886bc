package browser

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// busily changes a VM that is not on the page, many times a second, until stop is called or the test ends.
func busily(t *testing.T, l *rig.Rig) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for i := 0; ctx.Err() == nil; i++ {
			body := map[string]string{"name": fmt.Sprintf("busy-%d", i)}
			if err := l.Call(ctx, "node-2", "PUT", "/v1/vms/busy", body, nil); err != nil && ctx.Err() == nil {
				t.Errorf("change a VM: %v", err)
				return
			}
		}
	}()
	return func() { cancel(); <-ended }
}

// TestSlowABusyFleetIsShownAsItIs: the page of a VM or a node shows blocks and lifts there, although another VM changes all the time. The
// page must not send a request for each of those changes.
func TestSlowABusyFleetIsShownAsItIs(t *testing.T) {
	l := lab(t)
	vm := id(t, l, "guest1")
	b := open(t, l, "node-1")
	b.login("viewer")
	stop := busily(t, l)
	defer stop()
	for _, path := range []string{"/vms/" + vm, "/nodes/node-1"} {
		b.visit(path)
		b.until(path+" is shown", `document.querySelector('h1 .badge')`)
		block, _ := l.Block(t, "node-1", client.Target{VM: vm})
		b.until("the block is shown while others change", `document.querySelector('#main .badge.blocked')`)
		l.Lift(t, "node-1", block.ID)
		b.until("the lift is shown while others change", `!document.querySelector('#main .badge.blocked')`)
		// Each panel is read again every 1 to 5 s. The count is a mean over 9 s, so that it does not depend on when the counting begins.
		var asked float64
		b.js(`new Promise(done => {
			const began = performance.now();
			performance.clearResourceTimings();
			setTimeout(() => done(performance.getEntriesByType('resource').filter(e => e.startTime >= began).length * 3000 /
				(performance.now() - began)), 9000);
		})`, &asked)
		t.Logf("%s asks %.1f times in 3 s, on average", path, asked)
		if asked > 20 {
			t.Errorf("%s asks more than 20 times in 3 s", path)
		}
	}
	b.quiet()
}

// TestSlowChangesOnTheirWayLeave: the overview shows a block as under way until it is in every kernel. No further event is needed to remove
// it there.
func TestSlowChangesOnTheirWayLeave(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("viewer")
	b.watch("on its way", `document.querySelector('.flight')?.innerText.includes('203.0.113.7')`) // it may have arrived before the test looks
	l.Block(t, "node-1", client.Target{Prefix: "203.0.113.7"})
	b.until("the block was shown on its way", `window.seen?.["on its way"]`)
	b.until("it has arrived", `!document.querySelector('.flight')`)
	b.quiet()
}

// TestSlowAnAccountShowsWhatIsAgreed: the page of an account shows blocks that start later beside those in force.
func TestSlowAnAccountShowsWhatIsAgreed(t *testing.T) {
	l := lab(t)
	block, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{Account: "acme"}, Reason: "unpaid",
		StartsAt: time.Now().Add(time.Hour)}, client.Write{})
	if err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.login("operator")
	b.visit("/accounts/acme")
	b.until("the headline has it", says("[data-headline]", "A block is scheduled"))
	b.until("the agreed block is shown",
		fmt.Sprintf(`document.querySelector('[data-cause=planned] a[href="/blacklist/%s"]')`, block.Block.ID))
	b.quiet()
}

// TestSlowBillingLooksAfterItself: users with the scope billing can change their password.
func TestSlowBillingLooksAfterItself(t *testing.T) {
	l := lab(t)
	if err := l.Call(t.Context(), "node-1", "PUT", "/v1/users/till", map[string]string{"scope": "billing", "password": password},
		nil); err != nil {
		t.Fatal(err)
	}
	b := open(t, l, "node-1")
	b.write("#user", "till")
	b.write("#password", password)
	b.press(kb.Enter)
	b.until("the page is shown", `document.querySelector('#main h1')`)
	b.visit("/access")
	b.click("Change the password")
	b.until("the dialog is open", `document.querySelector('dialog[open] #pw-old')`)
	b.write("#pw-old", password)
	b.write("#pw-new", password+" again")
	b.click("Save")
	b.until("it is changed", `!document.querySelector('dialog[open]')`)
	b.quiet()
	other := open(t, l, "node-2")
	other.write("#user", "till")
	other.write("#password", password+" again")
	other.press(kb.Enter)
	other.until("the new password is taken", `document.querySelector('#main h1') && !document.querySelector('#password')`)
	other.quiet()
}
