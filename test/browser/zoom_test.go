package browser

import (
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowAPlotIsZoomedByMouseAndFinger zooms into a plot, first by dragging the mouse over it and then with two fingers.
func TestSlowAPlotIsZoomedByMouseAndFinger(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-1")
	b.login("viewer")
	b.visit("/vms/" + id(t, l, "guest1"))
	b.until("the plot is drawn", `document.querySelector('[data-traffic=known] .u-over')`)
	// at returns a place in the plot: x is 0 at its left edge and 1 at its right one.
	at := func(x float64) (left, top float64) {
		t.Helper()
		var box struct{ X, Y, Width, Height float64 }
		b.js(`(o => { o.scrollIntoView({block: 'center'}); const r = o.getBoundingClientRect(); return {X: r.x, Y: r.y, Width: r.width, Height: r.height} })(document.querySelector('[data-traffic] .u-over'))`, &box)
		return box.X + x*box.Width, box.Y + box.Height/2
	}
	mouse := func(kind input.MouseType, x float64) {
		t.Helper()
		left, top := at(x)
		b.run("move the mouse", input.DispatchMouseEvent(kind, left, top).WithButton(input.Left).WithClickCount(1))
	}
	const chosen = `document.querySelector('[data-traffic] [data-stretch]')`
	// The panels above the plot grow when their data arrive. If that moves the plot during a gesture, the gesture misses it.
	choose := func(what string, gesture func()) {
		t.Helper()
		wait.Poll{Pause: 250 * time.Millisecond, Limit: patience}.Reached(func() (ok bool) {
			gesture()
			b.js("!!"+chosen, &ok)
			return ok
		})
		b.until(what, chosen)
	}
	choose("the mouse has chosen a stretch", func() {
		mouse(input.MouseMoved, .2)
		mouse(input.MousePressed, .3)
		mouse(input.MouseMoved, .5)
		mouse(input.MouseMoved, .6)
		mouse(input.MouseReleased, .6)
	})
	b.click("Reset zoom")
	b.until("it follows again", "!"+chosen)

	fingers := func(kind input.TouchType, places ...float64) {
		t.Helper()
		var points []*input.TouchPoint
		for i, x := range places {
			left, top := at(x)
			points = append(points, &input.TouchPoint{X: left, Y: top, ID: float64(i + 1)})
		}
		b.run("move fingers", input.DispatchTouchEvent(kind, points))
	}
	choose("two fingers have chosen a stretch", func() {
		fingers(input.TouchStart, .3)
		fingers(input.TouchStart, .3, .5)
		fingers(input.TouchMove, .1, .7)
		fingers(input.TouchEnd)
	})
	b.quiet()
}
