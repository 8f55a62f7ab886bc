package apicmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// ExplainCmd says what happens to a packet, or which blocks apply to a VM.
type ExplainCmd struct {
	Target string `arg:"" optional:"" help:"A VM, as with --vm, or an address, as with --dst."`
	VM     string `help:"Instead of a packet: list the blocks that apply to this VM (id or unique name)."`
	Src    string `placeholder:"ADDRESS" help:"Source of the packet: an address or a VM."`
	Dst    string `placeholder:"ADDRESS" help:"Destination of the packet: an address or a VM."`
	Proto  string `help:"tcp, udp, icmp, icmpv6, sctp, or a protocol number; tcp if a port is given."`
	Port   uint16 `help:"Destination port."`
	Sport  uint16 `help:"Source port."`
	Node   string `help:"Ask only this node."`
}

// Run implements the command.
func (c *ExplainCmd) Run(ctx context.Context, t console.Terminal, api *client.Client) error {
	switch target := (&Sort{}).target(c.Target); {
	case c.Target == "":
	case c.VM != "" || c.Dst != "":
		return cli.Usagef("give either a target, or --vm or --dst")
	default:
		c.VM, c.Dst = target.VM, target.Prefix
	}
	switch {
	case c.VM != "" && (c.Src != "" || c.Dst != ""):
		return cli.Usagef("give either --vm or a packet (--src, --dst)")
	case c.VM != "":
		e, err := api.ExplainVM(ctx, c.VM)
		return cli.Show(t, e, err, func(e *client.Explanation) error { return printBlocksOfVM(t, e) })
	case c.Src == "" && c.Dst == "":
		return cli.Usagef("give a packet (--src, --dst or both) or --vm")
	}
	e, err := api.Explain(ctx, client.Packet{Src: c.Src, Dst: c.Dst, Protocol: c.Proto, Port: c.Port, SrcPort: c.Sport, Node: c.Node})
	return cli.Show(t, e, err, func(e *client.Explanation) error { return printVerdicts(t, e) })
}

// printVerdicts prints the answer for the connection that was asked about, what the nodes on its path say, and the answer for the opposite
// connection. The answers go to standard error, because scripts read the table of the nodes from standard output.
func printVerdicts(t console.Terminal, e *client.Explanation) error {
	if len(e.Connections) < 2 {
		return errors.New("the node's answer lacks the connections")
	}
	asked, opposite := e.Connections[0], e.Connections[1]
	t.Note("%s\n\n", connectionAnswer(&asked))
	offPath := func(node string) bool { return len(asked.Path) > 0 && !slices.Contains(asked.Path, node) }
	nodes := slices.DeleteFunc(asked.Nodes, func(n wire.NodeExplanation) bool { return offPath(n.Node) })
	silent := slices.DeleteFunc(e.Silent, func(n wire.SilentNode) bool { return offPath(n.Node) })
	if err := printNodeVerdicts(t, nodes, silent); err != nil {
		return err
	}
	t.Note("\nin the opposite direction, %s\n", connectionAnswer(&opposite))
	return nil
}

// connectionAnswer says whether a connection works, and why.
func connectionAnswer(c *wire.ExplainedConnection) string {
	verdict, why := cmp.Or(c.Verdict, "unknown"), cmp.Or(c.Why, "this node's version gives only the verdicts of single nodes")
	if len(c.DependsOnSender) > 0 {
		verdict, why = "it depends on the sender", strings.Join(slices.Concat(c.DependsOnSender, c.Except), "; ")
	}
	if len(c.ClosedPorts) > 0 {
		ports := make([]string, len(c.ClosedPorts))
		for i, p := range c.ClosedPorts {
			ports[i] = p.String()
		}
		verdict, why = verdict+", except to the closed ports "+strings.Join(ports, ", "), "on other ports, "+why
	}
	if len(c.Except) > 0 && len(c.DependsOnSender) == 0 {
		verdict, why = verdict+", except where a filter stops them", strings.Join(c.Except, "; ")+"; elsewhere, "+why
	}
	return cli.Cell(fmt.Sprintf("connections from %s to %s: %s (%s)", cmp.Or(c.Src, "anywhere"), cmp.Or(c.Dst, "anywhere"), verdict, why))
}

