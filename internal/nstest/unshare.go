package nstest

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// init reserves the main thread for the main goroutine. /proc/self and /proc/net show the namespace of the main thread, so a test that
// called Unshare on it would change what all other tests read there.
func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only init is sure to run on the main thread

// Unshare moves the calling goroutine into a new network namespace. Its child processes inherit the namespace; other goroutines do not.
func Unshare(t testing.TB) {
	t.Helper()
	runtime.LockOSThread() // stays locked, so that the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}
