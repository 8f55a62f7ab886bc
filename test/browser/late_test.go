package browser

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/palisade/palisade/httpapi/client"
)

// holding stops requests of a tab. Each waits until the test releases it or lets it fail.
type holding struct {
	b       *tab
	end     context.CancelFunc
	stopped chan fetch.RequestID
}

// hold stops the page's requests that match a pattern, before they are sent or when their answers have come.
func (b *tab) hold(pattern string, when fetch.RequestStage) *holding {
	b.t.Helper()
	ctx, end := context.WithCancel(b.ctx)
	h := &holding{b: b, end: end, stopped: make(chan fetch.RequestID, 100)}
	chromedp.ListenTarget(ctx, func(ev any) {
		if e, ok := ev.(*fetch.EventRequestPaused); ok {
			h.stopped <- e.RequestID
		}
	})
	b.run("stop "+pattern, fetch.Enable().WithPatterns([]*fetch.RequestPattern{{URLPattern: pattern, RequestStage: when}}))
	return h
}

// next waits for a request that is stopped.
func (h *holding) next(what string) fetch.RequestID {
	h.b.t.Helper()
	select {
	case id := <-h.stopped:
		return id
	case <-time.After(patience):
		h.b.t.Fatalf("%s: no request is stopped: %s", h.b.node, what)
		return ""
	}
}

// release continues a stopped request, and stops no further ones.
func (h *holding) release(actions ...chromedp.Action) {
	h.b.t.Helper()
	h.end()
	h.b.run("let the requests go", append(actions, fetch.Disable())...)
}

// heardOf is a JavaScript expression: the page has got the event of a block or, with "Unblock", that of its end.
func heardOf(block, what string) string {
	return fmt.Sprintf(`document.querySelector('.flight:has(a[href="/blacklist/%s"]) .badge')?.textContent === %q`, block, what)
}

// TestSlowAPageMissesNoEvent: after an event, the page requests the VMs again. The event must not be lost if that request fails, or if an
// answer that is older than the event arrives after it.
func TestSlowAPageMissesNoEvent(t *testing.T) {
	l := lab(t)
	guest, err := l.Guest("guest2")
	if err != nil {
		t.Fatal(err)
	}
	vm, home := guest.VM, guest.Node
	b := open(t, l, "node-2")
	b.login("viewer")

	var prefixes byte
	stir := func() { // makes the page request the VMs
		prefixes++
		l.Block(t, "node-1", client.Target{Prefix: fmt.Sprintf("203.0.113.%d/32", prefixes)})
	}
	read := `performance.getEntriesByType('resource').filter(e => e.name.includes('/v1/vms')).length`
	frames := `new Promise(r => requestAnimationFrame(() => requestAnimationFrame(() => r(true))))`

	block, _ := l.Block(t, "node-1", client.Target{VM: "guest2"})
	b.until("the guest is blocked", shownBlocked(vm))
	h := b.hold("*/v1/vms*", fetch.RequestStageResponse)
	stir()
	h.next("the page reads the VMs after a block")
	l.Lift(t, "node-1", block.ID)
	b.until("the page hears of the lift while it reads", heardOf(block.ID, "Unblock"))
	h.release()
	b.until("the guest is free, though the answer was of before", "!"+shownBlocked(vm))

	block, _ = l.Block(t, "node-1", client.Target{VM: "guest2"})
	b.until("the guest is blocked again", shownBlocked(vm))
	h = b.hold("*/v1/vms*", fetch.RequestStageRequest)
	l.Lift(t, "node-1", block.ID)
	h.release(fetch.FailRequest(h.next("the page reads the VMs after a lift"), network.ErrorReasonConnectionReset))
	b.until("the guest is free, though the reading failed", "!"+shownBlocked(vm))

	b.until("the guest is where it began", on(vm, home))
	h = b.hold("*/v1/vms*", fetch.RequestStageResponse)
	stir()
	h.next("the page reads the VMs")
	var before int
	b.js(read, &before)
	l.Move(t, "guest2", "node-3")
	b.until("the page hears of the move while it reads", on(vm, "node-3"))
	h.release()
	b.until("the answer comes", fmt.Sprintf("(%s) > %d", read, before))
	b.js(frames, new(bool))
	var there bool
	if b.js("!!("+on(vm, "node-3")+")", &there); !there {
		t.Error("an answer from before the move has put the guest back on its old node")
	}
	b.quiet()
	l.Move(t, "guest2", home)
}

// TestSlowABusyPictureGoesOn: while events keep coming, each answer of the API is older than the last event. The page must show it
// nevertheless.
func TestSlowABusyPictureGoesOn(t *testing.T) {
	l := lab(t)
	t.Cleanup(func() { l.Heal(t) })
	b := open(t, l, "node-1")
	b.login("operator")
	b.until("the overview is shown", `document.querySelector('[data-vm]')`)
	h := b.hold("*/v1/schedule*", fetch.RequestStageResponse)
	due, err := l.Clients["node-3"].AddBlock(t.Context(),
		client.BlockRequest{Target: client.Target{VM: "guest3"}, StartsAt: time.Now().Add(2 * time.Hour)}, client.Write{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		answer := h.next("the page reads what is due")
		block, _ := l.Block(t, "node-2", client.Target{Prefix: fmt.Sprintf("203.0.113.%d/32", 200+i)})
		b.until("the page hears of a block meanwhile", heardOf(block.ID, "Block"))
		b.run("let the answer go", fetch.ContinueRequest(answer))
	}
	h.next("the page reads again, because that was of before")
	var shown bool
	if b.js(fmt.Sprintf(`[...document.querySelectorAll('#main section')].some(e => e.innerText.startsWith('Schedule') && e.querySelector('a[href="/blacklist/%s"]'))`, due.Block.ID), &shown); !shown {
		t.Error("the page does not show the scheduled block, although it has received it")
	}
	h.release()
	b.quiet()
}
