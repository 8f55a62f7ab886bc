package host

import (
	"testing"
	"time"
)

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
