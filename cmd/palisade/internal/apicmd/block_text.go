package apicmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/state/causes"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
)

// blockedBy names the blocks on a target. Callers with the scope billing learn only that there are blocks for other reasons, not their ids.
func blockedBy(ids []string, otherReasons bool) string {
	switch {
	case len(ids) == 0 && otherReasons:
		return "for another reason"
	case len(ids) == 0:
		return "no"
	}
	text := "by " + cli.Cell(strings.Join(ids, ", "))
	if otherReasons {
		text += " and for another reason"
	}
	return text
}

// keepLastWord ends an ellipsized text with the last word of the whole text, in the same width, if that leaves room for the first word.
func keepLastWord(short, whole string) string {
	words := strings.Fields(whole)
	last := words[len(words)-1]
	room := utf8.RuneCountInString(short) - len(last) - 1
	if short == whole || room <= len(words[0]) {
		return short
	}
	return cli.Ellipsized(whole, room) + " " + last
}

// delay returns how long after the block's change a node's kernel had it, to a tenth of a millisecond. If that is negative or longer than
// ten seconds, it returns the time itself, because an agent that was restarted may know only when it found the block in the kernel.
func delay(changed, at time.Time) string {
	d := at.Sub(changed)
	if d < 0 || d > 10*time.Second {
		return "since " + cli.LocalTime(at)
	}
	return fmt.Sprintf("+%.1f ms", float64(d.Microseconds())/1000)
}

// noteText returns the note of a block. A policy's note is stored with an older name of the incident's kind, which a terminal replaces.
func noteText(t console.Terminal, note string) string {
	id, kindName := causes.ReadPolicyNote(note)
	all := incident.AllKinds()
	at := slices.IndexFunc(all, func(k incident.Kind) bool { return k.Name == kindName })
	if at < 0 || !language.Interactive(t) {
		return note
	}
	_, policy, _ := strings.Cut(note, ", by policy ")
	return fmt.Sprintf("incident %s: %s, by policy %s", id, language.IncidentName(language.English, all[at].ID), policy)
}

// printBlock shows one block, where it is in force and where not.
func printBlock(t console.Terminal, b *client.Block) {
	cli.Printf(t, "%s  %s  %s  reason %s  by %s  %s\n",
		b.ID, cli.Cell(targetText(b)), cli.Cell(what(b)), cli.Cell(b.Reason), cli.NameActors(t, b.Actor), cli.LocalTime(b.CreatedAt))
	if name := cli.AccountName(t, b.Target.Account); name != "" {
		cli.Printf(t, "  customer: %s\n", cli.Cell(name))
	}
	if senders := sendersIn(b.Terms); senders != nil && len(senders.Prefixes) > 0 {
		cli.Printf(t, "  senders: %s\n", cli.Cell(strings.Join(senders.Prefixes, ", ")))
	}
	if len(b.Ports) > portsNamed {
		cli.Printf(t, "  ports: %s\n", cli.Cell(strings.Join(portTexts(b.Ports), ", ")))
	}
	if b.Note != "" {
		cli.Printf(t, "  note: %s\n", cli.Cell(noteText(t, b.Note)))
	}
	if b.PublicNote != "" {
		cli.Printf(t, "  public note: %s\n", cli.Cell(b.PublicNote))
	}
	if b.TargetGone && (b.State == "active" || b.State == "pending") {
		cli.Printf(t, "  no effect: the VM is gone\n")
	}
	if b.Holder != nil {
		cli.Printf(t, "  only while %s has the address\n", cli.Cell(b.Holder.String()))
	}
	if b.EndsOnResale {
		cli.Printf(t, "  only until billing reports that another client has the address\n")
	}
	changed, verb := b.Since, "in force on"
	switch b.State {
	case "pending":
		changed, verb = b.CreatedAt, "agreed with"
		if b.Paused {
			verb = "paused on"
			cli.Printf(t, "  paused, returns %s\n", cli.LocalTime(b.StartsAt))
		} else {
			cli.Printf(t, "  starts %s\n", cli.LocalTime(b.StartsAt))
		}
	case "active":
		if !b.StartsAt.IsZero() {
			cli.Printf(t, "  started %s\n", cli.LocalTime(b.StartedAt))
		}
	case "ended":
		changed, verb = b.LiftedAt, "lifted on"
		why := "as agreed"
		switch b.LiftedBy {
		case "schedule:unconfirmed":
			why = "because nobody confirmed it"
		case "schedule:reassigned":
			why = "because the address went to another customer"
			if b.HasPeers() {
				why = "because the VM was removed, or went to another customer"
			}
		}
		cli.Printf(t, "  ended %s, %s\n", cli.LocalTime(b.LiftedAt), why)
	default:
		changed, verb = b.LiftedAt, "lifted on"
		cli.Printf(t, "  lifted by %s  %s\n", cli.NameActors(t, b.LiftedBy), cli.LocalTime(b.LiftedAt))
	}
	if b.UnblockNote != "" {
		cli.Printf(t, "  unblock note: %s\n", cli.Cell(b.UnblockNote))
	}
	if end := until(b); end != "" {
		cli.Printf(t, "  ends %s\n", end)
	}
	for _, e := range b.Exceptions {
		cli.Printf(t, "  except %s, by %s\n", exceptionText(e), cli.NameActors(t, e.Actor))
	}
	if b.OverriddenAt.After(changed) {
		changed = b.OverriddenAt
	}
	if len(b.Receipts) > 0 {
		var on []string
		for _, r := range b.Receipts {
			on = append(on, cli.Cell(r.Node)+" "+delay(changed, r.At))
		}
		cli.Printf(t, "  %s %s\n", verb, strings.Join(on, ", "))
	}
	for _, u := range b.Unconfirmed {
		cli.Printf(t, "  not confirmed on %s since %s%s\n", cli.Cell(u.Node), cli.LocalTime(u.Since), because(u.Why))
	}
	printUpstream(t, b)
	if b.Counters != nil && b.Counters.Packets > 0 {
		cli.Printf(t, "  dropped %s, %s\n", cli.Count(b.Counters.Packets, "packet"), cli.Count(b.Counters.Bytes, "byte"))
	}
}

