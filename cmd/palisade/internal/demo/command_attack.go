package demo

import (
	"context"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/internal/util/console"
)

type demoAttackCmd struct {
	demoState
	VM  string        `arg:"" name:"vm" help:"Id or name of the VM."`
	For time.Duration `default:"3m" help:"How long, 1s to 10m. The flood ends sooner if the VM moves away."`
}

func (c *demoAttackCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.For < time.Second || c.For > 10*time.Minute {
		return cli.Usagef("--for is %v; give 1s to 10m", c.For)
	}
	f, err := c.load()
	if err != nil {
		return err
	}
	victim, err := f.Guest(c.VM)
	if err != nil {
		return err
	}
	began := time.Now()
	report := func(line string) { t.Note("%6.1fs  %s\n", time.Since(began).Seconds(), line) }
	if err := (Attack{Fleet: f, Victim: victim, Limit: c.For, Report: report}).Run(ctx); err != nil {
		return err
	}
	return cli.PrintDone(t, "the attack on %s is over\n", victim.Name)
}
