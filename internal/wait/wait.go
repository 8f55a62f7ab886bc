// Package wait lets tests wait for a condition.
package wait

import (
	"errors"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/loop"
)

// patience is long, because the machine may be busy. Only a test that fails waits for all of it.
const patience = 90 * time.Second

// Until waits until ok returns true. Otherwise it ends the test, and says what it has waited for.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Succeeds(t, what, func() error {
		if ok() {
			return nil
		}
		return errors.New("not yet")
	})
}

// Succeeds waits until try returns nil. Otherwise it ends the test with the last error.
func Succeeds(t testing.TB, what string, try func() error) {
	t.Helper()
	begin, pause := time.Now(), loop.Backoff{First: time.Millisecond, Longest: 10 * time.Millisecond}
	for err := try(); err != nil; err = try() {
		if time.Since(begin) > patience {
			t.Fatalf("not within %v: %s: %v", patience, what, err)
		}
		time.Sleep(pause.Next())
	}
}
