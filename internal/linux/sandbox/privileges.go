package sandbox

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// runUnprivileged runs a command from a thread that has given up its privileges. The thread ends afterwards.
func runUnprivileged(cmd *exec.Cmd) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread can't end, so occupy it and take another one
			defer runtime.UnlockOSThread()
			done <- runUnprivileged(cmd)
			return
		}
		if err := dropPrivileges(); err != nil {
			done <- fmt.Errorf("drop privileges: %w", err)
			return
		}
		done <- cmd.Run()
	}()
	return <-done
}

// dropPrivileges keeps the programs that this thread starts from getting capabilities, or the agent's raised priority.
func dropPrivileges() error {
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, 0) // may fail if the priority is lower already
	// Only root needs capset, and the systemd unit forbids it. The child checks the outcome.
	var none [2]unix.CapUserData
	_ = unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
	return errors.Join(
		unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), // or execve would give root all capabilities back
	)
}

func checkUnprivileged() error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	if sets[0].Permitted|sets[1].Permitted != 0 {
		return errors.New("it still has capabilities; run the agent as the user palisade, or allow it the system call capset")
	}
	return nil
}
