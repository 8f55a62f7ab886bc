package machine

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

// configFlag names the config file of the agent on this node.
type configFlag struct {
	Config string `default:"/etc/palisade/palisade.toml" placeholder:"FILE" help:"Config file of the agent on this node (default ${default})."`
}

// InitCmd forms a new fleet.
type InitCmd struct {
	joinFlags
	Name string `help:"Display name of this node; by default from the config file."`
	Zone string `help:"Failure domain of this node, for example a rack or a room. Voters are spread over zones."`
}

// Run implements the command.
func (c *InitCmd) Run(ctx context.Context, g *cli.Globals) error {
	n, err := c.load(g, netip.Addr{})
	if err != nil {
		return err
	}
	if !agent.Belongs(n.Config) {
		if err := c.check(ctx, g, n.checkOptions()); err != nil {
			return err
		}
	}
	o := agent.InitOptions{Name: c.Name, Zone: c.Zone, Actor: "unix:" + strconv.Itoa(os.Getuid())}
	f, err := setup.Form(&n.Config, o, quietLogger(g))
	if setup.FormedBefore(err) && (c.IfMissing || setup.FormedHere(n.DataDir)) {
		return c.repeat(ctx, g, n)
	}
	if err != nil {
		return err
	}
	started, failed := n.finish(ctx, g)
	if err := errors.Join(c.print(g, f, started), failed); err != nil || !started { // the token is shown only once, so it comes first
		return err
	}
	return c.await(ctx, g, n)
}

// repeat finishes an init that was interrupted. It leaves the fleet as it is.
func (c *InitCmd) repeat(ctx context.Context, t console.Terminal, n *newNode) error {
	started, err := n.finish(ctx, t)
	if started && !c.IfMissing {
		err = c.await(ctx, t, n)
	}
	if err != nil {
		return err
	}
	return cli.AlreadySo(t, "node "+n.Node.ID+" is a member of a fleet; for an admin token: palisade token create NAME --role admin")
}

// await waits until the agent is ready, and says which VMs it sees.
func (*InitCmd) await(ctx context.Context, t console.Terminal, n *newNode) error {
	if err := awaitLeader(ctx, n.API.Socket); err != nil {
		return err
	}
	return reportVMs(ctx, t, &n.Config)
}

// awaitLeader returns once the agent that has just started accepts writes, so that the next command works.
func awaitLeader(ctx context.Context, socket string) error {
	api, err := client.New(client.Options{Socket: socket, RetryFor: -1})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if s, err := api.Status(ctx); err == nil && s.Quorum && s.CaughtUp {
			return nil
		}
		if !loop.Sleep(ctx, 100*time.Millisecond) {
			return errors.New("the fleet is formed, but its agent is not ready; see: journalctl -u palisade")
		}
	}
}

func (c *InitCmd) print(t console.Terminal, formed agent.Formed, started bool) error {
	return cli.Show(t, formed, nil, func(f *agent.Formed) error {
		cli.Printf(t, "formed fleet %s with node %s\n", f.Fleet, cli.Cell(f.Node))
		cli.Printf(t, "  CA           SHA-256 %s\n", f.Authority)
		cli.Printf(t, "  CA file      %s (for --ca on other machines)\n", cli.Cell(f.CAFile))
		cli.Printf(t, "  certificate  until %s, renewed by itself\n", cli.LocalTime(f.NotAfter))
		cli.Printf(t, "  admin token  %s\n", f.Token)
		if f.Page != "" {
			cli.Printf(t, "  web page     %s (to log in there: palisade user add NAME --role admin)\n", cli.Cell(f.Page))
		} else {
			cli.Printf(t, "  web page     none: api.listen in %s is empty\n", cli.Cell(c.Config))
		}
		cli.Printf(t, "The token is shown once: keep it where only admins read. A lost one is replaced on this node with: palisade token create NAME --role admin\n")
		if !started {
			cli.Printf(t, "Start the agent if it does not run: systemctl start palisade\n")
		}
		cli.Printf(t, "Next, for the other nodes: palisade join-token create --uses 40\n")
		return nil
	})
}
