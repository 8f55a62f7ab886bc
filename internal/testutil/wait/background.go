package wait

import (
	"context"
	"testing"
)

// Background calls run in a goroutine with the test's context, and ignores its error. When the test ends, it waits for run to return.
//
// Call it after t.TempDir. Cleanups run in reverse order, so the goroutine then stops before the directory is removed.
func Background(t testing.TB, run func(context.Context) error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = run(t.Context())
	}()
	t.Cleanup(func() { <-done })
}
