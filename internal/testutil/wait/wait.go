// Package wait lets tests wait for a condition or a channel. Its own tests refuse other deadlines in the tests of the repository.
package wait

import (
	"cmp"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// Patience is how long a test waits for something that must happen, also as the timeout of a context or a connection. It is long, because
// the machine may be busy. Only a test that fails waits for all of it.
const Patience = 90 * time.Second

// Until waits until ok returns true. Otherwise it ends the test, and says what it has waited for.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	if !Reached(ok) {
		t.Fatalf("not within %v: %s", Patience, what)
	}
}

// Succeeds waits until try returns nil. Otherwise it ends the test with the last error.
func Succeeds(t testing.TB, what string, try func() error) {
	t.Helper()
	Poll{}.Succeeds(t, what, try)
}

// Reached waits until ok returns true, and reports whether it did. It is for callers that report the failure themselves, or that don't run
// on the goroutine of a test.
func Reached(ok func() bool) bool { return Poll{}.Reached(ok) }

// Poll waits for a condition that is costly to check, or that takes long even on an idle machine.
type Poll struct {
	Pause time.Duration // between two checks; by default it grows from 1 to 10 ms
	Limit time.Duration // replaces Patience if it is longer
}

func (p Poll) limit() time.Duration { return max(p.Limit, Patience) }

// Succeeds is the function Succeeds with the pause and the limit of p.
func (p Poll) Succeeds(t testing.TB, what string, try func() error) {
	t.Helper()
	var err error
	if !p.Reached(func() bool { err = try(); return err == nil }) {
		t.Fatalf("not within %v: %s: %v", p.limit(), what, err)
	}
}

// Reached is the function Reached with the pause and the limit of p.
func (p Poll) Reached(ok func() bool) bool {
	begin, pause := time.Now(), loop.Backoff{First: time.Millisecond, Longest: 10 * time.Millisecond}
	for !ok() {
		if time.Since(begin) > p.limit() {
			return false
		}
		time.Sleep(cmp.Or(p.Pause, pause.Next()))
	}
	return true
}

// Receive returns the next value of ch, or the zero value if ch is closed. If neither happens, it ends the test.
func Receive[T any](t testing.TB, what string, ch <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-ch:
	case <-time.After(Patience):
		t.Fatalf("not within %v: %s", Patience, what)
	}
	return value
}
