package apicmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// NodeLsCmd lists nodes.
type NodeLsCmd struct{}

// Run implements the command.
func (c *NodeLsCmd) Run(ctx context.Context, t console.Terminal, api *client.Client, list cli.Listing) error {
	head := []string{"ID", "ROLE", "STATE", "HEALTHY", "APPLIED", "ENFORCED", "CLOCK", "CERTIFICATE", "VMS", "VERSION", "ADDRESSES",
		"ZONE", "RTT", "PROBLEM"}
	critical := map[string]bool{}
	if !t.JSON() {
		s, _ := api.Status(ctx) // if the API fails, the request for the list below reports it
		for _, p := range s.Problems {
			critical[p.Node] = critical[p.Node] || p.Severity == "critical"
		}
	}
	return cli.PrintList(t, api.Nodes(ctx), head, func(n client.Node) []string {
		role, clock, certificate := n.Role, clockText(n.ClockOffsetMS), certificateText(&n)
		if n.Remote {
			role += ",remote"
		}
		if n.State == "retired" {
			role, clock, certificate = "-", "-", "-"
		}
		return []string{n.ID, role, n.State, yes(n.Healthy && !critical[n.ID]), strconv.FormatUint(n.AppliedIndex, 10),
			strconv.FormatUint(n.EnforcedIndex, 10),
			clock, certificate, strconv.Itoa(n.VMs), n.Version, list.Some(n.Addresses, 2), n.Zone, roundTripText(&n), n.Problem}
	})
}

// NodeShowCmd shows one node.
type NodeShowCmd struct {
	ID string `arg:"" help:"Id of the node."`
}

// Run implements the command.
func (c *NodeShowCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	n, err := api.Node(ctx, c.ID)
	return cli.Show(t, n, err, func(n *client.Node) error { return printNode(t, n) })
}

func printNode(t console.Terminal, n *client.Node) error {
	cli.Printf(t, "%s  %s  %s  %s\n", cli.Cell(n.ID), cli.Cell(n.Name), n.Role, cli.Cell(n.Version))
	cli.Printf(t, "  addresses  %s\n", cli.Cell(strings.Join(n.Addresses, ", ")))
	cli.Printf(t, "  index      applied %d, in the kernel %d\n", n.AppliedIndex, n.EnforcedIndex)
	cli.Printf(t, "  clock      %s\n", clockText(n.ClockOffsetMS))
	if n.RoundTripMS > 0 {
		cli.Printf(t, "  round trip %s\n", roundTripText(n))
	}
	cli.Printf(t, "  healthy    %s\n", yes(n.Healthy))
	if n.Certificate != nil {
		cli.Printf(t, "  reached    peers %s, gossip %s, API %s\n", cli.Cell(n.Address), cli.Cell(n.Gossip), cli.Cell(cmp.Or(n.API, "only on the node")))
		cli.Printf(t, "  member     %s, zone %s, joined %s\n", cli.Cell(n.State), cli.Cell(cmp.Or(n.Zone, "none")), cli.LocalTime(n.JoinedAt))
		cli.Printf(t, "  certified  %d until %s\n", n.Certificate.Serial, cli.LocalTime(n.Certificate.NotAfter))
	}
	if n.State == "retired" {
		cli.Printf(t, "  data       %s\n", wipeText(n))
	}
	if n.Remote {
		cli.Printf(t, "  remote     it never votes, and holds no replicas of other nodes' files\n")
	}
	if n.NeededForQuorum {
		cli.Printf(t, "  quorum     needs it: if it stops now, nothing can be blocked or unblocked\n")
	}
	if len(n.NeededBy) > 0 {
		cli.Printf(t, "  needed by  %s\n", neededText(n.NeededBy))
	}
	if n.Problem != "" {
		cli.Printf(t, "  problem    %s\n", cli.Cell(n.Problem))
	}
	if !n.LastHeard.IsZero() {
		cli.Printf(t, "  heard      %s\n", cli.LocalTime(n.LastHeard))
	}
	return nil
}

func roundTripText(n *client.Node) string {
	if n.RoundTripMS == 0 {
		return ""
	}
	return strconv.FormatFloat(max(n.RoundTripMS, 0.1), 'f', 1, 64) + "ms"
}

