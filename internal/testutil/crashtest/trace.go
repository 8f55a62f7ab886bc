package crashtest

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// Run runs a command, and calls visit after each system call that changes or syncs something in the directory, or writes to the standard
// output. No other such call runs meanwhile. If visit returns false, the process is killed, and Run returns false. The command's standard
// streams must be files or nil.
func (d *Disk) Run(cmd *exec.Cmd, visit func() bool) (finished bool) {
	runtime.LockOSThread() // the tracer is a thread
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true}
	err := cmd.Start()
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
		testenv.Skip(d.t, "needs ptrace: %v", err)
	}
	check(d.t, err)
	pid := cmd.Process.Pid
	defer func() {
		_ = cmd.Process.Kill()
		for thread := pid; thread > 0; {
			thread, _ = waitFor(-pid)
		}
		_ = cmd.Process.Release()
	}()
	thread, status := waitFor(pid)
	check(d.t, unix.PtraceSetOptions(pid, unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_EXITKILL))
	for ; thread > 0 && (thread != pid || status.Stopped()); thread, status = waitFor(-pid) {
		signal := 0
		switch status.StopSignal() {
		case unix.SIGTRAP | 0x80: // a system call
			if d.finishCall(thread) && !visit() {
				return false
			}
		case unix.SIGTRAP, unix.SIGSTOP: // caused by tracing
		default:
			signal = int(status.StopSignal())
		}
		_ = unix.PtraceSyscall(thread, signal) // fails if the thread has ended
	}
	if status.ExitStatus() != 0 {
		d.t.Errorf("the traced process ended with status %#x", status)
	}
	return true
}

// waitFor returns the next thread that has stopped or ended, -1 if none is left.
func waitFor(pid int) (int, unix.WaitStatus) {
	for {
		var status unix.WaitStatus
		if thread, err := unix.Wait4(pid, &status, unix.WALL, nil); !errors.Is(err, unix.EINTR) {
			return thread, status
		}
	}
}

// syscallInfo is the kernel's struct ptrace_syscall_info at the entry of a call.
type syscallInfo struct {
	op     uint8
	_      [23]byte
	number uint64
	args   [6]uint64
}

// finishCall lets a stopped thread finish its system call if that may change a file, and reports whether Run must call visit.
func (d *Disk) finishCall(thread int) bool {
	var call syscallInfo
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), unsafe.Sizeof(call),
		uintptr(unsafe.Pointer(&call)), 0, 0)
	if errno != 0 || call.op != unix.PTRACE_SYSCALL_INFO_ENTRY || !call.writes() {
		return false
	}
	check(d.t, unix.PtraceSyscall(thread, 0))
	waitFor(thread)
	if call.number != unix.SYS_FSYNC && call.number != unix.SYS_FDATASYNC {
		_, changed := d.scan(d.dir)
		return changed || call.number == unix.SYS_WRITE && call.args[0] == 1
	}
	var st syscall.Stat_t
	check(d.t, syscall.Stat(fmt.Sprintf("/proc/%d/fd/%d", thread, call.args[0]), &st))
	n, tracked := d.inodes[st.Ino]
	if tracked {
		n.synced = n.cached
	}
	return tracked
}

func (c *syscallInfo) writes() bool {
	switch c.number {
	case unix.SYS_OPENAT:
		return c.args[2]&(unix.O_CREAT|unix.O_TRUNC) != 0
	case unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE, unix.SYS_FSYNC, unix.SYS_FDATASYNC,
		unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT:
		return true
	}
	return false
}
