package main

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/console"
)

type carryCmd struct {
	VM string `arg:""`
}

func (c *carryCmd) Run(_ context.Context, t console.Terminal) error {
	return t.PrintText("carries " + c.VM)
}

func TestFeaturesAddSubcommands(t *testing.T) {
	type commands struct {
		Carry carryCmd `cmd:"" help:"Carry a VM."`
	}
	run := func(group string, args ...string) (string, error) {
		var out strings.Builder
		c := rootCmd{}
		c.Stdout = &out
		if err := c.addCommands([]feature.Feature{{Name: "porter", Subcommands: map[string]any{group: &commands{}}}}); err != nil {
			return "", err
		}
		p, err := kong.New(&c, kong.Writers(&out, io.Discard), kong.Vars{"kinds": ""})
		if err != nil {
			t.Fatal(err)
		}
		k, err := p.Parse(args)
		if err != nil {
			return "", err
		}
		k.BindTo(t.Context(), (*context.Context)(nil))
		k.BindTo(&c.Globals, (*console.Terminal)(nil))
		err = k.Run()
		return out.String(), err
	}
	for group := range (&rootCmd{}).groups() {
		if got, err := run(group, group, "carry", "web"); err != nil || got != "carries web" {
			t.Errorf("%s: %q, %v", group, got, err)
		}
	}
	if _, err := run("vm", "node", "carry", "web"); err == nil {
		t.Error("the command of one group is in another")
	}
	if _, err := run("vms"); err == nil ||
		!strings.Contains(err.Error(), `the group "vms"; features can add some to account, block, keys, node, vm`) {
		t.Errorf("an unknown group: %v", err)
	}
}
