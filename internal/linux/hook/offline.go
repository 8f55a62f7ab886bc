package hook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/syslog"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/util/text"
)

const (
	// agentStartTimeout limits how long a guest's start waits for an agent that has its socket open, but does not answer yet.
	agentStartTimeout = 3 * time.Second
	// offlineTimeout limits how long it waits for "palisade hook start", including that command's wait for those of other guests.
	offlineTimeout = time.Minute
	// offlineAttempts allows for an agent that keeps crashing: that command fails while the agent's socket is open.
	offlineAttempts = 3
)

// start is called when a guest has its taps, but does not run yet. If no agent runs, it applies the saved blocks.
func (c Call) start(ctx context.Context, cfg Config, xml []byte) {
	if !cfg.Enforces() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, offlineTimeout)
	defer cancel()
	var err error
	for range offlineAttempts {
		began := time.Now()
		if !agentIsDown(ctx, cfg.Socket) {
			if err != nil || time.Since(began) > retryPause { // the agent was starting, so it has missed the operation prepare
				c.Operation = "prepare"
				c.tell(ctx, cfg, prepareTimeout, xml)
			}
			return
		}
		if err = c.startOffline(ctx, cfg.DataDir, xml); err == nil {
			return
		}
	}
	logFailure(fmt.Sprintf("%s starts while the agent is down, and may lack its blocks: %v", c.Guest, err))
}

// logFailure writes to the system's log, because libvirt shows a hook's output only if the hook fails.
func logFailure(message string) {
	if log, err := syslog.New(syslog.LOG_DAEMON|syslog.LOG_WARNING, "palisade-libvirt-hook"); err == nil {
		_, _ = log.Write([]byte(text.OneLine(message, ' ')))
		_ = log.Close()
	}
}

// agentIsDown reports whether no agent has its socket open. If one is starting, agentIsDown waits until it answers or fails.
func agentIsDown(ctx context.Context, socket string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(agentStartTimeout))
	if _, err = io.WriteString(conn, "GET /healthz HTTP/1.0\r\n\r\n"); err == nil {
		_, err = conn.Read(make([]byte, 512)) // any answer will do
	}
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// startOffline runs "palisade hook start", which gives a starting guest its saved blocks. It is a separate process, because it needs all
// features, and because it must read and write the agent's files as the agent's user.
func (c Call) startOffline(ctx context.Context, dataDir string, xml []byte) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	info, err := os.Stat(dataDir)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, strings.TrimSuffix(self, "-libvirt-hook"), "hook", "start", "--config", c.Config)
	cmd.Stdin, cmd.Dir, cmd.WaitDelay = bytes.NewReader(xml), "/", time.Second
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && owner.Uid != 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}, AmbientCaps: []uintptr{unix.CAP_NET_ADMIN},
		}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
