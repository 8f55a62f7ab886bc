package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// JoinCmd joins this node to a fleet.
type JoinCmd struct {
	joinFlags
	Address string        `arg:"" optional:"" name:"token" help:"The join token, or - to read it from the input. Or the peer address of a member, such as 10.0.0.1:7420, if the token is in a flag."`
	Token   string        `help:"The join token: it can be used once and expires soon, but others on this machine may see it; --token-file - reads it from the input."`
	Name    string        `help:"Display name of this node; by default from the config file."`
	Zone    string        `help:"Zone of this node; by default the token's zone."`
	Again   bool          `help:"Bring back a member whose disk was set back, with a token from join-token create --node ID --again. Not for a copy of a node that still exists."`
	Merge   bool          `help:"This node comes from another fleet: replace that fleet's blocks in the kernel, once this node has the new ones."`
	Wait    time.Duration `default:"2m" help:"How long to wait until this node enforces what the fleet does; 0 does not wait."`
}

// Run implements the command.
func (c *JoinCmd) Run(ctx context.Context, g *cli.Globals) error {
	member, given := c.Address, c.Token
	if member == "-" || strings.HasPrefix(member, "pjt") {
		member, given = "", member
	}
	cfg, unread := agent.LoadConfig(c.Config, g.Build.Features()...)
	if unread != nil && setup.ReadBlank(c.Config) == nil {
		return unread
	}
	belongs := unread == nil && agent.Belongs(cfg)
	if tokenless := given == "" && g.TokenFile == "" && !c.Again; belongs && tokenless && (member != "" || c.Listen.IsValid()) {
		return c.relocate(ctx, g, cfg, member)
	}
	token, err := readJoinToken(g, given)
	if err != nil {
		return err
	}
	repeated := belongs && !c.Again && agent.InFleetOf(cfg, token)
	if repeated && c.IfMissing { // the flags for a new node do not count
		return c.repeat(ctx, g, &newNode{Config: cfg, flags: &c.newNodeFlags, features: g.Build.Features})
	}
	member, from, err := reachFleet(ctx, member, token)
	if err != nil && !repeated { // a member can finish its join alone
		return err
	}
	n, err := c.load(g, from)
	if err != nil {
		return err
	}
	return c.joinOnce(ctx, g, n, agent.JoinOptions{Remote: member, Token: token, Name: c.Name, Zone: c.Zone, Again: c.Again})
}

// joinOnce does those steps of joining that no earlier command has done.
func (c *JoinCmd) joinOnce(ctx context.Context, g *cli.Globals, n *newNode, o agent.JoinOptions) error {
	if !agent.Belongs(n.Config) {
		check := n.checkOptions()
		check.Member, check.Token, check.Joining = o.Remote, o.Token, true
		if err := c.check(ctx, g, check); err != nil {
			return err
		}
		if err := c.pickPrefixes(ctx, g, n, o); err != nil {
			return err
		}
		if err := c.disownKernel(ctx, n); err != nil {
			return err
		}
	}
	if member := agent.InFleetOf(n.Config, o.Token); c.Again || !member {
		if err := c.join(ctx, g, n, o); !member || !setup.TakesPart(err) {
			return err
		}
	}
	if o.Remote != "" {
		if err := setup.AskIfRetired(ctx, &n.Config, o); err != nil {
			return err
		}
	}
	return c.repeat(ctx, g, n)
}

// repeat finishes the join of a node that has its identity. It does not use the token.
func (c *JoinCmd) repeat(ctx context.Context, g *cli.Globals, n *newNode) error {
	_, err := n.finish(ctx, g)
	if err == nil && c.Wait > 0 && !c.IfMissing {
		err = c.await(ctx, g, n.Config, &joinOutput{}, stepPrinter(g))
	}
	if err != nil {
		return err
	}
	return cli.AlreadySo(g, "node "+n.Node.ID+" is a member")
}

// reachFleet returns a member that answers, the given one or one of those in the token, and the local address of the connection to it.
func reachFleet(ctx context.Context, given, token string) (member string, from netip.Addr, err error) {
	members, err := agent.TokenAddresses(token)
	switch {
	case err != nil:
		return "", from, err
	case given != "":
		members = []string{given}
	case len(members) == 0:
		return "", from, cli.Usagef("this token names no member; give the address of one: palisade join ADDRESS --token-file FILE")
	}
	return setup.Reach(ctx, members)
}

// admit has the fleet admit the node. Ids are never used again, so a retired machine gets its old name with a new id: kvm2-2.
func (c *JoinCmd) admit(ctx context.Context, n *newNode, o agent.JoinOptions) (agent.Joined, error) {
	name := setup.Unnumbered(n.Node)
	for number := 2; ; number++ {
		joined, err := agent.Join(ctx, n.Config, o)
		if refused, is := errors.AsType[*agent.RefusedError](err); !is || !refused.Retired() || agent.Belongs(n.Config) {
			return joined, err
		}
		if err := n.renumber(name, number); err != nil {
			return joined, err
		}
	}
}

