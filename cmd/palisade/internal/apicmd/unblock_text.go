package apicmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
)

// unblockText says what an unblock does. The text of due follows it.
func unblockText(b *client.Block) string {
	switch u := b.Unblock; {
	case u.Action == "excepted":
		var freed []string
		for _, e := range b.Exceptions {
			if slices.Contains(u.Only, e.Target) {
				freed = append(freed, exceptionText(e))
			}
		}
		if b.Target.AllVMs { // a filter, whose exceptions are senders
			return "stays " + b.State + ", except for " + strings.Join(freed, ", ")
		}
		return "stays " + briefCondition(b) + ", except " + strings.Join(freed, ", ")
	case u.Action == "scheduled" && b.State == "active":
		return "stays " + briefCondition(b) + " for now"
	case u.Action == "lifted" && !u.Until.IsZero():
		return "lifted, since it would have ended before " + cli.LocalTime(u.Until) + "; billing and policies may block again from then on"
	default:
		return u.Action
	}
}

func exceptionText(e wire.BlockException) string {
	name := cli.Cell(cmp.Or(e.VMName, e.Target.String()))
	if e.EndsAt.IsZero() {
		return name
	}
	return name + " until " + cli.LocalTime(e.EndsAt) + lastDay(e.EndsAt)
}

// consequences returns warnings about a written block whose target will not be free, or not blocked, when the caller expects it.
func consequences(b *client.Block) (warnings []string) {
	if others := stillBlocked(b); others != "" {
		warnings = append(warnings, others)
	}
	for _, advice := range b.Advice {
		warnings = append(warnings, advice.Text)
	}
	state, verb, change := "blocked", "block", "this frees %s from %s"
	if !restricts(b) { // the blocks that outlast it can be of any shape
		state, verb, change = "covered", "cover", "this leaves %s without %s"
	}
	if b.FreedVMs != nil {
		warnings = append(warnings, fmt.Sprintf(change+". You or an admin can take it back for 15 minutes: palisade block undo %s",
			cli.Count(*b.FreedVMs, "VM"), what(b), b.ID))
	}
	for _, other := range b.OutlastedBy {
		end := "which has no end"
		if !other.EndsAt.IsZero() {
			end = "until " + cli.LocalTime(other.EndsAt)
		}
		warnings = append(warnings, fmt.Sprintf("%s stays %s by %s (%s), %s. To end that block: palisade unblock %[3]s [--at TIME]",
			targetText(b), state, other.Block, other.Reason, end))
	}
	if r := b.Reblock; r != nil {
		text := fmt.Sprintf("the next sync of %s will block %s again if it is still listed", actors.Name(r.Actor), targetText(b))
		if r.By == "policy" {
			text = fmt.Sprintf("%s will %s %s again in its next incident", r.Actor, verb, targetText(b))
		}
		warnings = append(warnings, fmt.Sprintf("%s. To grant a grace period instead: palisade unblock %s --for %s "+
			"(if it is lifted already, first: palisade block undo %[2]s)", text, b.ID, cmp.Or(r.MaxGrace, "3d")))
	}
	return warnings
}
