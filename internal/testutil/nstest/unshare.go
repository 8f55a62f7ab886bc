package nstest

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// init keeps tests off the main thread. /proc/self and /proc/net show that thread's network namespace to the whole process,
// so Unshare must never change it.
func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only init is sure to run on the main thread

// Unshare moves the calling goroutine into a new network namespace. Its child processes inherit the namespace; other goroutines do not.
func Unshare(t testing.TB) {
	t.Helper()
	testenv.NeedRoot(t)
	runtime.LockOSThread() // stays locked, so that the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}
