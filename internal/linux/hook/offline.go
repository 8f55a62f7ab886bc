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
)

// start is called when a guest has its taps, but does not run yet. If no agent runs, it applies the saved blocks.
func (c Call) start(ctx context.Context, cfg Config, xml []byte) {
	if !cfg.Enforces() || !agentIsDown(ctx, cfg.Socket) {
		return
	}
	if err := c.startOffline(ctx, cfg.DataDir, xml); err != nil {
		logFailure(fmt.Sprintf("%s starts while the agent is down, and may lack its blocks: %v", c.Guest, err))
	}
}

// logFailure writes to the system's log, because libvirt shows a hook's output only if the hook fails.
func logFailure(message string) {
	if log, err := syslog.New(syslog.LOG_DAEMON|syslog.LOG_WARNING, "palisade-libvirt-hook"); err == nil {
		_, _ = log.Write([]byte(text.OneLine(message, ' ')))
		_ = log.Close()
	}
}

// agentIsDown reports whether no agent has its socket open. If one is starting, agentIsDown waits for it.
func agentIsDown(ctx context.Context, socket string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(agentStartTimeout))
	if _, err := io.WriteString(conn, "GET /healthz HTTP/1.0\r\n\r\n"); err == nil {
		_, _ = io.Copy(io.Discard, conn) // any answer will do
	}
	return false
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
	ctx, cancel := context.WithTimeout(ctx, offlineTimeout)
	defer cancel()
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
