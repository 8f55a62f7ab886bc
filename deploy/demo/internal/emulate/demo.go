package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// The files of a demo in a VM, besides the nodes' sockets.
const (
	programName   = "emulate" // a link to this program, to which "palisade demo" passes its commands
	commandSocket = "vm.sock"
	stopSocket    = "stop.sock" // a connection ends the VM, even one that hangs
	logName       = "vm.log"
	imageDir      = "vm.image"
)

// demoDir is the absolute path of the demo's directory. The VM has its own directory at the same path.
type demoDir string

func (d demoDir) path(name string) string { return filepath.Join(string(d), name) }

func (d demoDir) dial(ctx context.Context, socket string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", d.path(socket))
}

// up starts the VM and the sample demo in it. Like any demo that fails halfway, a VM that has booted stays for a look.
func (d demoDir) up(ctx context.Context, kernel, palisade string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := d.claim(ctx, self); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "booting the emulated VM")
	err = d.startHost(ctx, exec.CommandContext(context.WithoutCancel(ctx), self, "host", string(d), kernel, palisade))
	if err != nil {
		return errors.Join(err, d.down(context.WithoutCancel(ctx)))
	}
	if err = d.run(ctx, strings.NewReader(""), "demo", "up", "--sample"); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "Emulation needs two free CPU cores. If this machine was busy, try again: make demo-down demo")
	}
	return err
}

// claim makes the directory. It removes the files of a VM that has ended, as after a restart of the container.
func (d demoDir) claim(ctx context.Context, self string) error {
	const advice = "choose another directory with DEMO_DIR=DIR"
	var stat syscall.Stat_t
	if syscall.Stat(string(d), &stat) == nil && (int(stat.Uid) != os.Geteuid() || stat.Mode&0o022 != 0) {
		return fmt.Errorf("%s belongs to another user, or others can write to it: %s", d, advice)
	}
	if conn, err := d.dial(ctx, commandSocket); err == nil {
		_ = conn.Close()
		return fmt.Errorf("the demo is up already in %s (make demo-down removes it)", d)
	}
	if err := d.down(ctx); err != nil {
		return err
	}
	if files, _ := os.ReadDir(string(d)); len(files) > 0 {
		return fmt.Errorf("%s is not empty: run make demo-down, or %s", d, advice)
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	return os.Symlink(self, d.path(programName))
}

// startHost starts the process that owns the VM, and waits until the VM has booted.
func (d demoDir) startHost(ctx context.Context, cmd *exec.Cmd) error {
	log, err := os.Create(d.path(logName))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Setsid: true}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })()
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		console, _ := os.ReadFile(log.Name())
		return fmt.Errorf("the VM did not boot (%w):\n%s", cmd.Wait(), plainText(console))
	}
	return nil
}

// run runs palisade in the VM.
func (d demoDir) run(ctx context.Context, stdin io.Reader, args ...string) error {
	conn, err := d.dial(ctx, commandSocket)
	if err != nil {
		return fmt.Errorf("the demo's VM has ended: make demo starts a new one, make demo-down removes its files (%w)", err)
	}
	defer conn.Close()
	c := command{Args: args, Env: []string{"PALISADE_DEMO=" + string(d)}}
	for _, name := range []string{"PALISADE_SOCKET", "SSH_CONNECTION", "SUDO_USER"} {
		if value := os.Getenv(name); value != "" {
			c.Env = append(c.Env, name+"="+value)
		}
	}
	if c.Dir, err = os.Getwd(); err != nil {
		return err
	}
	return c.call(ctx, conn, streams{stdin, os.Stdout, os.Stderr})
}

// down ends the VM and removes its files. It does nothing if the directory has no VM.
func (d demoDir) down(ctx context.Context) error {
	if target, _ := os.Readlink(d.path(programName)); target == "" {
		return nil
	}
	if conn, err := d.dial(ctx, stopSocket); err == nil {
		_, _ = io.Copy(io.Discard, conn) // until QEMU has ended
		_ = conn.Close()
	}
	for _, name := range append(nodes(), commandSocket, stopSocket, logName, imageDir, programName) {
		if err := os.RemoveAll(d.path(name)); err != nil {
			return err
		}
	}
	_ = os.Remove(string(d)) // only if it is empty
	return nil
}
