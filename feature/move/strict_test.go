package move

import (
	"context"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/move/internal/linktest"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestAnOldFleetRefusesClearTextOnceNoTunnelNeedsIt(t *testing.T) {
	for name, c := range map[string]struct {
		link   *state.Encrypted
		says   map[string]protocol.LinkState // the away node's answer; nil if it has none
		strict bool
	}{
		"no tunnel":                 {strict: true},
		"an encrypted one":          {link: &both, strict: true},
		"one direction":             {link: &state.Encrypted{Home: true}},
		"clear text":                {link: &state.Encrypted{}, says: map[string]protocol.LinkState{"7": {}}},
		"in the hoster's WireGuard": {link: &state.Encrypted{}, says: map[string]protocol.LinkState{"7": {Encrypted: true}}, strict: true},
		"nobody knows":              {link: &state.Encrypted{}},
	} {
		m, f := pair{upgraded: true, keys: "b"}.away(t) // a is a new node that can't encrypt
		if c.link != nil {
			l := linktest.LinkTo(7, "a", 1)
			l.Home.Node, l.Encrypted = "b", *c.link
			f.Apply(l.Put())
		}
		if c.says != nil {
			topic, answer := protocol.AskLinks.By(func(context.Context, string) *map[string]protocol.LinkState { return &c.says })
			f.Peers["a"].Answers[topic] = answer
		}
		if _, err := m.becomeStrict(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := m.store(t.Context(), new(linktest.LinkTo(8, "", 1)))
		if (err != nil) != c.strict || c.strict && !strings.Contains(err.Error(), "allow_clear_text") {
			t.Errorf("%s: a new link in clear text gives %v, want a refusal: %v", name, err, c.strict)
		}
	}
}

func TestTheLeaderMakesAnOldFleetStrictWhenItsUpgradeIsFinal(t *testing.T) {
	f := apitest.NewUpgraded(t, strictFormat-1)
	m := newMover(featuretest.Node(f, feature.Node{}), &Config{})
	if _, err := m.becomeStrict(t.Context()); err != nil || state.IsStrict(f.View()) {
		t.Fatalf("before the upgrade is final: strict %v, %v", state.IsStrict(f.View()), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = m.runStrict(ctx) }()
	defer func() { cancel(); <-done }()
	f.Apply(fsm.FinishUpgrade{Format: strictFormat})
	wait.Until(t, "the fleet is strict", func() bool { return state.IsStrict(f.View()) })
}
