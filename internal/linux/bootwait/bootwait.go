// Package bootwait lets palisade-wait.service delay the hypervisor at boot until the agent can block VMs. The service and the agent each
// create an empty file in their own runtime directory, which systemd removes when the unit stops. deploy/debian/DESIGN.md has the reasons.
package bootwait

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

const (
	readyFile   = "palisade/ready"
	expiredFile = "palisade-wait/expired"

	pollInterval = 50 * time.Millisecond
	reportFor    = 24 * time.Hour
)

// ErrExpired means that the agent was not ready within the time limit.
var ErrExpired = errors.New("the agent is not ready, so VMs start with the saved rules; see journalctl -b -u palisade")

// Dir is the directory that contains the runtime directories of both units, usually /run.
type Dir string

// FromEnvironment returns the directory that the package's units name. ok is false if this process was started in another way.
func FromEnvironment() (d Dir, ok bool) {
	d = Dir(os.Getenv("PALISADE_RUN_DIR"))
	return d, d != ""
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// MarkReady ends the wait. The agent calls it.
func (d Dir) MarkReady() error { return os.WriteFile(d.path(readyFile), nil, 0o644) }

// Wait returns nil once the agent is ready or needed returns false. After limit, it leaves a file for Warning and returns ErrExpired.
func (d Dir) Wait(ctx context.Context, limit time.Duration, needed func() bool) error {
	began := time.Now()
	for !d.ready() && needed() {
		if time.Since(began) >= limit {
			// Fail open: a broken agent or a lost quorum must not keep all customers' VMs down.
			return errors.Join(fmt.Errorf("after %v, %w", limit, ErrExpired), os.WriteFile(d.path(expiredFile), nil, 0o644))
		}
		if !loop.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
	return nil
}

func (d Dir) ready() bool {
	_, err := os.Lstat(d.path(readyFile))
	return err == nil
}

// Warning describes a wait that has expired within the last day; "" if there is none.
func (d Dir) Warning(now time.Time) string {
	info, err := os.Lstat(d.path(expiredFile))
	if err != nil || now.Sub(info.ModTime()) >= reportFor {
		return ""
	}
	return "after this node's boot, VMs were allowed to start at " + info.ModTime().UTC().Format(time.RFC3339) +
		", before the agent was ready to block them"
}
