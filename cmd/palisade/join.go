package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cmd/palisade/internal/setup"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/text"
)

// JoinCmd joins this node to a fleet.
type JoinCmd struct {
	joinFlags
	Address string        `arg:"" optional:"" name:"token" help:"The join token, or - to read it from the input. Or the peer address of a member, such as 10.0.0.1:7420, if the token is in a flag."`
	Token   string        `help:"The join token: it can be used once and ends soon, but others on this machine may see it; --token-file - reads it from the input."`
	Name    string        `help:"Name of this node, for people; that of the config file without it."`
	Zone    string        `help:"Zone of this node; that of the token without it."`
	Wait    time.Duration `default:"2m" help:"How long to wait until this node enforces what the fleet does; 0 does not wait."`
}

func (c *JoinCmd) Run(ctx context.Context, g *Globals) error {
	member, given := c.Address, c.Token
	if member == "-" || strings.HasPrefix(member, "pjt") {
		member, given = "", member
	}
	cfg, unread := agent.LoadConfig(c.Config, features()...)
	if unread != nil && setup.ReadBlank(c.Config) == nil {
		return unread
	}
	belongs := unread == nil && agent.Belongs(cfg)
	if belongs && member != "" && given == "" && g.TokenFile == "" {
		return meet(g, cfg, member)
	}
	token, err := g.joinToken(given)
	if err != nil {
		return err
	}
	if belongs && c.IfMissing && agent.InFleetOf(cfg, token) {
		return c.alreadyMember(ctx, g, &newNode{Config: cfg})
	}
	member, from, err := reachFleet(ctx, member, token)
	if err != nil {
		return err
	}
	n, err := c.load(from)
	if err == nil && !belongs {
		err = c.check(ctx, g, setup.Options{Config: n.Config, Member: member, Token: token})
	}
	if err != nil {
		return err
	}
	return c.join(ctx, g, n, agent.JoinOptions{Remote: member, Token: token, Name: c.Name, Zone: c.Zone})
}

// meet gives this node, which is already a member, another address at which to look for its fleet.
func meet(g *Globals, cfg agent.Config, address string) error {
	if err := agent.Meet(cfg, address); err != nil {
		return err
	}
	if g.JSON() {
		return g.PrintJSON(map[string]string{"node": cfg.Node.ID, "address": address})
	}
	g.printf("this node is a member of its fleet: while it hears no leader, it looks for the others at %s too\n", cell(address))
	return nil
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
		return "", from, usagef("this token names no member; give the address of one: palisade join ADDRESS --token-file FILE")
	}
	return setup.Reach(ctx, members)
}

// admit has the fleet admit the node. Ids are never used again, so a reinstalled machine gets its old name with a new id: kvm2-2.
func (c *JoinCmd) admit(ctx context.Context, n *newNode, o agent.JoinOptions) (agent.Joined, error) {
	name := n.Node.ID
	for number := 2; ; number++ {
		joined, err := agent.Join(ctx, n.Config, o)
		if refused, is := errors.AsType[*agent.RefusedError](err); !is || !refused.Retired() || n.blank == nil {
			return joined, err
		}
		n.values.ID, n.values.Name = name+"-"+strconv.Itoa(number), name
		if err := n.parse(); err != nil {
			return joined, err
		}
	}
}

func (c *JoinCmd) join(ctx context.Context, g *Globals, n *newNode, o agent.JoinOptions) (err error) {
	began := time.Now()
	say := func(format string, args ...any) {
		if !g.JSON() {
			g.printf("%6.1fs  "+format+"\n", append([]any{time.Since(began).Seconds()}, args...)...)
		}
	}
	say("this node is %s; it asks %s to be admitted", cell(n.Node.ID), cell(o.Remote))
	out := joinOutput{}
	if out.Joined, err = c.admit(ctx, n, o); err != nil {
		return err
	}
	if out.Again {
		say("known to fleet %s as one of %s: a new certificate for the key that this node has", out.Fleet, count(out.Peers, "node"))
	} else {
		say("key made, and admitted to fleet %s at index %d, as one of %s", out.Fleet, out.Index, count(out.Peers, "node"))
	}
	say("certificate until %s, renewed by itself; CA SHA-256 %s", local(out.NotAfter), out.Authority)
	if out.Peers == 2 {
		say(twoNodes)
	}
	if err := n.save(g); err != nil {
		return err
	}
	if _, err := setup.StartService(ctx, c.Config); err != nil {
		return err
	}
	if c.Wait > 0 {
		if err := c.await(ctx, n.Config, &out, say); err != nil {
			return err
		}
	}
	if g.JSON() {
		return g.PrintJSON(out)
	}
	return nil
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

// joinToken returns the given join token. For "-" it reads one from the input, and for "" from --token-file.
func (g *Globals) joinToken(given string) (string, error) {
	switch {
	case given != "" && given != "-":
		return given, nil
	case given == "" && g.TokenFile == "":
		return "", usagef("a join token is needed: palisade join TOKEN, or --token-file FILE; \"palisade join-token create\" on a member makes one")
	}
	in, err := g.open(cmp.Or(given, g.TokenFile))
	if err != nil {
		return "", usagef("--token-file: %w", err)
	}
	defer in.Close()
	b, err := io.ReadAll(text.NewReader(io.LimitReader(in, maxTokenBytes)))
	return text.Trim(string(b)), err
}

// agentGrace is how long an agent that was just started may take to open its socket.
const agentGrace = 3 * time.Second

// await waits until the agent on this node has caught up and its kernel enforces the state.
func (c *JoinCmd) await(ctx context.Context, cfg agent.Config, out *joinOutput, say func(string, ...any)) error {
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
				return nil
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

// twoNodes is what the admin of a fleet of two must know.
const twoNodes = "a fleet of two has one voter and can't lose it: without that node nothing can be changed. Add a third node"
