package harms

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Harm harmCmd `cmd:"" help:"List and dismiss what the fleet knows to be wrong for customers, for example after a recovery."`
}

type harmCmd struct {
	Ls      lsCmd      `cmd:"" default:"1" aliases:"list" list:"since" help:"List the cases of known harm, with the commands that help."`
	Dismiss dismissCmd `cmd:"" help:"Stop reporting cases that need no action. This changes no block."`
}

type lsCmd struct{}

func (*lsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, listPath, nil, func(all *harmList) error {
		rows := make([][]string, 0, len(all.Items))
		for _, c := range all.Items {
			rows = append(rows, []string{c.ID, text.Time(c.Since), c.Text, c.Command})
		}
		return t.PrintTable([]string{"ID", "SINCE", "WHAT", "TO FIX"}, rows)
	})
}

type dismissCmd struct {
	IDs []string `arg:"" optional:"" name:"id" help:"The ids of the cases, from palisade harm."`
	All bool     `help:"Dismiss all cases that are listed now."`
}

func (c *dismissCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.All == (len(c.IDs) > 0) {
		return errors.New("give either the ids of cases, or --all")
	}
	var open harmList
	if c.All {
		if err := t.Get(ctx, listPath, nil, &open); err != nil {
			return err
		}
		for _, item := range open.Items {
			c.IDs = append(c.IDs, item.ID)
		}
	}
	for ids := range slices.Chunk(c.IDs, maxDismissed) {
		if err := t.Send(ctx, http.MethodPost, dismissPath, harmDismissal{IDs: ids}, &open); err != nil {
			return err
		}
	}
	if t.JSON() {
		return t.PrintJSON(open)
	}
	return t.PrintText(fmt.Sprintf("dismissed %d, %d left\n", len(c.IDs), len(open.Items)))
}
