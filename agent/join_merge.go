package agent

import (
	"context"
	"errors"
	"log/slog"

	"github.com/palisade/palisade/enforce/nft"
)

// DisownKernel resets the log index that is stored with the kernel's rules, for a node that moves here from another fleet. The old rules
// stay in force until the agent has caught up, and are then replaced. Without the reset, a higher index would make the agent keep them as
// blocks that this fleet has lost in a recovery.
func DisownKernel(ctx context.Context, cfg Config) error {
	kernel, lists, err := openBlocking(nft.Options{Dormancy: cfg.passiveFiles(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	return errors.Join(kernel.Rewind(ctx), lists.Rewind(ctx), kernel.Close(), lists.Close())
}
