package harm

import (
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// In these functions, why is a clause about the block or the exemption, such as "which a wrong clock has ended".

// MissingBlock returns the harm that a block is not in force. Its start matters only if it is after now.
func MissingBlock(view *fsm.View, b *fsm.Block, now time.Time, why string) Harm {
	h := Harm{
		Target: b.Target, Text: fmt.Sprintf("lacks block %s (%s, reason %s), %s", b.ID, b.Kind, b.Reason, why),
		Missing: &Missing{Reason: b.Reason, Terms: &b.Terms, Kind: b.Kind, NewOnly: b.SparesReplies()}, Until: b.EndsAt,
	}
	if !b.ConfirmBy.IsZero() {
		h.Until = b.ConfirmBy
	}
	if b.StartsAt.After(now) {
		h.Missing.StartsAt = b.StartsAt
	}
	if vm, known := view.VM(b.Target.VM); known {
		h.Missing.Account = vm.Owner
	}
	if b.Reason == fsm.ReasonUnpaid && strings.HasPrefix(b.Actor, "token:") {
		h.Text += "; let " + b.Actor + " add it again, because it can't lift your block after a payment"
	}
	h.Command = addBlock(b, h.Missing.StartsAt, h.Until)
	return h
}

// WrongBlock returns the harm that a block applies to its whole target, or will. It should not before until; zero means never again.
func WrongBlock(b *fsm.Block, until time.Time, why string) Harm {
	return Harm{
		Target: b.Target, Text: fmt.Sprintf("has block %s (%s, reason %s), %s", b.ID, b.Kind, b.Reason, why),
		Block: b.ID, Until: until, Command: "palisade unblock " + b.ID + timeFlag("until", until),
	}
}

// MissingExemption returns a harm for each block that an exemption would keep from its subject. If there is none, the harm is that the
// next block would apply.
func MissingExemption(view *fsm.View, e *fsm.Exemption, why string) (harms []Harm) {
	for _, b := range view.BlocksReaching(e.Subject) {
		whole, parts := view.ExemptPart(e, b)
		h := WrongBlock(b, e.EndsAt, "despite an exemption, "+why)
		switch {
		case whole:
			harms = append(harms, h)
		case len(parts) > 0:
			h.Target = e.Subject
			h.Command = "palisade unblock " + TargetArguments(e.Subject) + " --from " + b.ID + timeFlag("until", e.EndsAt)
			harms = append(harms, h)
		}
	}
	if len(harms) > 0 || e.WhileBlocked {
		return harms
	}
	return []Harm{{
		Target: e.Subject, Text: "lacks exemption " + e.ID + ", " + why, Exemption: &e.From, Until: e.EndsAt, Command: addExemption(e),
	}}
}

// MisdatedBlock returns the harm that a block starts or ends at a wrong time. flags are those of "block edit" that correct it.
func MisdatedBlock(b *fsm.Block, why, flags string) Harm {
	h := WrongBlock(b, time.Time{}, why)
	h.Block, h.Misdated = "", &Misdated{ID: b.ID, StartsAt: b.StartsAt, EndsAt: b.EndsAt}
	h.Command = "palisade block edit " + b.ID + " " + flags
	return h
}

// OutdatedFilter returns the harm that a filter lacks the senders and the ports of another version of it.
func OutdatedFilter(b, wanted *fsm.Block, why string) Harm {
	return Harm{
		Target: b.Target.Receiver(), Text: "has filter " + b.ID + ", " + why, Outdated: &Outdated{ID: b.ID, Terms: b.Terms},
		Command: EditFilter(wanted),
	}
}

// MisdatedExemption returns the harm that an exemption lasts too long.
func MisdatedExemption(e *fsm.Exemption, why, command string) Harm {
	return Harm{
		Target: e.Subject, Text: "has exemption " + e.ID + ", " + why, Misdated: &Misdated{ID: e.ID, EndsAt: e.EndsAt}, Command: command,
	}
}
