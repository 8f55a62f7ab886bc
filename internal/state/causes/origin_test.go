package causes_test

import (
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestWhatEndsABlock(t *testing.T) {
	fleet, end := apitest.New(t), time.Now().Add(time.Hour)
	fleet.Form()
	for block, state := range map[string]string{"b1": "acting", "b2": "over"} {
		answer := map[string]any{"vm": "web", "state": state, "blocks": []string{block}, "until": end}
		fleet.Apply(fsmtest.PutObject(shared.ResponseName, state, answer, 0))
	}
	for name, c := range map[string]struct {
		block          fsm.Block
		ends, incident string
	}{
		"without an end":       {fsm.Block{}, "person", ""},
		"with an end":          {fsm.Block{EndsAt: end}, "time", ""},
		"of a quota":           {fsm.Block{Actor: causes.QuotaActor, EndsAt: end}, "period", ""},
		"of an open incident":  {fsm.Block{ID: "b1", Actor: "policy:p", EndsAt: end}, "incident", "acting"},
		"changed by a person":  {fsm.Block{ID: "b1", Actor: "policy:p", EndsAt: end.Add(time.Hour)}, "time", "acting"},
		"of a closed incident": {fsm.Block{ID: "b2", Actor: "policy:p", EndsAt: end}, "time", "over"},
		"not in its answer yet": {fsm.Block{Actor: "policy:p", EndsAt: end, Note: causes.PolicyNote("acting", "spam", "p")},
			"incident", "acting"},
	} {
		c.block.Target.VM = "web"
		got := causes.OriginOf(fleet.View(), &c.block)
		if got.Ends != c.ends || got.Incident != c.incident || got.EndsAt.IsZero() != (c.ends == "person" || c.ends == "incident") {
			t.Errorf("a block %s: %+v", name, got)
		}
	}
}

func TestPolicyNotesKeepTheOriginalNamesOfKinds(t *testing.T) {
	const stored = "incident i1: password guessing, by policy p"
	if note := causes.PolicyNote("i1", "brute force", "p"); note != stored {
		t.Errorf("the note is %q, want %q", note, stored)
	}
	if _, name := causes.ReadPolicyNote(stored); name != "brute force" {
		t.Errorf("the kind is %q", name)
	}
}
