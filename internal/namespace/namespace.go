// Package namespace runs code in another network namespace.
package namespace

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Do runs f on a thread in the network namespace with this file descriptor, and waits for it. Sockets that f opens belong to the
// namespace, also when other threads use them. Goroutines that f starts are not in it.
func Do(fd int, f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // stays locked, so that the thread ends with the goroutine
		if unix.Gettid() == os.Getpid() {
			// The first thread of a process can't end, and its namespace counts as that of the whole process. This goroutine keeps the first
			// thread while it waits, so the next attempt gets another one.
			done <- Do(fd, f)
			runtime.UnlockOSThread()
			return
		}
		if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter a network namespace: %w", err)
			return
		}
		done <- f()
	}()
	return <-done
}
