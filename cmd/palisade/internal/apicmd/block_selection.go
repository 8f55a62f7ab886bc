package apicmd

import (
	"context"
	"iter"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// BlockSelection has the flags that narrow a list of blocks.
type BlockSelection struct {
	Reason string `complete:"unpaid abuse attack maintenance legal manual" help:"Only blocks with this reason."`
	NoBans bool   `xor:"bans" help:"Leave out bans. A table on a terminal does so by default, unless you search or filter it."`
	Search string `placeholder:"TEXT" help:"Only blocks that include this address, or have this text in their target, VM, reason, note or author."`
	Limit  uint   `placeholder:"N" help:"At most this many; 0 for all."`
}

// banFilter returns the API's parameter "ban". mayHide says that a person reads the list, and that the command has no filter of its own.
func (s *BlockSelection) banFilter(ctx context.Context, api *client.Client, onlyBans, mayHide bool) string {
	switch {
	case onlyBans:
		return "true"
	case s.NoBans:
		return "false"
	case mayHide && s.Search == "" && s.Reason == "":
		// An agent that does not know the parameter counts no bans. If the request fails, so does that for the list.
		if status, err := api.Status(ctx); err == nil && status.Counts.ActiveBans > 0 {
			return "false"
		}
	}
	return ""
}

// noteHiddenBans says so if banFilter has left out bans without being asked to.
func (s *BlockSelection) noteHiddenBans(t console.Terminal, filter string) {
	if filter == "false" && !s.NoBans {
		t.Note("bans are left out; --bans lists them\n")
	}
}

// limited ends a list after limit items, with a note if it has more. A limit of 0 is none.
func limited[T any](t console.Terminal, limit uint, items iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var n uint
		for item, err := range items {
			if err == nil && limit > 0 && n == limit {
				t.Note("only the first %d are shown; raise --limit for more\n", limit)
				return
			}
			n++
			if !yield(item, err) {
				return
			}
		}
	}
}