// neededText names the VMs of other nodes whose packets pass a node.
func neededText(vms []string) string {
	return cli.Cell(cli.Some(vms, 10)) + ": on other nodes, but connected through this one"
}

// certificateText says how much longer a node's certificate lasts.
func certificateText(n *client.Node) string {
	if n.Certificate == nil {
		return ""
	}
	left := time.Until(n.Certificate.NotAfter)
	switch {
	case left <= 0:
		return "ENDED"
	case left > 48*time.Hour:
		return fmt.Sprintf("%d days", int(left/(24*time.Hour)))
	}
	return left.Round(time.Second).String()
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// clockText returns by how much a node's clock is ahead.
func clockText(ms *float64) string {
	if ms == nil {
		return "unknown"
	}
	return fmt.Sprintf("%+.1f ms", math.Round(*ms*10)/10+0) // adding zero turns -0 into 0
}

// EventsCmd follows the changes.
type EventsCmd struct {
	From *uint64 `placeholder:"N" help:"Start after this log index; without it, with the next change."`
}

// Run implements the command. It ends when it is interrupted.
func (c *EventsCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) error {
	for e, err := range api.Events(ctx, c.From) {
		switch {
		case err != nil && ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		if err := printEvent(g, &e); err != nil {
			return err
		}
	}
	return nil
}

func printEvent(g *cli.Globals, e *client.Event) error {
	if g.JSON() {
		return cli.PrintLine(g.Stdout, e)
	}
	_, err := fmt.Fprintf(g.Stdout, "%s  %6d  %-15s  %s\n", cli.LocalTime(e.At), e.Index, cli.Cell(e.Type), cli.NameActors(g, eventText(e)))
	return err
}

func eventText(e *client.Event) string {
	by := ""
	if e.Actor != "" {
		by = " by " + cli.Cell(e.Actor)
	}
	switch {
	case e.Block != nil:
		return fmt.Sprintf("%s %s %s reason %s%s", e.Block.ID, cli.Cell(targetText(e.Block)), cli.Cell(what(e.Block)), cli.Cell(e.Block.Reason),
			by)
	case e.Exemption != nil:
		return fmt.Sprintf("%s %s %s%s", cli.Cell(e.Exemption.ID), cli.Cell(subjectText(e.Exemption)), exemptionScope(e.Exemption), by)
	case e.VM != nil:
		migration := ""
		if m := e.VM.Migration; m != nil && m.ChangedAt.Equal(e.At) {
			migration = ", migration " + cli.Cell(migrationText(m))
		}
		return fmt.Sprintf("%s (%s) %s on %s%s%s", cli.Cell(e.VM.ID), cli.Cell(e.VM.Name), e.VM.State, cli.Cell(place(e.VM)), migration, by)
	case e.Node != nil:
		return fmt.Sprintf("%s %s", cli.Cell(e.Node.ID), cli.Cell(strings.Join(e.Node.Addresses, ", ")))
	case e.Incident != nil:
		return fmt.Sprintf("%s %s: %s", cli.Cell(e.Incident.Node), cli.Cell(e.Incident.Code), cli.Cell(e.Incident.Text))
	case e.Guard != nil:
		return cli.Cell(protectedText(e.Guard)) + by
	case e.Account != nil:
		return cli.Cell(e.Account.ID) + by
	case e.List != nil:
		return fmt.Sprintf("%s with %s%s", cli.Cell(e.List.Name), cli.Count(e.List.Size, "entry"), by)
	case e.Fleet != nil:
		return cli.Cell(e.Fleet.ID) + by
	case e.JoinToken != nil:
		used := ""
		if e.JoinToken.UsedBy != "" {
			used = " used by " + cli.Cell(e.JoinToken.UsedBy)
		}
		return cli.Cell(e.JoinToken.ID) + used + by
	case e.Object != nil:
		return cli.Cell(e.Object.Kind) + " " + cli.Cell(e.Object.ID) + by
	case e.Token != nil:
		return cli.Cell(e.Token.Name) + by
	case e.User != nil:
		return cli.Cell(e.User.Name) + by
	case e.Session != nil:
		return cli.Cell(e.Session.User) + " from " + cli.Cell(e.Session.From) + by
	case e.Type == wire.EventReset:
		return "older events are gone: read everything again"
	}
	return strings.TrimSpace(by)
}
