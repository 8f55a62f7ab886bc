package machine

import (
	"context"
	"fmt"

	"github.com/palisade/palisade/agent"
)

// disownKernel implements --merge. It must come before the admission, because a waiting agent reads the kernel right after that.
func (c *JoinCmd) disownKernel(ctx context.Context, n *newNode) error {
	if !c.Merge {
		return nil
	}
	if err := agent.DisownKernel(ctx, n.Config); err != nil {
		return fmt.Errorf("prepare the other fleet's rules for their replacement: %w", err)
	}
	return nil
}
