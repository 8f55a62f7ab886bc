package apicmd

import (
	"context"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// BlockUndoCmd takes back an unblock.
type BlockUndoCmd struct {
	ID    string `arg:"" names:"unblocked" help:"Id of the block, for example b17."`
	Force bool   `help:"Do it even if the block then cuts off an administrator, or senders that a newer filter allows."`
	Waiting
}

// Run implements the command.
func (c *BlockUndoCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	write := c.write()
	write.Force = c.Force
	w, err := api.UndoUnblock(ctx, c.ID, write)
	return printOutcome(t, write, err, func() error { return printWritten(ctx, t, api, w, c.Wait) })
}

// resolveUnblocked returns the id of the only block on what a word names whose unblock the caller can undo.
func resolveUnblocked(ctx context.Context, api *client.Client, word string) (string, error) {
	if blockID.MatchString(word) {
		return word, nil
	}
	targets, err := targetsNamed(ctx, api, word)
	if err != nil {
		return "", err
	}
	var found []client.Block
	for _, t := range targets {
		for b, err := range api.Blocks(ctx, client.BlockFilter{VM: t.VM, Prefix: t.Prefix, Account: t.Account, List: t.List, State: "all"}) {
			if err != nil {
				return "", err
			}
			var preview client.Preview
			if _, err := api.UndoUnblock(ctx, b.ID, client.Write{Preview: &preview}); err != nil && !cli.IsAbsent(err) {
				return "", err
			}
			if preview.Would.Block != nil {
				found = append(found, b)
			}
		}
	}
	switch len(found) {
	case 0:
		return "", notFoundf("no block on exactly %s has an unblock that you can undo; give the id of the block to see why", word)
	case 1:
		return found[0].ID, nil
	}
	return "", cli.Usagef("%d blocks on %s were unblocked; give the id of one:%s", len(found), cli.Cell(word), blockLines(found))
}
