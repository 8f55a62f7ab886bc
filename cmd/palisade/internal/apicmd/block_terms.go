package apicmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
)

// This file converts between the terms of a block and flags. What the terms mean follows from the block's shape; see block_condition.go.

// what describes what a block does, as briefly as on the command line: "drop", "limit 10mbit out".
func what(b *client.Block) string {
	words := []string{b.Kind}
	if b.Rate != nil {
		words = append(words, b.Rate.String())
	}
	if len(b.Ports) > 0 {
		words = append(words, cli.Some(portTexts(b.Ports), portsNamed))
	}
	if b.PublicOnly {
		words = append(words, "public")
	}
	if b.RedirectTo != "" {
		words = append(words, "to "+b.RedirectTo)
	}
	switch {
	case b.HasPeers():
		words = append(words, filterWords(b.Terms, sendersIn(b.Terms).String()))
	case b.NewOnly:
		words = append(words, "new-only")
	case b.Direction != "both":
		words = append(words, b.Direction)
	case len(b.Ports) > 0: // closing port 25 against spam also stops incoming mail, which few expect
		words = append(words, "in+out")
	}
	return strings.Join(words, " ")
}

// portsNamed is how many ports what names.
const portsNamed = 4

func portTexts(ports []wire.Port) (texts []string) {
	for _, p := range ports {
		texts = append(texts, p.String())
	}
	return texts
}

// filterWords describes the senders of a filter as the flags do.
func filterWords(t wire.Terms, senders string) string {
	switch {
	case t.ExceptFrom != nil:
		return "except from " + senders
	case t.NewOnly:
		return "new-only from " + senders
	}
	return "from " + senders
}

// termsColumns returns the columns KIND and DIRECTION of the CSV.
func termsColumns(t wire.Terms) (kind, direction string) {
	switch {
	case t.HasPeers():
		return t.Kind, filterWords(t, cmp.Or(strings.Join(sendersIn(t).Prefixes, ", "), sendersIn(t).String()))
	case t.NewOnly:
		return t.Kind, "new-only"
	}
	return t.Kind, t.Direction
}

// sendersIn returns the senders of a filter, and nil for other blocks.
func sendersIn(t wire.Terms) *wire.Peers { return cmp.Or(t.From, t.ExceptFrom) }

// hasSenders reports whether the terms have exactly the senders that flags name.
func hasSenders(t wire.Terms, from, exceptFrom *wire.Peers) bool {
	return sameSenders(from, t.From) && sameSenders(exceptFrom, t.ExceptFrom)
}

func sameSenders(named, of *wire.Peers) bool {
	if named == nil || of == nil {
		return named == of
	}
	return named.List == of.List && slices.Equal(named.Prefixes, slices.Sorted(slices.Values(of.Prefixes)))
}
