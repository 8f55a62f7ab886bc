package host

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/feature/apps/hostapi"
)

func TestADailyCopyWithoutE2imageFailsBeforeItStopsTheApp(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s, daily := &Service{dir: dir(t.TempDir())}, hostapi.Back{ID: "p1", Volume: &hostapi.Volume{Copy: "j1"}}
	if err := s.saveVolume(t.Context(), daily, &volumeJob{}); !strings.Contains(fmt.Sprint(err), "install the package e2fsprogs") {
		t.Errorf("the copy ends with %v", err)
	}
}

func TestFreezingIsGivenUpUntilCopiesAreClearlyFastEnough(t *testing.T) {
	dir := t.TempDir()
	for i, step := range []struct {
		seconds int
		tooSlow bool
	}{{20, false}, {30, true}, {20, true}, {5, false}, {20, false}, {60, true}} {
		noteCopyTime(dir, time.Duration(step.seconds)*time.Second)
		if got := tooSlowToFreeze(dir); got != step.tooSlow {
			t.Errorf("after copy %d, of %d s: too slow is %t", i, step.seconds, got)
		}
	}
}
