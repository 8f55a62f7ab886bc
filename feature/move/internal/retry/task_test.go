package retry

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// TestAFailureIsForgotten: a task that nobody needs any more is not a problem, for example because its VM has left.
func TestAFailureIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := Tasks{log: slog.New(slog.DiscardHandler), list: map[string]*task{}}
		keep := func(string, bool) bool { return true }
		for range 60 {
			all.Try(t.Context(), "spares 7", func(context.Context) error { return errors.New("no answer") })
			time.Sleep(time.Second)
			if all.Keep(keep); all.Failing() != "no answer" {
				t.Fatalf("while it fails, the problem is %q", all.Failing())
			}
		}
		time.Sleep(time.Minute)
		if all.Keep(keep); all.Failing() != "" {
			t.Errorf("a minute later, the problem is still %q", all.Failing())
		}
	})
}
