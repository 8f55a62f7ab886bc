// Package demo has "palisade demo": its commands, running without root, and sample data. deploy/fleet builds the fleet itself.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Without root, the demo runs in a user and a mount namespace, which a holder process keeps open between commands. The holder stays in the
// machine's network namespace, so the ports that the demo opens on loopback are those that the user's browser sees.
const (
	// lockName is the file that the holder locks. Unlike a PID file, a lock can't outlive its process and then point to another one.
	lockName = "namespace.lock"
	// userVariable is set in the namespace, to the user's name outside of it.
	userVariable = "PALISADE_DEMO_USER"
	readyMessage = "ready"
)

// User returns who has started this command, if it runs in the demo's user namespace, and otherwise "".
func User() string { return os.Getenv(userVariable) }

// Rootless reports whether this command runs in the demo's user namespace.
func Rootless() bool { return User() != "" }

// Prepare returns nil if this process can build a fleet in dir. If it lacks the privileges, Prepare creates a user namespace and runs the
// whole command again in there, without returning.
func Prepare(ctx context.Context, dir string) error {
	if err := Enter(dir); err != nil {
		return err
	}
	if privileged() || Rootless() {
		return checkNamespaces(ctx)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("state directory: %w", err)
	}
	if err := checkOwner(dir); err != nil {
		return err
	}
	if err := startHolder(ctx, dir); err != nil {
		_ = os.Remove(dir) // only if it is empty
		return forbidden(err)
	}
	return Enter(dir)
}

// Enter runs the whole command again in the user namespace or the emulated VM of the demo in dir, without returning. It does nothing if
// the demo has neither, or if this process is in there.
func Enter(dir string) error {
	if program := emulator(dir); program != "" {
		err := syscall.Exec(program, append([]string{program, "run", dir}, os.Args[1:]...), os.Environ())
		return fmt.Errorf("enter the emulated VM with %s: %w", program, err)
	}
	pid, err := holder(dir)
	if err != nil || pid == 0 || Rootless() {
		return err
	}
	self, errSelf := os.Executable()
	nsenter, errPath := exec.LookPath("nsenter")
	if err := errors.Join(errSelf, errPath); err != nil {
		return err
	}
	name := strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	// An ordinary user's PATH lacks the directories of nft and bridge.
	if err := errors.Join(os.Setenv(userVariable, name), os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin")); err != nil {
		return err
	}
	argv := []string{"nsenter", "--target", strconv.Itoa(pid), "--user", "--mount", "--preserve-credentials"}
	if cwd, err := os.Getwd(); err == nil && unix.Access(cwd, unix.X_OK) == nil {
		argv = append(argv, "env", "--chdir", cwd)
	}
	return syscall.Exec(nsenter, append(append(argv, self), os.Args[1:]...), os.Environ())
}

// Release ends the user namespace of the demo in dir, if it has one.
func Release(dir string) error {
	pid, err := holder(dir)
	if err == nil && pid > 0 {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err == nil && os.Remove(filepath.Join(dir, lockName)) == nil {
		_ = os.Remove(dir) // only if it is empty
	}
	return err
}

// holder returns the process id of the holder, or 0 if none runs.
func holder(dir string) (int, error) {
	file, err := os.Open(filepath.Join(dir, lockName))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return 0, nil
	}
	if err == nil {
		defer file.Close()
	}
	if err := checkOwner(dir); err != nil {
		return 0, err
	}
	if err != nil {
		return 0, err
	}
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err != nil || lock.Type == unix.F_UNLCK {
		return 0, err
	}
	return int(lock.Pid), nil
}

func checkOwner(dir string) error {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return fmt.Errorf("state directory %s: %w", dir, err)
	}
	if int(stat.Uid) != os.Geteuid() {
		return fmt.Errorf("%s belongs to another user (uid %d): run this command as that user, or choose another directory with "+
			"--state DIR (for make: DEMO_DIR=DIR)", dir, stat.Uid)
	}
	return nil
}

// startHolder runs "palisade demo hold" in new namespaces, and waits until it has its lock.
func startHolder(ctx context.Context, dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), self, "demo", "hold", dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid: true, Cloneflags: unix.CLONE_NEWUSER | unix.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
	}
	cmd.Env = append(os.Environ(), userVariable+"=holder")
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		if failed, ok := errors.AsType[*fs.PathError](err); ok {
			err = failed.Err
		}
		return fmt.Errorf("create a user namespace: %w", err)
	}
	if message, _ := io.ReadAll(output); string(message) != readyMessage {
		_ = cmd.Wait() // the message has the reason
		return errors.New(strings.TrimPrefix(strings.TrimSpace(string(message)), "palisade: "))
	}
	return nil
}

// Hold is the holder process. It returns when ctx ends.
func Hold(ctx context.Context, dir string) error {
	if !Rootless() { // the mount below would hide the machine's own /run
		return errors.New("only palisade demo up can start this command")
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", 0, "mode=0755"); err != nil { // for the names of network namespaces
		return fmt.Errorf("mount a file system in a user namespace: %w", err)
	}
	file, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_WRONLY|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		return fmt.Errorf("another demo is starting in %s: %w", dir, err)
	}
	fmt.Print(readyMessage)
	if err := errors.Join(os.Chdir("/"), os.Stdout.Close(), os.Stderr.Close()); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
