package watch

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	WatchOnly watchCmd `cmd:"" help:"Try Palisade without risk: blocks are accepted and shown, and no packet is touched."`
}

type watchCmd struct {
	State   string        `arg:"" optional:"" enum:",on,off" default:"" help:"on or off, for all nodes; without it, show what they do."`
	Timeout time.Duration `default:"5s" help:"How long to wait until all nodes have switched."`
}

func (c *watchCmd) Run(ctx context.Context, t console.Terminal) error {
	var now watchOnly
	var err error
	if c.State == "" {
		err = t.Get(ctx, path, nil, &now)
	} else {
		err = t.Put(ctx, path, watchOnlyRequest{On: c.State == "on"}, &now)
	}
	for end := time.Now().Add(c.Timeout); err == nil && c.State != "" && len(now.lagging()) > 0 && time.Now().Before(end); {
		loop.Sleep(ctx, 50*time.Millisecond)
		err = t.Get(ctx, path, nil, &now)
	}
	switch {
	case err != nil:
		return err
	case t.JSON():
		err = t.PrintJSON(now)
	default:
		err = t.PrintText(now.text())
	}
	late := text.FirstFew(now.lagging(), 10, ", ")
	switch {
	case err != nil || c.State == "" || late == "":
		return err
	case now.On:
		return fmt.Errorf("still enforcing: %s; such a node has no contact with the fleet", late)
	}
	return fmt.Errorf("still only watching: %s; such a node has no contact with the fleet, or node.watch_only in its config", late)
}

// lagging returns the nodes that do not do what the setting says.
func (w *watchOnly) lagging() []string {
	if w.On {
		return w.Enforcing
	}
	return w.Watching
}

func (w *watchOnly) text() string {
	var out strings.Builder
	fmt.Fprintf(&out, "watch only  %s\n", map[bool]string{true: "on", false: "off"}[w.On])
	line := func(what string, nodes []string) {
		if len(nodes) > 0 {
			fmt.Fprintf(&out, "%-11s %s\n", what, text.FirstFew(nodes, 10, ", "))
		}
	}
	line("enforcing", w.Enforcing)
	line("watching", w.Watching)
	line("BYPASSED", w.Bypassed)
	return out.String()
}
