package machine

import (
	"context"
	"io"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

// HookNftablesCmd prints a script for nft. It is called by deploy/debian/nft, which stands in for nft inside nftables.service.
type HookNftablesCmd struct {
	Args []string `arg:"" help:"The arguments of nft."`
}

// Run implements the command.
func (c *HookNftablesCmd) Run(ctx context.Context, g *cli.Globals) error {
	script, err := agent.FirewallScript(ctx, c.Args)
	if err != nil {
		return err
	}
	_, err = io.WriteString(g.Stdout, script)
	return err
}
