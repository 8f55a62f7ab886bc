package setup

import (
	"context"
	"maps"
	"slices"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/util/text"
)

// blocks checks whether the fleet's existing blocks would apply to these running VMs once the node has joined.
func (c *checker) blocks(ctx context.Context, vms []inventory.VM) {
	const named = 20
	preview, err := agent.AskForPreview(ctx, c.Config, agent.JoinOptions{Remote: c.Member, Token: c.Token}, vms)
	switch {
	case err != nil:
		c.add("blocks", Warning, "not tried: %v", err)
	case len(preview) == 0:
		c.add("blocks", OK, "joining restricts no running VM, except those that the fleet knows and has blocked")
	}
	for _, effect := range slices.Sorted(maps.Keys(preview)) {
		c.add("blocks", Warning, "on joining, %s will be %s", text.FirstFew(preview[effect], named, ", "), effect)
	}
}
