package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/internal/state"
)

func TestOnlyACopyThatIsSickAloneMayBeRestarted(t *testing.T) {
	w := withCopies(t, "a", "b")
	for _, both := range []bool{false, true} {
		w.sick = map[string]bool{"a": true, "b": both}
		w.pass(2 * time.Second)
		if alone := w.assigned("a").Backs[0].SickAlone; alone == both || w.assigned("b").Backs[0].SickAlone {
			t.Errorf("both copies are sick: %v; the first one counts as sick alone: %v", both, alone)
		}
	}
}

func TestOnlyNewVersionsAreCheckedWithTheVisitorsName(t *testing.T) {
	w := withCopies(t, "a")
	w.app(func(a *state.App) { a.Version, a.OriginsSince = 2, 2 })
	w.pass(2 * time.Second)
	w.want("during the update", "a:1 a:2", "")
	for _, b := range w.assigned("a").Backs {
		version := w.last.Places[b.ID].Version
		if slices.Contains(b.HealthOrigins, "http://203.0.113.9:8001") != (version == 2) {
			t.Errorf("version %d is checked at %q", version, b.HealthOrigins)
		}
	}
}
