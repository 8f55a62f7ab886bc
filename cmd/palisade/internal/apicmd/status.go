package apicmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

// StatusCmd shows the status of the node that answers.
type StatusCmd struct {
	Wait    bool          `help:"Wait until this node is healthy: it has a quorum, its kernel is up to date, and it has no critical problem."`
	Timeout time.Duration `default:"2m" help:"How long to wait."`
	Ignore  []string      `placeholder:"CODE" help:"With --wait: do not wait for these problems to end, for example bypassed."`
}

// Run implements the command.
func (c *StatusCmd) Run(ctx context.Context, g *cli.Globals, api *client.Client) (err error) {
	if c.Wait { // a note about an early answer would be false above the last one
		if api, err = g.QuietClient(); err != nil {
			return err
		}
	}
	s, err := api.Status(ctx)
	for end := time.Now().Add(c.Timeout); c.Wait && mayPass(err) && (err != nil || c.unwell(&s) != ""); {
		if time.Now().After(end) || !loop.Sleep(ctx, 200*time.Millisecond) {
			return errors.Join(showStatus(ctx, g, s, err), fmt.Errorf("this node is not well after %v: %s", c.Timeout, c.unwell(&s)))
		}
		s, err = api.Status(ctx)
	}
	return showStatus(ctx, g, s, err)
}

// bypassedElsewhere reports whether a problem is only about the bypass of other nodes. All nodes report a bypass, and one that is bypassed
// names itself first. A text that is not understood counts as the node's own problem.
func bypassedElsewhere(p client.NodeProblem) bool {
	nodes, ok := strings.CutPrefix(p.Text, "Palisade is bypassed on ")
	return ok && p.Code == "bypassed" && !strings.HasPrefix(nodes, p.Node+", ") && !strings.HasPrefix(nodes, p.Node+". ")
}

// mayPass reports whether it is worth waiting: err is nil or may be temporary.
func mayPass(err error) bool { return err == nil || cli.ExitCode(err) == cli.ExitUnavailable }

// unwell returns what is wrong with the node that has answered, "" if nothing is.
func (c *StatusCmd) unwell(s *client.Status) string {
	critical := slices.IndexFunc(s.Problems, func(p client.NodeProblem) bool {
		return p.Node == s.Node && p.Severity == "critical" && !bypassedElsewhere(p) && !slices.Contains(c.Ignore, p.Code)
	})
	switch {
	case s.Node == "":
		return "its agent does not answer"
	case !s.Quorum || !s.CaughtUp:
		return "it has not caught up with a leader"
	case s.StateHash != "" && s.NodeEnforcedIndex < s.Index: // not every caller may see the kernel's index
		return "its kernel is behind"
	case critical >= 0:
		return s.Problems[critical].Text
	}
	return ""
}

func printStatus(t console.Terminal, s *fullStatus) error {
	quorum := "yes"
	if !s.Quorum {
		quorum = "NO: nothing can be written; everything that is blocked stays blocked"
	}
	cli.Printf(t, "node      %s (%s)\n", cli.Cell(s.Node), cli.Cell(s.Version))
	cli.Printf(t, "quorum    %s\n", quorum)
	if s.StateHash == "" { // the caller may not see the nodes, for example a billing system
		cli.Printf(t, "state     %s\n", age(s.AgeMS))
		return nil
	}
	cli.Printf(t, "leader    %s, term %d\n", cli.Cell(cmp.Or(s.Leader, "unknown")), s.Term)
	behind := fmt.Sprintf("of %d committed", s.CommitIndex)
	if s.CaughtUp { // the commit index may be higher, because an idle leader writes entries without a command
		behind = "with all that is committed"
	}
	cli.Printf(t, "state     index %d %s, %s; hash %.16s\n", s.Index, behind, age(s.AgeMS), s.StateHash)
	cli.Printf(t, "kernel    index %d here, %d on the slowest node\n", s.NodeEnforcedIndex, s.EnforcedIndex)
	n := s.Counts
	lost := ""
	if n.LostVMs > 0 {
		lost = fmt.Sprintf(" (%d LOST with retired nodes)", n.LostVMs)
	}
	cli.Printf(t, "fleet     %s (%d alive), %s%s, %s, %d pending, %s\n", cli.Count(n.Nodes, "node"), n.Alive, cli.Count(n.VMs, "VM"), lost,
		cli.Count(n.ActiveBlocks, "active block"), n.PendingBlocks, cli.Count(n.Guards, "protected target"))
	if n.Nodes == 2 {
		cli.Printf(t, "          %s\n", TwoNodes)
	}
	if n.VMsWithoutOwner+n.VMsWithoutAddress > 0 {
		cli.Printf(t, "VMs       %d without an owner, %d without an address\n", n.VMsWithoutOwner, n.VMsWithoutAddress)
	}
	if n.VMsArchived > 0 {
		cli.Printf(t, "archive   %s\n", cli.Count(n.VMsArchived, "deleted VM"))
	}
	if n.VMsGoneKept > 0 {
		cli.Printf(t, "gone      the settings of %s are kept in case of a return\n", cli.Count(n.VMsGoneKept, "VM"))
	}
	if len(s.NeededBy) > 0 {
		cli.Printf(t, "needed by %s\n", neededText(s.NeededBy))
	}
	if s.Upgrade != nil {
		cli.Printf(t, "upgrade   %s\n", cli.Cell(s.Upgrade.Text()))
	}
	printOverview(t, s)
	printProblems(t, s.Problems)
	return nil
}

func printProblems(t console.Terminal, list []client.NodeProblem) {
	if len(list) == 0 {
		cli.Printf(t, "problems  none\n")
		return
	}
	cli.Printf(t, "problems  %d\n", len(list))
	for _, p := range list {
		since := ""
		if !p.Since.IsZero() {
			since = " since " + cli.LocalTime(p.Since)
		}
		cli.Printf(t, "  %s  %s  %s%s\n      %s\n", p.Severity, cli.Cell(p.Node), p.Code, since, cli.NameActors(t, p.Text))
	}
}

func age(ms int64) string {
	if ms < 0 {
		return "of unknown age"
	}
	return (time.Duration(ms) * time.Millisecond).String() + " old"
}

// TwoNodes is what the admin of a fleet of two must know.
const TwoNodes = "a fleet of two has one voter: if it fails, nothing can be changed until it is back or you run palisade recover. " +
	"A small third node avoids that"
