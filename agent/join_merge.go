package agent

import (
	"context"
	"errors"
	"log/slog"

	"github.com/palisade/palisade/enforce/nft"
)

// DisownKernel prepares a node that comes from another fleet. The kernel's blocks and lists stay in force until the agent has caught up
// with its new fleet, and are then replaced. Without it, they would count as blocks that the new fleet has lost if their log index is
// higher than that fleet's.
func DisownKernel(ctx context.Context, cfg Config) error {
	kernel, lists, err := openBlocking(nft.Options{Dormancy: cfg.passiveFiles(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	return errors.Join(kernel.Rewind(ctx), lists.Rewind(ctx), kernel.Close(), lists.Close())
}
