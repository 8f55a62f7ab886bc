package notify

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

// TestANight has 50 incidents that begin and end, two changes of the leader, and a receiver that is down for 10 minutes and refuses one
// message for a while. In the end, the receiver must have been told of each event once, and of the events of each VM in order.
func TestANight(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.hook("billing", r.URL, "incident", "incident_over")
	b.leader().run(time.Second)
	l, s := b.leader(), b.sender("n1")
	clock := func() time.Time { return b.now }
	s.node.Now = clock
	const incidents = 50
	for i := range incidents {
		switch i {
		case 10:
			r.answer(http.StatusServiceUnavailable)
		case 20, 40: // another node leads
			l, s = b.leader(), b.sender(fmt.Sprint("n", 1+i/20%2))
			s.node.Now = clock
		case 30:
			r.answer(http.StatusBadRequest)
		case 31:
			r.answer(http.StatusOK)
		}
		b.attack(i, 1)
		l.run(3 * time.Second)
		s.round(t, b.now)
		if i%5 == 4 { // the last five are over
			for ended := i - 4; ended <= i; ended++ {
				b.Apply(b.incident(ended, 2000, new(b.now.UTC())))
			}
		}
		for range 6 { // half a minute
			l.run(5 * time.Second)
			s.round(t, b.now)
		}
	}
	for range 60 {
		b.now = b.now.Add(time.Minute)
		l.run(time.Second)
		s.round(t, b.now)
	}
	received := map[string][]string{}
	for _, d := range r.bodies {
		for _, e := range d.Events {
			received[e.VM] = append(received[e.VM], e.Type)
		}
	}
	for i := range incidents {
		if got := received[fmt.Sprint("vm", i)]; !slices.Equal(got, []string{incidentBegun, incidentOver}) {
			t.Errorf("of vm%d it was told %q", i, got)
		}
	}
}
