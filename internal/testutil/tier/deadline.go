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

// SkipIfLate skips a test if CI's deadline has passed. It never skips a subtest, because its parent would then seem to have passed.
func SkipIfLate(t testing.TB) {
	t.Helper()
	if deadline.IsZero() || strings.Contains(t.Name(), "/") {
		return
	}
	if time.Now().After(deadline) {
		t.Skip("not started: " + deadlineVariable + " has passed")
	}
}
