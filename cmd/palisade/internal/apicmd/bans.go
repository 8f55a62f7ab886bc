package apicmd

import (
	"context"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// liftBans lifts all bans inside a prefix, and names the blocks that remain there.
func (f *UnblockFlags) liftBans(ctx context.Context, t console.Terminal, api *client.Client, prefix string) error {
	write, done := f.write(), "lifted"
	lifted, confirmed, err := api.LiftBans(ctx, prefix, f.Note, write)
	if err != nil {
		return err
	}
	if preview := write.Preview; preview != nil {
		if err := printPreview(t, preview); err != nil || t.JSON() || preview.Would.Bans == nil {
			return err
		}
		lifted, done = *preview.Would.Bans, "would be lifted"
	}
	if t.JSON() {
		err = t.PrintJSON(lifted)
	} else {
		cli.Printf(t, "%s inside %s %s%s\n", cli.Count(len(lifted.Blocks), "ban"), cli.Cell(prefix), done,
			because(cli.Some(lifted.Blocks, cli.MostNamed)))
		if left := lifted.Remaining; len(left) > 0 {
			t.Note("palisade: warning: addresses in %s stay blocked by:%s\n"+
				"To allow them despite blocks for attack: palisade exemption add %[1]s --bans --for 30m\n", cli.Cell(prefix), blockLines(left))
		}
	}
	if err != nil || confirmed {
		return err
	}
	return unconfirmed(&client.Block{Unconfirmed: lifted.Unconfirmed})
}

// noteBlockedLists names the blocked lists with addresses in a prefix, because CrowdSec's bans are entries of a list and not blocks.
func noteBlockedLists(ctx context.Context, t console.Terminal, api *client.Client, prefix string) {
	for list, err := range api.Lists(ctx) {
		if err != nil {
			return
		}
		for b, err := range api.Blocks(ctx, client.BlockFilter{List: list.Name, Search: prefix}) {
			if err == nil {
				t.Note("note: list %s, which %s blocks, also has addresses in %s\n", cli.Cell(list.Name), b.ID, cli.Cell(prefix))
			}
		}
	}
}
