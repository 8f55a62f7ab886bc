package apicmd

import (
	"context"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// NodeSetCmd changes a node.
type NodeSetCmd struct {
	ID     string `arg:"" help:"Id of the node."`
	Remote bool   `required:"" negatable:"" help:"The node never votes, and holds no replicas of other nodes' files."`
}

// Run implements the command.
func (c *NodeSetCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	n, err := api.PatchNode(ctx, c.ID, client.NodePatch{Remote: c.Remote}, client.Write{})
	return cli.Show(t, n, err, func(n *client.Node) error {
		if !n.Remote {
			cli.Printf(t, "%s is not remote\n", cli.Cell(n.ID))
			return nil
		}
		cli.Printf(t, "%s is remote: it keeps enforcing, and leaves voting and file replicas to the other nodes\n", cli.Cell(n.ID))
		return warnOfSingleVoter(ctx, t, api)
	})
}

func warnOfSingleVoter(ctx context.Context, t console.Terminal, api *client.Client) error {
	eligible := 0
	for n, err := range api.Nodes(ctx) {
		if err != nil {
			return err
		}
		if !n.Remote && n.State != "retired" {
			eligible++
		}
	}
	if eligible < 3 {
		t.Note("Only %s can vote, so the fleet has a single voter. While that node is down, nothing can be changed.\n", cli.Count(eligible, "node"))
	}
	return nil
}
