package loop_test

import (
	"testing"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	b := loop.Backoff{First: time.Second, Longest: 5 * time.Second}
	for range 2 {
		for i, want := range []float64{1, 2, 4, 5, 5} {
			if got := b.Next(); got.Seconds() != want {
				t.Errorf("pause %d is %v, want %v s", i, got, want)
			}
		}
		b.Reset()
	}
	if got := loop.Doubled(time.Hour, 1000, 24*time.Hour); got != 24*time.Hour {
		t.Errorf("after 1,000 attempts the pause is %v", got)
	}
}
