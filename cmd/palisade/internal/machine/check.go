package machine

import (
	"context"
	"errors"
	"net/netip"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
)

// CheckCmd tests whether this machine can work as a node.
type CheckCmd struct {
	newNodeFlags
	Token string `arg:"" optional:"" help:"Before joining: a join token, or - to read it from the input. A member then tries this machine's ports; the token is not used up."`
}

// Run implements the command.
func (c *CheckCmd) Run(ctx context.Context, g *cli.Globals) error {
	var member, token string
	var from netip.Addr
	var err error
	if c.Token != "" || g.TokenFile != "" {
		if token, err = readJoinToken(g, c.Token); err == nil {
			member, from, err = reachFleet(ctx, "", token)
		}
		if err != nil {
			return err
		}
	}
	n, err := c.load(g, from)
	if err != nil {
		return err
	}
	o := n.checkOptions()
	o.Member, o.Token = member, token
	o.Peers, o.Down = peersOf(ctx, &n.Config)
	found := setup.Check(ctx, o)
	if g.JSON() {
		err = g.PrintJSON(map[string]any{"items": found})
	} else {
		printFindings(g, found)
	}
	if failures(found) != nil {
		return errors.New("this machine can't work as a member until the failed checks are fixed")
	}
	return err
}

// peersOf returns the TCP addresses of some other members, if the agent of this node knows any. down has those of unhealthy
// members, unless this node has no quorum: then the fault may be here.
func peersOf(ctx context.Context, cfg *agent.Config) (addresses, down []string) {
	const limit = 10
	api, err := client.New(client.Options{Socket: cfg.API.Socket, RetryFor: -1})
	if err != nil {
		return nil, nil
	}
	status, err := api.Status(ctx)
	quorum := err == nil && status.Quorum
	for n, err := range api.Nodes(ctx) {
		if err != nil || len(addresses) >= limit {
			break
		}
		if n.ID != cfg.Node.ID && n.State != "retired" && n.Address != "" {
			addresses = append(addresses, n.Address, n.Gossip)
			if quorum && !n.Healthy {
				down = append(down, n.Address, n.Gossip)
			}
		}
	}
	return addresses, down
}
