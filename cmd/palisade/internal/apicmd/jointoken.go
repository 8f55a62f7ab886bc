package apicmd

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/lockout"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// JoinTokenCmd has the commands for join tokens.
type JoinTokenCmd struct {
	Ls     JoinTokenLsCmd     `cmd:"" aliases:"list" list:"created_at,used_at" help:"List the join tokens."`
	Create JoinTokenCreateCmd `cmd:"" help:"Create a join token, which admits one node, or as many as --uses says."`
	Rm     JoinTokenRmCmd     `cmd:"" aliases:"remove" help:"Delete join tokens."`
}

// JoinTokenLsCmd lists join tokens.
type JoinTokenLsCmd struct{}

// Run implements the command.
func (c *JoinTokenLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	items := cli.Recent(list.Since, api.JoinTokens(ctx))
	return cli.PrintList(t, items, []string{"ID", "STATE", "NODE", "ZONE", "EXPIRES", "USED BY", "BY"},
		func(token client.JoinToken) []string {
			if token.Again {
				token.Node += " (again)"
			}
			if token.Uses > 1 {
				token.UsedBy = fmt.Sprintf("%d of %d nodes", token.Used, token.Uses)
			}
			return []string{token.ID, token.State, token.Node, token.Zone, cli.LocalTime(token.ExpiresAt), token.UsedBy, token.Actor}
		})
}

// JoinTokenCreateCmd creates a join token. Only the token goes to standard output, so that it can be written to a file without being shown.
type JoinTokenCreateCmd struct {
	Node   string        `help:"The only node id that it admits; without it, any."`
	Zone   string        `help:"Zone of the node that it admits; without it, the node chooses."`
	Remote bool          `help:"The node that it admits never votes, and holds no replicas of other nodes' files."`
	Again  bool          `help:"Not for a new node, but for the member --node, whose certificate has expired: it gets a new one for the key that it has."`
	Uses   int           `placeholder:"N" help:"How many nodes it admits, at most 200; 1 by default."`
	TTL    time.Duration `name:"ttl" default:"15m" help:"How long it can be used, at most 168h."`
}

// Run implements the command.
func (c *JoinTokenCreateCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	request := client.JoinTokenRequest{Node: c.Node, Zone: c.Zone, Remote: c.Remote, Again: c.Again, Uses: c.Uses, TTL: c.TTL.String()}
	token, err := api.CreateJoinToken(ctx, request)
	return cli.Show(t, token, err, func(token *client.NewJoinToken) error {
		cli.Printf(t, "%s\n", cli.Cell(token.Token))
		node := "the new node"
		if c.Again {
			node = c.Node
		}
		t.Note("until %s; on %s: palisade join TOKEN, or palisade join --token-file FILE\n", cli.LocalTime(token.ExpiresAt), cli.Cell(node))
		return nil
	})
}

// JoinTokenRmCmd deletes join tokens.
type JoinTokenRmCmd struct {
	IDs []string `arg:"" name:"id" help:"Ids, as join-token ls shows them."`
}

// Run implements the command.
func (c *JoinTokenRmCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	return cli.DoEach(ctx, t, c.IDs, api.DeleteJoinToken, "deleted %s\n")
}

// CACmd has the commands for the fleet's certificate authority.
type CACmd struct {
	Show   CAShowCmd   `cmd:"" help:"Show the trusted CAs, and the progress of a rotation."`
	Rotate CARotateCmd `cmd:"" help:"Replace the CA, without interruption. The key that seals secrets stays the same."`
}

// CAShowCmd shows the authorities.
type CAShowCmd struct {
	PEM bool `name:"pem" help:"Print the certificates alone, for --ca on other machines."`
}

// Run implements the command.
func (c *CAShowCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	f, err := api.Fleet(ctx)
	if err != nil {
		return err
	}
	switch {
	case c.PEM:
		for _, a := range f.Authorities {
			cli.Printf(t, "%s", a.Certificate)
		}
		return nil
	case t.JSON():
		return t.PrintJSON(f)
	}
	return printFleet(t, &f)
}

func printFleet(t console.Terminal, f *client.Fleet) error {
	cli.Printf(t, "fleet %s, epoch %d, formed %s\n", cli.Cell(f.ID), f.Epoch, cli.LocalTime(f.FormedAt))
	table := cli.NewTable(t, "CA SHA-256", "STATE", "UNTIL")
	for _, a := range f.Authorities {
		table.Row(a.SHA256, a.State, cli.LocalTime(a.NotAfter))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	if len(f.Authorities) > 1 {
		waiting := "every node has a certificate of the current CA"
		if len(f.Awaiting) > 0 {
			waiting = "waiting for a new certificate of " + cli.Some(f.Awaiting, 10)
		}
		cli.Printf(t, "rotation: %s\n", cli.Cell(waiting))
	}
	table = cli.NewTable(t, "GOSSIP KEY", "STATE")
	for _, k := range f.GossipKeys {
		table.Row(k.ID, k.State)
	}
	return table.Flush()
}

// CARotateCmd begins a rotation of the authority.
type CARotateCmd struct {
	rotation
	lockout.Flags
}

// Run implements the command.
func (c *CARotateCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	warning, err := lockout.ByNewCA(ctx, t)
	if proceed, err := c.Proceed(ctx, t, warning, err); !proceed {
		return err
	}
	err = c.run(ctx, t, api, api.RotateCA, func(f *client.Fleet) bool { return len(f.Authorities) == 1 })
	if err == nil && !t.JSON() {
		t.Note("Give API clients the new CA before the next rotation: palisade keys ca show --pem\n")
		t.Note("The key that seals secrets stays the same. If a voter's disk or a backup was stolen, run: palisade keys rotate\n")
	}
	return err
}

// GossipKeyCmd has the commands for the gossip key.
type GossipKeyCmd struct {
	Rotate GossipKeyRotateCmd `cmd:"" help:"Replace the key that encrypts gossip, without interruption."`
}

// GossipKeyRotateCmd begins a rotation of the gossip key.
type GossipKeyRotateCmd struct{ rotation }

// Run implements the command.
func (c *GossipKeyRotateCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	return c.run(ctx, t, api, api.RotateGossipKey, func(f *client.Fleet) bool { return len(f.GossipKeys) == 1 })
}

// rotation has the flag and the code that both rotations share.
type rotation struct {
	Wait time.Duration `default:"0s" help:"How long to wait until the rotation is complete on every node. By default it continues in the background."`
}

func (c *rotation) run(ctx context.Context, t console.Terminal, api *client.Client, begin func(context.Context) (client.Fleet, error),
	ended func(*client.Fleet) bool) error {
	f, err := begin(ctx)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(c.Wait)
	for !ended(&f) && time.Now().Before(deadline) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
		if f, err = api.Fleet(ctx); err != nil {
			return err
		}
	}
	if t.JSON() {
		return t.PrintJSON(f)
	}
	if err := printFleet(t, &f); err != nil {
		return err
	}
	if !ended(&f) {
		cli.Printf(t, "the rotation goes on by itself; palisade keys ca show tells how far it is\n")
	}
	return nil
}
