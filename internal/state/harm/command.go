package harm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// addBlock returns the command line that adds a block like b, "" if "block add" can't. All commands here quote their values, because ids
// come from hypervisors and billing systems, and root pastes the command.
func addBlock(b *fsm.Block, start, end time.Time) string {
	if hasUnnamedProtocol(b.Ports) {
		return ""
	}
	line := "palisade block add " + TargetArguments(b.Target.Receiver()) + " --reason " + shellescape.Quote(b.Reason)
	line += senderFlags("from", b.From) + senderFlags("except-from", b.ExceptFrom)
	if b.Kind != fsm.Drop {
		line += " --kind " + string(b.Kind)
	}
	if b.Direction != fsm.Both {
		line += " --direction " + string(b.Direction)
	}
	if b.Rate.Bits > 0 {
		line += fmt.Sprintf(" --rate %dbit", b.Rate.Bits)
	}
	if b.Rate.Packets > 0 {
		line += fmt.Sprintf(" --rate %dpps", b.Rate.Packets)
	}
	if b.RedirectTo.IsValid() {
		line += " --redirect-to " + shellescape.Quote(b.RedirectTo.String())
	}
	if b.PublicOnly {
		line += " --public-only"
	}
	if b.NewOnly {
		line += " --new-only"
	}
	if b.Holder != nil {
		line += " --while-held"
	} else if b.Target.Prefix.IsValid() && !b.EndsOnResale {
		line += " --no-while-held"
	}
	if b.MailCustomer != "" { // otherwise a secret block would be mailed
		line += " --mail-customer " + shellescape.Quote(b.MailCustomer)
	}
	return line + portFlags(b.Ports) + timeFlag("at", start) + timeFlag("until", end)
}

// AddFilter returns the command line that adds a filter like b, "" if "block add" can't.
func AddFilter(b *fsm.Block) string {
	if hasUnnamedProtocol(b.Ports) {
		return ""
	}
	line := "palisade block add " + TargetArguments(b.Target.Receiver()) + filterFlags(b)
	if b.NewOnly {
		line += " --new-only"
	}
	if b.Reason != fsm.ReasonManual {
		line += " --reason " + shellescape.Quote(b.Reason)
	}
	if b.State == fsm.BlockPending {
		line += timeFlag("at", b.StartsAt)
	}
	return line + timeFlag("until", b.EndsAt)
}

// EditFilter returns the command line that gives a stored filter the senders and the ports of b, "" if "block edit" can't.
func EditFilter(b *fsm.Block) string {
	line := "palisade block edit " + b.ID + filterFlags(b)
	switch {
	case hasUnnamedProtocol(b.Ports):
		return ""
	case b.Shape() == fsm.ShapeKeepOut:
		line += " --all-ports"
	}
	return line
}

func filterFlags(b *fsm.Block) string {
	return portFlags(b.Ports) + senderFlags("from", b.From) + senderFlags("except-from", b.ExceptFrom)
}

func senderFlags(name string, senders *fsm.Senders) string {
	if senders == nil {
		return ""
	}
	if senders.List != "" {
		return " --" + name + "-list " + shellescape.Quote(senders.List)
	}
	var flags strings.Builder
	for _, p := range senders.Prefixes {
		flags.WriteString(" --" + name + " " + fsm.Target{Prefix: p}.String())
	}
	return flags.String()
}

// addExemption returns the command line that grants an exemption like e, "" if "exemption add" can't.
func addExemption(e *fsm.Exemption) string {
	flags := causeFlags(&e.From)
	if flags == "" {
		return ""
	}
	return "palisade exemption add " + TargetArguments(e.Subject) + flags + timeFlag("until", e.EndsAt)
}

func causeFlags(c *fsm.Cause) string {
	switch {
	case c.Rate > 0, c.Remote.IsValid(): // the flag --incident would exempt from more
		return ""
	case hasUnnamedProtocol(c.Ports):
		return ""
	case c.Incident != "":
		return " --incident " + shellescape.Quote(c.Incident)
	case c.On.List != "":
		return " --list " + shellescape.Quote(c.On.List)
	case len(c.Ports) > 0:
		return portFlags(c.Ports) + " --direction " + string(c.Direction)
	case c.Reason != "":
		return " --reason " + shellescape.Quote(c.Reason)
	}
	return ""
}

// TargetArguments returns the arguments that name a target in a command line, quoted for a shell.
func TargetArguments(t fsm.Target) string {
	switch {
	case t.AllVMs:
		return "--all-vms"
	case t.VM != "":
		return "--vm " + shellescape.Quote(t.VM)
	case t.Account != "":
		return "--account " + shellescape.Quote(t.Account)
	case t.List != "":
		return "--list " + shellescape.Quote(t.List)
	}
	return "--prefix " + t.String()
}

// hasUnnamedProtocol reports whether a protocol has only a number. The flag --port would take that number for a TCP port.
func hasUnnamedProtocol(ports []fsm.PortRange) bool {
	return slices.ContainsFunc(ports, func(p fsm.PortRange) bool { return ipproto.Name(p.Protocol) == "" })
}

func portFlags(ports []fsm.PortRange) string {
	var flags strings.Builder
	for _, p := range ports {
		port := ipproto.Name(p.Protocol)
		if p.First > 0 {
			port += "/" + strconv.Itoa(int(p.First))
		}
		if p.Last > p.First {
			port += "-" + strconv.Itoa(int(p.Last))
		}
		flags.WriteString(" --port " + shellescape.Quote(port))
	}
	return flags.String()
}

// timeFlag returns a flag with a space before it, "" for the zero time.
func timeFlag(name string, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " --" + name + " " + t.UTC().Format(time.RFC3339)
}