func printNodeVerdicts(t console.Terminal, nodes []wire.NodeExplanation, silent []wire.SilentNode) error {
	verdicts := cli.NewTable(t, "NODE", "VERDICT", "WHY")
	blocks := cli.NewTable(t, "NODE", "BLOCK", "KIND", "DIRECTION", "BY", "REASON", "SINCE", "DROPPED")
	some := false
	var guards, exemptions protectionReasons
	for _, n := range nodes {
		verdicts.Row(n.Node, n.Verdict, n.Why)
		for _, guard := range n.Guards {
			target, why, _ := strings.Cut(guard, ": ")
			if strings.HasPrefix(why, "exemption ") {
				exemptions.add(target, why)
			} else {
				guards.add(target, why)
			}
		}
		for _, h := range n.Holds {
			some = true
			blocks.Row(append([]string{n.Node}, explainedRow(h)...)...)
		}
	}
	for _, s := range silent {
		verdicts.Row(s.Node, "unknown", s.Why)
	}
	if err := verdicts.Flush(); err != nil {
		return err
	}
	guards.each(func(target, why string) { cli.Printf(t, "protected: %s (%s)\n", cli.Cell(target), why) })
	exemptions.each(func(address, why string) { cli.Printf(t, "exempt: %s (%s)\n", cli.Cell(address), why) })
	if !some {
		return nil
	}
	cli.Printf(t, "\n")
	return blocks.Flush()
}

func printBlocksOfVM(t console.Terminal, e *client.Explanation) error {
	for _, guard := range e.Guards {
		cli.Printf(t, "protected: %s\n", cli.Cell(strings.TrimRight(guard, ": ")))
	}
	if e.GuardedSource != nil {
		cli.Printf(t, "anti-spoofing%s\n", boundTo(e.GuardedSource))
	}
	if e.SynProxy != nil {
		cli.Printf(t, "SYN proxy: %s\n", proxyText(e.SynProxy))
	}
	for _, fact := range factsOf(t, e.Details) {
		cli.Printf(t, "%s: %s\n", fact.Name, cli.NameActors(t, fact.Text))
	}
	if e.NotLifted != "" {
		cli.Printf(t, "the VM's node may still enforce a block that is over: %s\n", cli.Cell(e.NotLifted))
	}
	restricted := printCauses(t, e.Restriction)
	for i := range e.Exemptions {
		t.Note("exempt: %s\n", exemptionLine(t, &e.Exemptions[i]))
	}
	var keptOut []wire.KeptOut
	if e.Restriction != nil {
		keptOut = e.Restriction.KeptOutBy
	}
	for _, filter := range keptOut {
		t.Note("kept out by %s\n", cli.Cell(filter.What))
	}
	if len(e.Holds) == 0 {
		switch _, hasFilters := e.Details["peers"]; {
		case restricted:
		case hasFilters, len(keptOut) > 0:
			cli.Printf(t, "no block restricts VM %s\n", cli.Cell(e.VM))
		default:
			cli.Printf(t, "no block applies to VM %s\n", cli.Cell(e.VM))
		}
		return nil
	}
	if e.NotInForce != "" {
		cli.Printf(t, "NOT in force on the VM's node yet: %s\n", cli.Cell(e.NotInForce))
	}
	table := cli.NewTable(t, "BLOCK", "KIND", "DIRECTION", "BY", "REASON", "SINCE", "DROPPED")
	for _, h := range e.Holds {
		table.Row(explainedRow(h)...)
	}
	return table.Flush()
}

// printCauses prints the state of a VM and what ends its blocks, unless it is simply online. It reports whether any block applies.
// These lines go to standard error, because scripts read the table of blocks from the second line of standard output.
func printCauses(t console.Terminal, r *client.Restriction) bool {
	if r == nil || r.Details == nil {
		return false
	}
	if text := r.Text(); text != "online" {
		t.Note("the VM: %s\n", cli.Cell(text))
	}
	for _, c := range r.Details.Active {
		switch c.Ends {
		case "incident":
			t.Note("policy %s extends %s while incident %s is open\n", cli.Cell(c.Policy), cli.Cell(c.Block), cli.Cell(c.Incident))
		case "period":
			t.Note("%s ends with the quota's period, at %s\n", cli.Cell(c.Block), cli.LocalTime(c.EndsAt))
		case "time":
			t.Note("%s ends at %s\n", cli.Cell(c.Block), cli.LocalTime(c.EndsAt))
		}
	}
	return len(r.Details.Active) > 0
}

func explainedRow(h client.ExplainedHold) []string {
	by := h.By
	switch {
	case h.DependsOnSender:
		by += " (depends on the sender)"
	case !h.Treats:
		by += " (has no effect on it)"
	case h.Started:
		by += " (started here, without quorum)"
	}
	if h.NewOnly {
		h.Kind += " new-only"
	}
	return []string{h.Block, h.Kind, h.Direction, by, h.Reason, cli.LocalTime(h.Since), strconv.FormatUint(h.Counters.Packets, 10)}
}
