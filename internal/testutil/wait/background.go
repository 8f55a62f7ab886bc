package wait

import (
	"context"
	"testing"
)

// Background runs a loop until the test ends, and ignores its error. The test waits for the loop to return before it runs the cleanups
// that were registered earlier, so the loop can't write to a temporary directory while that is being removed.
func Background(t testing.TB, run func(context.Context) error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = run(t.Context())
	}()
	t.Cleanup(func() { <-done })
}
