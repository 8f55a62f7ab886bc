package customer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestAFixFromBeforeTheBlockStillCounts(t *testing.T) {
	b := newBed(t)
	began := b.View().Time().Add(-time.Minute)
	b.Apply(fsmtest.PutObject(incident.Object, "i1", incident.Incident{VM: "web", Owner: "alice", Kind: "mail", Began: began}, 0))
	byPolicy := func(op fsm.Op) *fsm.Block {
		res, err := b.Propose(t.Context(), fsm.Command{Actor: "policy:spam", Op: op})
		if err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
		return res.Block
	}
	block := func() string {
		made := byPolicy(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: fsm.ReasonAbuse, Incident: "mail", Duration: time.Hour})
		a := shared.Response{State: "acting", Blocks: []string{made.ID}, Until: made.EndsAt}
		b.Apply(fsmtest.PutObject(shared.ResponseName, "i1", a, 0))
		return made.ID
	}
	b.visit(b.link("alice"), "fixed=i1")
	b.shows("alice", "You told us", "!<button")

	first := block()
	var list fixedList
	if b.read("/v1/fixed", &list); len(list.Items) != 1 || !slices.Equal(list.Items[0].Blocks, []string{first}) {
		t.Errorf("after the approval, staff see %+v", list.Items)
	}
	b.shows("alice", "<button")
	b.visit(b.link("alice"), "fixed=i1")
	b.shows("alice", "You told us", "!<button")

	byPolicy(fsm.LiftBlock{ID: first})
	block()
	if b.read("/v1/fixed", &list); len(list.Items) != 0 {
		t.Errorf("after a failed trial, staff see %+v", list.Items)
	}
}

func TestACaseAndItsManualBlockShareACard(t *testing.T) {
	b := newBed(t)
	i := incident.Incident{VM: "web", Owner: "alice", Kind: "report_phishing", Began: b.View().Time().Add(-time.Minute)}
	i.Case = &incident.Case{ConfirmedBy: "user:ann"}
	wantCards := func(when string, cards, buttons int) {
		t.Helper()
		b.Apply(fsmtest.PutObject(incident.Object, "c1", i, 0))
		if _, page := b.visit(b.link("alice"), ""); strings.Count(page, "<article") != cards || strings.Count(page, "<button") != buttons {
			t.Errorf("%s: want %d cards and %d buttons:\n%s", when, cards, buttons, page)
		}
	}
	block := b.Apply(fsm.AddBlock{Target: fsm.Target{VM: "web"}, Reason: fsm.ReasonAbuse, PublicNote: "NOTE", Duration: time.Hour}).Block
	wantCards("an open case", 1, 1)
	b.shows("alice", "NOTE", "Until", "!until the incident is over", "!lifts", "!automatically")
	i.Ended = new(block.CreatedAt)
	wantCards("a closed case", 1, 1)
	i.Ended = new(block.CreatedAt.Add(-time.Hour))
	wantCards("a case that was closed long before the block", 2, 1)
}
