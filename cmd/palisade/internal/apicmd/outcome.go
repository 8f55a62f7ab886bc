package apicmd

import (
	"context"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
)

// outcomeText says what a block does after a write. It reads only the server's answer, so no command can report what it merely asked for.
// The text of due follows it.
func outcomeText(b *client.Block) string {
	switch {
	case b.Unblock != nil:
		return unblockText(b)
	case isOver(b):
		return b.State
	case b.Paused:
		return "paused"
	case b.State == "pending":
		return cli.Cell(what(b))
	}
	text := "blocked"
	if b.Shape != wire.ShapeDrop {
		text = cli.Cell(what(b))
	}
	if len(b.NotCutOff) > 0 || b.Restriction != nil && b.Restriction.NotInForce != "" {
		text = "is meant to be " + briefCondition(b) + " (" + cli.Cell(what(b)) + "), but that is NOT in force everywhere yet"
	}
	if b.Target.List != "" || b.Target.AllVMs || len(b.Exceptions) == 0 { // a list has exceptions for addresses that it may get later
		return text
	}
	var freed []string
	for _, e := range b.Exceptions[:min(len(b.Exceptions), cli.MostNamed)] {
		freed = append(freed, exceptionText(e))
	}
	if len(freed) < len(b.Exceptions) {
		freed = append(freed, "and others")
	}
	return text + ", except " + strings.Join(freed, ", ")
}

func isOver(b *client.Block) bool { return b.State == "lifted" || b.State == "ended" }

// withVerdict adds the server's verdict on the VM or the account of an active block. A write that does not wait can't know of an agent that
// has just stopped, but the verdict asks the VM's node. A failure is ignored, because the write has succeeded.
func withVerdict(ctx context.Context, api *client.Client, b client.Block) *client.Block {
	if b.State != "active" || b.Unblock != nil || b.Target.VM+b.Target.Account == "" || len(b.NotCutOff) > 0 {
		return &b
	}
	if r, err := api.Restriction(ctx, b.Target); err == nil {
		b.Restriction = &r
	}
	return &b
}

// printWritten prints the outcome of a write of a block. It returns an error if the change does not have its full effect yet.
func printWritten(ctx context.Context, t console.Terminal, api *client.Client, w client.Written, waited bool) error {
	b := &w.Block
	keyUsed := b.WarningCode == wire.WarnKeyUsed // the block of an earlier request with this key is over, so nothing was blocked
	if !t.JSON() {
		warnings := consequences(b)
		if b.Warning != "" && !keyUsed {
			warnings = append([]string{b.Warning}, warnings...)
		}
		for _, warning := range warnings {
			t.Note("palisade: warning: %s\n", cli.Clean(warning))
		}
	}
	switch {
	case t.JSON():
		if err := t.PrintJSON(b); err != nil {
			return err
		}
	case waited:
		printBlock(t, b)
	default:
		printUnwaited(t, withVerdict(ctx, api, *b), w)
	}
	switch {
	case waited && keyUsed:
		return &cli.LiftedError{Block: b.ID, State: b.State}
	case waited && b.State == "active" && (b.WarningCode == wire.WarnNoVM || b.WarningCode == wire.WarnTargetGone):
		return cli.CutsNobodyError("nobody is " + condition(b) + ": " + b.Warning)
	case w.Confirmed:
		return nil
	}
	return unconfirmed(b)
}

// printUnwaited prints one line. Without --wait, a change that is not in force is a warning, and no error.
func printUnwaited(t console.Terminal, b *client.Block, w client.Written) {
	text, note := outcomeText(b), ""
	if b.WarningCode == wire.WarnKeyUsed {
		text = "is not " + briefCondition(b) + " by it any more: " + b.State
	}
	if w.Replayed {
		note = " (done before, with this key)"
	}
	cli.Printf(t, "%s  %s %s%s%s\n", b.ID, cli.Cell(targetText(b)), text, due(b), note)
	printUpstream(t, b)
	if !w.Confirmed {
		return
	}
	if r := b.Restriction; len(b.NotCutOff) > 0 {
		t.Note("palisade: warning: %s\n", cli.Clean(notCutOff(b).Error()))
	} else if b.Unblock == nil && b.State == "active" && r != nil && r.NotInForce != "" {
		t.Note("palisade: warning: not in force on %s: %s\n", cli.Cell(r.Node), cli.Clean(r.NotInForce))
	}
	if enforced := notLifted(b); len(enforced.VMs) > 0 {
		t.Note("palisade: warning: %s\n", cli.Clean(enforced.Error()))
	}
}
