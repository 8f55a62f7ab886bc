package machine

import (
	"context"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

// BootCmd loads the rules that the kernel had before the machine was rebooted.
type BootCmd struct {
	Config string `default:"/etc/palisade/palisade.toml" placeholder:"FILE" positional:"" help:"Config file of the agent (default ${default})."`
}

// bootOutput is what boot prints as JSON.
type bootOutput struct {
	InKernel bool   `json:"held"` // the kernel already had rules of Palisade and was left alone
	None     bool   `json:"none"` // nothing was ever saved
	Elements int    `json:"elements"`
	Index    uint64 `json:"index"`
	Lists    int    `json:"list_prefixes"`
}

// Run implements the command.
func (c *BootCmd) Run(ctx context.Context, g *cli.Globals) error {
	cfg, bad := agent.BootConfig(c.Config, g.Build.Features()...)
	to, err := newLog(g.Stderr, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return err
	}
	defer to.Flush()
	log := to.Logger()
	if bad != nil {
		log.Error("the config file can't be read as it is; the ruleset is looked for all the same", "data_dir", cfg.DataDir, "err", bad)
	}
	done, err := agent.Boot(ctx, cfg, log)
	return cli.Show(g, bootOutput(done), err, func(done *bootOutput) error {
		switch {
		case done.InKernel:
			cli.Printf(g, "the kernel has rules of Palisade already; nothing was changed\n")
		case done.None:
			cli.Printf(g, "no ruleset was saved on this node yet; nothing was loaded\n")
		default:
			cli.Printf(g, "loaded %d elements of blocks (log index %d) and %d prefixes of lists\n", done.Elements, done.Index, done.Lists)
		}
		return nil
	})
}
