package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

// LockRules waits until no other process writes this node's rules without the agent, and keeps others from doing so until unlock is called.
func LockRules(ctx context.Context, dataDir string) (unlock func(), err error) {
	dir, err := os.Open(dataDir)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = dir.Close() }
	for {
		err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return unlock, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) || !loop.Sleep(ctx, 5*time.Millisecond) {
			unlock()
			return nil, fmt.Errorf("lock %s: %w", dataDir, err)
		}
	}
}
