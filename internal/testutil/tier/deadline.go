package tier

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// deadlineVariable has the time after which CI starts no more tests, in seconds since 1970.
const deadlineVariable = "PALISADE_TEST_DEADLINE"

var deadline time.Time //nolint:gochecknoglobals // one for the process; zero if there is none

// readDeadline also skips all tests of a program that starts too late. Child processes do not inherit the deadline, because a test that has
// begun may start its own program again.
func readDeadline() {
	seconds, err := strconv.ParseInt(os.Getenv(deadlineVariable), 10, 64)
	if err != nil {
		return
	}
	deadline = time.Unix(seconds, 0)
	_ = os.Unsetenv(deadlineVariable)
	if time.Now().After(deadline) {
		os.Args = skipping(os.Args, ".")
	}
}

// IsLate reports whether CI's deadline has passed for a test. A subtest is never late: if it were skipped, its parent would seem to pass.
func IsLate(t testing.TB) bool {
	if deadline.IsZero() || strings.Contains(t.Name(), "/") {
		return false
	}
	return time.Now().After(deadline)
}

// SkipIfLate skips a test that is late.
func SkipIfLate(t testing.TB) {
	t.Helper()
	if IsLate(t) {
		t.Skip("not started: " + deadlineVariable + " has passed")
	}
}
