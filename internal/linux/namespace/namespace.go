// Package namespace creates network namespaces, and runs code in them.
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
	return onDisposableThread(func() error {
		if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter a network namespace: %w", err)
		}
		return f()
	})
}

// New returns a new network namespace. It exists until the file and all of its sockets are closed.
func New() (file *os.File, err error) {
	err = onDisposableThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		file, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	return file, err
}

// onDisposableThread runs f on a thread that ends afterwards, so that no other goroutine inherits its namespace.
func onDisposableThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // stays locked, so that the thread ends with the goroutine
		if unix.Gettid() == os.Getpid() {
			// This is the main thread. It must keep its namespace, because /proc/self shows it and Go never ends this thread. Try again
			// while the main thread is locked, which forces the new goroutine onto another thread.
			done <- onDisposableThread(f)
			runtime.UnlockOSThread()
			return
		}
		done <- f()
	}()
	return <-done
}
