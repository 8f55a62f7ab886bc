package shutout

import (
	"slices"

	"go4.org/netipx"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/harm"
)

// Remedy is a command line that avoids the lockouts of a filter.
type Remedy struct {
	Command string // empty if there is none
	// First is set if the command adds another filter, after which the refused one is accepted. Otherwise it takes that one's place.
	First bool
}

// KeepBoth returns a command that does what b is meant for, and shuts out nobody of found. It never lets a sender reach more ports than a
// filter gives them, or for a longer time.
func KeepBoth(v *fsm.View, b *fsm.Block, found []Lockout) Remedy {
	switch {
	case b.KeepsOutSenders():
		return Remedy{Command: withoutAllowed(v, b, found)}
	case !v.AllowedSendersAddUp():
		return Remedy{Command: replacement(b, found)}
	}
	fits := func(l Lockout) bool { return slices.Equal(l.Ports, b.Ports) && lastsAsLong(l.Filter, b) }
	if both := union(b, found); both != nil && !slices.ContainsFunc(found, func(l Lockout) bool { return !fits(l) }) {
		return Remedy{Command: command(v, b, both)}
	}
	if len(found) > 1 { // each copy would shut out the senders of the other filters
		return Remedy{}
	}
	own := *found[0].Filter
	own.Target, own.Ports = b.Target, found[0].Ports
	if lastsAsLong(found[0].Filter, b) {
		own.State, own.StartsAt, own.EndsAt = b.State, b.StartsAt, b.EndsAt
	}
	return Remedy{Command: harm.AddFilter(&own), First: true}
}

// withoutAllowed returns the command for a filter that keeps out only the other senders.
func withoutAllowed(v *fsm.View, b *fsm.Block, found []Lockout) string {
	if b.SenderList() != "" || len(found) == maxFound {
		return ""
	}
	var rest netipx.IPSetBuilder
	rest.AddSet(setOf(v, b.Senders()))
	for _, l := range found {
		rest.RemoveSet(setOf(v, &fsm.Senders{Prefixes: l.Senders}))
	}
	prefixes := finish(&rest).Prefixes()
	if len(prefixes) == 0 || len(prefixes) > fsm.MaxSenderPrefixes {
		return ""
	}
	return command(v, b, &fsm.Senders{Prefixes: prefixes})
}

// replacement returns the commands that replace a filter by one with the senders of both, while a packet must pass each filter.
func replacement(b *fsm.Block, found []Lockout) string {
	old, both := found[0].Filter, union(b, found)
	alike := old.Target == b.Target && slices.Equal(old.Ports, b.Ports) && lastsAsLong(old, b) && lastsAsLong(b, old)
	if len(found) > 1 || both == nil || !alike {
		return ""
	}
	if add := harm.AddFilter(withSenders(b, both)); add != "" {
		return add + " && palisade unblock " + old.ID
	}
	return ""
}

// union returns the senders of all filters, or nil if one filter can't name them.
func union(b *fsm.Block, found []Lockout) *fsm.Senders {
	all := &fsm.Senders{Prefixes: slices.Clone(b.Senders().Prefixes)}
	for _, l := range found {
		if l.Filter.SenderList() != "" {
			return nil
		}
		for _, p := range l.Filter.Senders().Prefixes {
			if !slices.Contains(all.Prefixes, p) {
				all.Prefixes = append(all.Prefixes, p)
			}
		}
	}
	if b.SenderList() != "" || len(all.Prefixes) > fsm.MaxSenderPrefixes {
		return nil
	}
	return all
}

// lastsAsLong reports whether a is in force whenever b is.
func lastsAsLong(a, b *fsm.Block) bool {
	starts := a.State == fsm.BlockActive || b.State == fsm.BlockPending && !a.StartsAt.After(b.StartsAt)
	return starts && (a.EndsAt.IsZero() || !b.EndsAt.IsZero() && !a.EndsAt.Before(b.EndsAt))
}

func withSenders(b *fsm.Block, senders *fsm.Senders) *fsm.Block {
	other := *b
	if b.KeepsOutSenders() {
		other.From = senders //nolint:forbidigo // a converter
	} else {
		other.ExceptFrom = senders //nolint:forbidigo // a converter
	}
	return &other
}

// command returns the line that adds or edits b, but with other senders.
func command(v *fsm.View, b *fsm.Block, senders *fsm.Senders) string {
	if _, stored := v.Block(b.ID); stored {
		return harm.EditFilter(withSenders(b, senders))
	}
	return harm.AddFilter(withSenders(b, senders))
}
