//test:race calls share connections

package peer

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestWhoWasCutOffComesBack: a copy is accepted, because nothing answers at the node's address, as if the node had moved. But the original
// was only out of reach. When it answers there again, it replaces the copy.
func TestWhoWasCutOffComesBack(t *testing.T) {
	t.Parallel()
	original, copied := identity.Incarnation{Generation: 2, Instance: 11}, identity.Incarnation{Generation: 3, Instance: 12}
	there, gone := make(chan identity.Incarnation, 1), errors.New("no route to host")
	var floor, cuts atomic.Uint64
	c := newContacts(&Options{
		Starts: func(string) uint64 { return floor.Load() },
		Spawn:  func(f func(context.Context)) { go f(t.Context()) },
		Ask: func(context.Context, string) (identity.Incarnation, error) {
			select {
			case n := <-there:
				there <- n
				return n, nil
			default:
				return identity.Incarnation{}, gone
			}
		},
	}, func() { cuts.Add(1) })
	c.Introduce(1, identity.Incarnation{})
	meet := func(l identity.Incarnation) error { return c.meet(t.Context(), "n", Greeting{1, l}, nil) }
	refused := func(err error) bool { _, ok := errors.AsType[*refusal](err); return ok }
	there <- original
	if err := meet(original); err != nil {
		t.Fatal(err)
	}
	<-there
	if err := meet(copied); err != nil {
		t.Fatalf("nothing answers at the node's address, but a later incarnation is refused: %v", err)
	}
	if !refused(meet(original)) {
		t.Error("an older incarnation is accepted although nothing answers at the node's address")
	}
	if !c.mustCut("n", original) || c.mustCut("n", copied) {
		t.Error("the wrong connections are cut")
	}
	there <- original
	if err := meet(original); err != nil {
		t.Errorf("the original is back and is refused: %v", err)
	}
	if err := meet(copied); !refused(err) || !strings.Contains(err.Error(), "runs elsewhere") {
		t.Errorf("the copy is told %v", err)
	}
	if !c.mustCut("n", copied) || c.mustCut("n", original) {
		t.Error("the copy's connections stay")
	}

	// The original replaces the copy even if it does not contact this node, because this node checks the address again.
	<-there
	if err := meet(copied); err != nil {
		t.Fatal(err)
	}
	there <- original
	c.mu.Lock()
	b := c.incarnations["n"]
	b.asked = time.Now().Add(-2 * askAgain)
	c.incarnations["n"] = b
	c.mu.Unlock()
	wait.Until(t, "the copy is refused, because the original answers at the node's address", func() bool { return refused(meet(copied)) })
	floor.Store(3)
	if !refused(meet(original)) {
		t.Error("an incarnation is accepted although the state knows of a later start")
	}
	if !c.mustCut("n", original) {
		t.Error("the state knows of a later start, and the connections stay")
	}
	wait.Until(t, "connections are cut four times", func() bool { return cuts.Load() >= 4 })
}

// TestOneNodeRefusesNobody: a single compromised node can't make others believe that they were refused, because most nodes have to say so.
func TestOneNodeRefusesNobody(t *testing.T) {
	var roster members.Roster
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		roster.Peers = append(roster.Peers, members.Peer{ID: id})
	}
	dir, err := members.New("n1", "", roster)
	if err != nil {
		t.Fatal(err)
	}
	var ended error
	c := newContacts(&Options{Members: dir, End: func(err error) { ended = err }}, func() {})
	c.Introduce(1, identity.Incarnation{Generation: 1, Instance: 2})
	well, lie := http.Header{}, http.Header{}
	well.Set(selfHeader, c.Self().header())
	lie.Set(selfHeader, c.Self().header())
	lie.Set(refusalHeader, refusedCopy)
	for _, id := range []string{"n2", "n3", "n4"} {
		c.noteAnswer(id, well, "")
	}
	for range 10 {
		c.noteAnswer("n2", lie, "so they say")
	}
	if ended != nil {
		t.Fatalf("the refusal of a single node was enough to call Options.End with %v", ended)
	}
	c.noteAnswer("n3", lie, "so they say")
	if refused, ok := errors.AsType[*RefusedError](ended); !ok || refused.Why != "so they say" {
		t.Errorf("two of three nodes refuse this one: Options.End was called with %v, want their refusal", ended)
	}
}