func (c *JoinCmd) join(ctx context.Context, g *cli.Globals, n *newNode, o agent.JoinOptions) (err error) {
	say := stepPrinter(g)
	say("this node is %s; it asks %s to be admitted", cli.Cell(n.Node.ID), cli.Cell(o.Remote))
	out := joinOutput{}
	if out.Joined, err = c.admit(ctx, n, o); err != nil {
		return err
	}
	if out.Again {
		say("known to fleet %s as one of %s: a new certificate for the key that this node has", out.Fleet, cli.Count(out.Peers, "node"))
	} else {
		say("key made, and admitted to fleet %s at index %d, as one of %s", out.Fleet, out.Index, cli.Count(out.Peers, "node"))
	}
	say("certificate until %s, renewed by itself; CA SHA-256 %s", cli.LocalTime(out.NotAfter), out.Authority)
	if out.Peers == 2 {
		say(apicmd.TwoNodes)
	}
	if _, err := n.finish(ctx, g); err != nil {
		return err
	}
	if c.Wait > 0 {
		if err := c.await(ctx, g, n.Config, &out, say); err != nil {
			return err
		}
	}
	if g.JSON() {
		return g.PrintJSON(out)
	}
	return nil
}

// stepPrinter returns a function that prints a step for people, with the time since now.
func stepPrinter(g *cli.Globals) func(string, ...any) {
	began := time.Now()
	return func(format string, args ...any) {
		if !g.JSON() {
			cli.Printf(g, "%6.1fs  "+format+"\n", append([]any{time.Since(began).Seconds()}, args...)...)
		}
	}
}

// joinOutput is what join prints as JSON.
type joinOutput struct {
	agent.Joined
	Role     string  `json:"role,omitempty"`
	Applied  uint64  `json:"applied_index,omitempty"`
	Enforced uint64  `json:"enforced_index,omitempty"`
	Seconds  float64 `json:"seconds,omitempty"` // from the start of the wait until this node enforced the state
}

const maxTokenBytes = 4 << 10

// readJoinToken returns the given join token. For "-" it reads one from the input, and for "" from --token-file.
func readJoinToken(g *cli.Globals, given string) (string, error) {
	switch {
	case given != "" && given != "-":
		return given, nil
	case given == "" && g.TokenFile == "":
		return "", cli.Usagef("a join token is needed: palisade join TOKEN, or --token-file FILE; \"palisade join-token create\" on a member makes one")
	}
	in, err := g.Open(cmp.Or(given, g.TokenFile))
	if err != nil {
		return "", cli.Usagef("--token-file: %w", err)
	}
	defer in.Close()
	b, err := io.ReadAll(text.NewReader(io.LimitReader(in, maxTokenBytes)))
	return text.Trim(string(b)), err
}

// agentGrace is how long an agent that was just started may take to open its socket.
const agentGrace = 3 * time.Second

// await waits until the agent on this node has caught up and its kernel enforces the state. Then it says which VMs the agent sees.
func (c *JoinCmd) await(ctx context.Context, t console.Terminal, cfg agent.Config, out *joinOutput, say func(string, ...any)) error {
	api, err := client.New(client.Options{Socket: cfg.API.Socket, RetryFor: -1})
	if err != nil {
		return err
	}
	began := time.Now()
	limit, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	caughtUp := false
	for {
		n, err := api.Node(limit, cfg.Node.ID)
		var connect *client.ConnectError
		if errors.As(err, &connect) && time.Since(began) > agentGrace {
			say("joined; start the agent on this node, for example with: systemctl start palisade")
			return nil
		}
		if err == nil {
			out.Role, out.Applied, out.Enforced, out.Seconds = n.Role, n.AppliedIndex, n.EnforcedIndex, time.Since(began).Seconds()
			if !caughtUp && n.AppliedIndex >= out.Index {
				caughtUp = true
				say("caught up at index %d after %.1f s", n.AppliedIndex, time.Since(began).Seconds())
			}
			if caughtUp && n.Healthy && n.EnforcedIndex >= out.Index {
				say("role %s; in force in the kernel up to index %d", n.Role, n.EnforcedIndex)
				return reportVMs(ctx, t, &cfg)
			}
			err = errors.New("the agent has not caught up yet")
			if n.Problem != "" {
				err = fmt.Errorf("the agent says: %s", n.Problem)
			}
		}
		select {
		case <-limit.Done():
			return fmt.Errorf("joined, but after %v not in force on this node: %w", c.Wait, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
