package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The ioctls FIFREEZE and FITHAW, from linux/fs.h.
const ioctlFreeze, ioctlThaw = 0xc0045877, 0xc0045878

// watchdogName is the name under which this program runs as the watchdog of a frozen volume.
const watchdogName = "palisade-thaw"

func init() { //nolint:gochecknoinits // every program that can freeze a volume must also be able to be its watchdog
	if len(os.Args) == 2 && os.Args[0] == watchdogName {
		limit, _ := time.ParseDuration(os.Args[1])
		runWatchdog(os.NewFile(3, "volume"), limit)
		os.Exit(0)
	}
}

// runWatchdog thaws a file system after limit, or as soon as its parent has closed the standard input or died.
func runWatchdog(mount *os.File, limit time.Duration) {
	signal.Ignore(unix.SIGTERM, unix.SIGINT, unix.SIGHUP)
	go func() {
		for time.Sleep(limit); ; time.Sleep(time.Second) { // a stalled parent may freeze it late
			_ = thaw(mount)
		}
	}()
	_, _ = os.Stdout.WriteString("\n")
	_, _ = io.Copy(io.Discard, os.Stdin)
	_ = thaw(mount)
}

// startWatchdog returns once the watchdog is ready.
func startWatchdog(mount *os.File, limit time.Duration) (stop func(), _ error) {
	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{watchdogName, limit.String()}, ExtraFiles: []*os.File{mount},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	alive, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() {
		_ = alive.Close()
		_ = cmd.Wait()
	}
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

func freeze(mount *os.File) error {
	if err := unix.IoctlSetInt(int(mount.Fd()), ioctlFreeze, 0); err != nil {
		return fmt.Errorf("freeze the volume: %w", err)
	}
	return nil
}

// thaw fails if the file system is not frozen.
func thaw(mount *os.File) error { return unix.IoctlSetInt(int(mount.Fd()), ioctlThaw, 0) }

// openMount opens the root of the mounted disk. While the disk is not mounted, that folder is on the machine's own file system, which
// must never be frozen. The check is made on the open folder, so a later unmount does not matter.
func (d disk) openMount() (*os.File, error) {
	mount, err := os.Open(d.folder())
	if err != nil {
		return nil, err
	}
	var inner, outer unix.Stat_t
	if err := errors.Join(unix.Fstat(int(mount.Fd()), &inner), unix.Stat(d.dir, &outer)); err != nil || inner.Dev == outer.Dev {
		return nil, errors.Join(errors.New("the volume is not mounted"), err, mount.Close())
	}
	return mount, nil
}

// freeze suspends all writes to the disk until it is unmounted. No watchdog limits how long that lasts, so call it only while the app is
// stopped.
func (d disk) freeze() error {
	mount, err := d.openMount()
	if err != nil {
		return err
	}
	return errors.Join(freeze(mount), mount.Close())
}

// thaw ends a freeze of the disk, whichever process has begun it.
func (d disk) thaw() {
	if mount, err := d.openMount(); err == nil {
		_ = thaw(mount) // it is hardly ever frozen
		_ = mount.Close()
	}
}

// frozen calls f while all writes to the disk wait, which they do for at most limit. It fails if the disk has thawed before f returned.
func (d disk) frozen(ctx context.Context, limit time.Duration, f func(context.Context) error) error {
	mount, err := d.openMount()
	if err != nil {
		return err
	}
	defer mount.Close()
	if err := unix.Syncfs(int(mount.Fd())); err != nil { // leaves less to flush while the app waits
		return err
	}
	stop, err := startWatchdog(mount, limit)
	if err != nil {
		return fmt.Errorf("start the watchdog: %w", err)
	}
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := freeze(mount); err != nil {
		return err
	}
	err = f(ctx)
	if thaw(mount) != nil {
		return fmt.Errorf("the copy took more than %v, or the app was stopped", limit)
	}
	return err
}
