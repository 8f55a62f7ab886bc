package notify

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/notify/channel/channeltest"
	"github.com/palisade/palisade/fsm"
)

// TestAFleetWithoutALeaderTellsPeople: the first of the nodes that still run sends one message. Without a leader, nothing can be written
// into the state.
func TestAFleetWithoutALeaderTellsPeople(t *testing.T) {
	b, r := newBed(t), newReceiver(t)
	b.Admit("n2")
	b.hook("ann", r.URL, "problem")
	b.hook("customer", r.URL, "incident")
	doubt := "it has no contact with a leader"
	b.node.Doubt = func() string { return doubt }
	b.node.Voters = func() []string { return []string{"n3"} }
	nodes := map[string]*alone{}
	since := b.now
	for _, id := range []string{"n1", "n2"} {
		n := b.node
		n.ID = id
		a := &alone{sender: newSender(n, channeltest.Loopback())}
		nodes[id] = a
		b.Set(func() {
			topic, answer := askCanSend.By(a.CanSend)
			b.Peers[id].Answers = map[string]fsm.Answerer{topic: answer}
			b.Peers[id].Problems = []fsm.Problem{{Code: codeNoQuorum, Severity: fsm.Critical, Since: since}}
			b.FailWith = func(fsm.Command) error { return fsm.ErrUnavailable }
		})
	}
	look := func(after time.Duration, want int) {
		t.Helper()
		for range 2 {
			for _, id := range []string{"n2", "n1"} {
				nodes[id].look(t.Context(), since.Add(after))
			}
		}
		if got := len(r.got()); got != want {
			t.Fatalf("after %s, %d messages have arrived, want %d", after, got, want)
		}
	}
	look(aloneAfter-time.Second, 0)
	r.answer(http.StatusServiceUnavailable)
	look(aloneAfter, 0)
	r.answer(http.StatusOK)
	look(aloneAfter+time.Minute, 1)
	look(time.Hour, 1)
	if e := r.bodies[0].Events[0]; e.Type != problem || e.Kind != codeNoQuorum || e.Node != "n1" ||
		!strings.Contains(e.Text, "run on n1: systemctl stop palisade; palisade recover") {
		t.Errorf("people are told %+v", e)
	}

	doubt = ""
	look(time.Hour, 1)
	doubt = "it has no contact with a leader"
	b.Set(func() { b.Peers["n2"].Problems = nil }) // it hears the leader, which sends messages
	look(2*time.Hour, 1)
	b.Set(func() { b.Peers["n2"].Down = true })
	look(3*time.Hour, 2)
}
