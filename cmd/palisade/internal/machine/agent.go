// Package machine has the commands that work on this machine: they run its agent, or read and change its files and its kernel.
package machine

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/internal/util/logs"
)

// AgentCmd runs the agent until it is told to stop.
type AgentCmd struct {
	Config string `default:"/etc/palisade/palisade.toml" placeholder:"FILE" positional:"" help:"Config file, TOML (default ${default})."`
	Check  bool   `help:"Only check the config file, and open the files that it names."`
}

// Run implements the command. It ends without an error on SIGINT or SIGTERM; the kernel goes on enforcing.
func (c *AgentCmd) Run(ctx context.Context, g *cli.Globals) error {
	all := g.Build.Features()
	cfg, err := agent.LoadConfig(c.Config, all...)
	if err != nil {
		return err
	}
	log, err := newLog(g.Stderr, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return err
	}
	defer log.Flush()
	a, err := agent.New(cfg, g.Build.Version, log)
	if err != nil {
		return fmt.Errorf("%s: %w", c.Config, err)
	}
	if c.Check {
		if cfg.API.TLSCert != "" {
			noteOwnCertificate(g, cfg.API)
		}
		if err := OpenNamedFiles(cfg, all); err != nil {
			return fmt.Errorf("%s: %w", c.Config, err)
		}
		if err := checkOptionalParts(ctx, cfg); err != nil {
			return fmt.Errorf("%s: %w", c.Config, err)
		}
		cli.Printf(g, "%s is valid\n", c.Config)
		return nil
	}
	return setup.ExplainLostAddress(ctx, a.Run(ctx), cfg.Cluster.Listen)
}

// newLog returns a log in the configured format. If systemd has connected w to the journal, the messages have priorities. No block
// waits for w, so the caller must flush the log.
func newLog(w io.Writer, level, format string) (*logs.Log, error) {
	o := logs.Options{Writer: w, JSON: format == "json", Queued: true}
	if err := o.Level.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("log.level: %w", err)
	}
	if f, ok := w.(*os.File); ok {
		o.Journal = logs.ToJournal(f, os.Getenv("JOURNAL_STREAM"))
	}
	return logs.New(o), nil
}
