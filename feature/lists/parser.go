package lists

import (
	"net/netip"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/networks"
)

// parser is an fsm.ListParser that also reads ranges, and the other forms in which people write networks.
type parser struct {
	fsm.ListParser

	declaredEmpty bool // the text is a feed's empty JSON list
	mayShrink     bool // the text is from a feed with AllowShrink
}

// Add adds an entry, as fsm.ListParser.Add does.
func (p *parser) Add(line int, text string, prefixes []netip.Prefix) error {
	if prefixes == nil && len(p.Problems) == fsm.MaxListProblems && !strings.ContainsAny(text, ".:") {
		return p.Refuse(line, text, "") // further problems are only counted, so skip the cost of finding the reason
	}
	if prefixes == nil {
		e, _ := networks.Parse(nil, text)
		if e.Fault != "" {
			return p.Refuse(line, text, e.Fault)
		}
		prefixes = e.Prefixes
	}
	return p.ListParser.Add(line, text, prefixes)
}
