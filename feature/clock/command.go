package clock

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Clock clockCmd `cmd:"" help:"Show the fleet's time, and set it back after a clock was ahead."`
}

type clockCmd struct {
	Show  showCmd  `cmd:"" default:"1" help:"Compare the time of the fleet's state with the voters' clocks."`
	Reset resetCmd `cmd:"" help:"Set the time of the fleet's state back to the voters' clocks."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, showPath, nil, func(c *fleetClock) error { return c.print(t) })
}

type resetCmd struct {
	Yes bool `help:"Confirm that the voters' clocks are right. Without it, the command only shows them."`
}

func (r *resetCmd) Run(ctx context.Context, t console.Terminal) error {
	var c fleetClock
	var err error
	if r.Yes {
		err = t.Send(ctx, http.MethodPost, resetPath, nil, &c)
	} else {
		err = t.Get(ctx, showPath, nil, &c)
	}
	if err != nil {
		return err
	}
	if c.Ahead && !r.Yes {
		return errors.New("nothing was changed: a reset can't be undone. If it really is " + stamp(c.Now) + " now, add --yes")
	}
	if r.Yes && len(c.Review) > 0 && !t.JSON() {
		defer t.Note("palisade harm lists the affected customers, and the commands that help\n")
	}
	return c.print(t)
}

func (c *fleetClock) print(t console.Terminal) error {
	if t.JSON() {
		return t.PrintJSON(c)
	}
	verdict := "not ahead"
	if c.Ahead {
		verdict = "AHEAD; if the clocks are right, run palisade clock reset --yes"
	}
	var out strings.Builder
	fmt.Fprintf(&out, "clocks    %s\nstate     %s: %s\n", stamp(c.Now), stamp(c.StateTime), verdict)
	for _, id := range c.Rescheduled {
		fmt.Fprintf(&out, "pending   block %s had started early, and waits for its start again\n", id)
	}
	for _, line := range c.Review {
		fmt.Fprintf(&out, "review    %s\n", text.OneLine(line, ' '))
	}
	return t.PrintText(out.String())
}