// printUpstream says what routers outside of the fleet discard for a block.
func printUpstream(t console.Terminal, b *client.Block) {
	for _, r := range b.Upstream {
		switch {
		case r.Node == "":
			cli.Printf(t, "  upstream: no router was sent %s%s\n", cli.Cell(r.Route), because(r.Why))
		case r.Why != "":
			cli.Printf(t, "  upstream: router %s does not discard %s%s\n", cli.Cell(r.Peer), cli.Cell(r.Route), because(r.Why))
		case r.At.IsZero():
			cli.Printf(t, "  upstream: router %s is told to discard %s, and has not acknowledged it yet\n", cli.Cell(r.Peer), cli.Cell(r.Route))
		default:
			cli.Printf(t, "  upstream: router %s was sent %s by %s %s\n", cli.Cell(r.Peer), cli.Cell(r.Route), cli.Cell(r.Node),
				delay(b.Since, r.At))
		}
	}
}

// because returns a reason to append to a line, "" if there is none.
func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + cli.Cell(why)
}

// printBlocksCSV prints blocks with whole texts and times, and the same columns in every state.
func printBlocksCSV(t console.Terminal, blocks []client.Block) error {
	table := cli.NewTable(t, "ID", "TARGET", "VM NAME", "KIND", "DIRECTION", "PORTS", "RATE", "REASON", "STATE", "BY", "CREATED", "STARTS",
		"SINCE", "UNTIL", "LIFTED", "LIFTED BY", "NODES", "UNCONFIRMED", "DROPPED", "NOTE")
	for _, b := range blocks {
		var rate, dropped string
		if b.Rate != nil {
			rate = b.Rate.String()
		}
		if b.Counters != nil {
			dropped = strconv.FormatUint(b.Counters.Packets, 10)
		}
		kind, direction := termsColumns(b.Terms)
		table.Row(b.ID, targetText(&client.Block{Target: b.Target}), b.VMName, kind, direction, strings.Join(portTexts(b.Ports), ", "), rate,
			b.Reason, b.State, b.Actor, cli.OptionalTime(b.CreatedAt), cli.OptionalTime(b.StartsAt), cli.OptionalTime(b.Since), until(&b),
			cli.OptionalTime(b.LiftedAt), b.LiftedBy,
			strconv.Itoa(len(b.Receipts)), strconv.Itoa(len(b.Unconfirmed)), dropped, b.Note)
	}
	return table.Flush()
}
