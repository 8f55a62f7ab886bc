package nstest

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// The namespace of the first thread counts as that of the whole process, for example in /proc/net. So no test may get that thread.
func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only init is sure to run on the first thread

// Unshare moves the goroutine of a test into a new network namespace. Commands that it starts are in there, too; other goroutines are not.
func Unshare(t testing.TB) {
	t.Helper()
	runtime.LockOSThread() // stays locked, so that the thread and its namespace end with the test
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}
