package apicmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

func subjectText(e *wire.Exemption) string {
	if e.Subject.Prefix != "" && e.From.On != nil && e.From.On.AllVMs {
		return "remote " + e.Subject.Prefix
	}
	return targetText(&client.Block{Target: e.Subject, VMName: e.VMName})
}

// exemptionScope says what an exemption is from, and for how long.
func exemptionScope(e *wire.Exemption) string {
	switch from := "from " + cli.Cell(e.What); {
	case e.WhileBlocked:
		return from + " while they last"
	case e.EndsAt.IsZero():
		return from + ", without an end"
	default:
		return from + " until " + cli.LocalTime(e.EndsAt) + lastDay(e.EndsAt)
	}
}

// lastDay names the last day that an exemption covers, if it ends at midnight. Its end then has the date of the next day.
func lastDay(end time.Time) string {
	last := end.Local().Add(-time.Nanosecond)
	if end.IsZero() || last.Day() == end.Local().Day() {
		return ""
	}
	return last.Format(" (last day: Monday, 2 Jan)")
}

// exemptionLine describes an exemption in one line.
func exemptionLine(t console.Terminal, e *wire.Exemption) string {
	line := fmt.Sprintf("%s  %s %s, by %s", cli.Cell(e.ID), cli.Cell(subjectText(e)), exemptionScope(e), cli.NameActors(t, e.Actor))
	if len(e.Blocks) > 0 {
		line += "; covers " + cli.Some(e.Blocks, cli.MostNamed)
	}
	if len(e.StillApplies) > 0 {
		line += "; does NOT cover " + cli.Some(e.StillApplies, cli.MostNamed)
	}
	if e.Note != "" {
		line += "; note: " + cli.Cell(e.Note)
	}
	return line
}

// exemptionReport prints the outcome of a write of an exemption, or of its dry run.
type exemptionReport struct {
	t     console.Terminal
	api   *client.Client
	write client.Write
	ended bool
}

// finish returns an error if the write has failed, or does not have its full effect yet.
func (r *exemptionReport) finish(ctx context.Context, w *client.WrittenExemption, err error) error {
	switch preview := r.write.Preview; {
	case err != nil:
		return err
	case preview != nil && (r.t.JSON() || preview.Would.Exemption == nil):
		return printPreview(r.t, preview)
	case preview != nil:
		cli.Printf(r.t, "dry run: nothing was changed; this would be the result\n")
		if left := preview.Would.Exemption.Restriction; left != nil && left.WhyCode == wire.WhyUnconfirmed {
			left.Verdict = "" // no node can have confirmed a dry run
		}
		r.describe(ctx, preview.Would.Exemption)
	case r.t.JSON():
		err = r.t.PrintJSON(w.Result)
	case w.Replayed:
		cli.Printf(r.t, "%s  done before, with this key; for the present state: palisade exemption ls\n", cli.Cell(w.Result.ID))
	default:
		r.describe(ctx, &w.Result)
	}
	if err != nil || w.Confirmed {
		return err
	}
	return unconfirmed(together(w.Result.Changed))
}

func (r *exemptionReport) describe(ctx context.Context, result *wire.ExemptionResult) {
	e := &result.Exemption
	subject := cli.Cell(subjectText(e))
	switch {
	case r.ended:
		cli.Printf(r.t, "%s  ended: the exemption of %s from %s\n", cli.Cell(e.ID), subject, cli.Cell(e.What))
	case len(result.Changed)+len(e.Blocks) == 0:
		cli.Printf(r.t, "%s  %s is exempt %s, but that covers no block now\n", cli.Cell(e.ID), subject, exemptionScope(e))
	default:
		cli.Printf(r.t, "%s  %s is exempt %s\n", cli.Cell(e.ID), subject, exemptionScope(e))
	}
	for _, b := range result.Changed[:min(len(result.Changed), mostLines)] {
		state := outcomeText(&b)
		if !r.ended && b.State == "active" && (b.Target.List != "" || b.Target.AllVMs) { // outcomeText names no exceptions of these
			state += ", except " + subject
		}
		cli.Printf(r.t, "  %s  %s %s%s\n", b.ID, cli.Cell(targetText(&b)), state, due(&b))
	}
	if len(result.Changed) > mostLines {
		cli.Printf(r.t, "  and more blocks\n")
	}
	switch left := result.Restriction; {
	case left == nil:
	case !r.ended && left.Level != "none" && !left.OnlyProtects:
		r.warn("%s stays %s", subject, cli.Cell(left.Text()))
	case !slices.ContainsFunc(result.Changed, func(b client.Block) bool { return b.Target.AllVMs }): // the verdict leaves these out
		cli.Printf(r.t, "  now: %s\n", cli.Cell(left.Text()))
	}
	if !r.ended {
		r.warnOfGaps(ctx, result)
	}
}

// warnOfGaps says where an exemption does less than it seems to. Its look-ups may fail silently, because the write has succeeded.
func (r *exemptionReport) warnOfGaps(ctx context.Context, e *wire.ExemptionResult) {
	if len(e.StillApplies) > 0 {
		r.warn("%s does not cover %s. To change that: palisade unblock %s", cli.Cell(e.ID), cli.Some(e.StillApplies, cli.MostNamed), e.StillApplies[0])
	}
	if left, err := r.api.Restriction(ctx, e.Subject); err == nil && left.Details != nil && e.From.On == nil {
		flags := map[string]string{"all_vms": "--port, or palisade block except", "policy": "--incident"}
		for _, c := range left.Details.Active {
			if flag := flags[c.Source]; flag != "" && c.Reason == e.From.Reason && !slices.Contains(e.Blocks, c.Block) {
				r.warn("%s has this reason too, but still applies. For such a block, use %s", cli.Cell(c.Block), flag)
			}
		}
	}
	if id := e.Subject.Account; id != "" {
		if a, err := r.api.Account(ctx, id); cli.IsNotFound(err) || err == nil && a.VMs+len(a.Services) == 0 {
			r.warn("account %s has no VMs now", cli.Cell(id))
		}
	}
	if on := e.From.On; on != nil && on.List != "" && e.Subject.Prefix == "" && len(e.Blocks) == 0 {
		r.warn("this only takes its own addresses out of list %s. The listed networks stay blocked for it", cli.Cell(on.List))
	}
	if others := e.Remaining[:min(len(e.Remaining), cli.MostNamed)]; len(others) > 0 {
		r.warn("other blocks include addresses in %s, such as:%s", cli.Cell(e.Subject.Prefix), blockLines(others))
	}
}

func (r *exemptionReport) warn(format string, args ...any) {
	r.t.Note("palisade: warning: %s\n", fmt.Sprintf(format, args...))
}
