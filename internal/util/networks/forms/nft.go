package forms

import (
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
)

// nft reads a line of what "nft list set" prints. Only the elements of the set are entries.
func (p *parser) nft(line string) error {
	line = quoted.ReplaceAllString(line, "")
	if !p.inside {
		if words := strings.Fields(line); len(words) > 2 && (words[0] == "set" || words[0] == "map") {
			return p.oneSet(words[1], "list one alone: nft list set FAMILY TABLE ")
		}
		_, elements, begins := strings.Cut(line, "elements = {")
		if !begins {
			return nil
		}
		p.inside, line = true, elements
	}
	line, _, ends := strings.Cut(line, "}")
	p.inside = !ends
	for element := range strings.SplitSeq(line, ",") {
		words := strings.Fields(element) // the entry, its timeout, its counter
		if len(words) == 0 {
			continue
		}
		if len(words) > 1 && words[1] == "." {
			if err := p.take(element, networks.Entry{Fault: notOnlyAddress}); err != nil {
				return err
			}
			continue
		}
		e, ok := networks.Parse(p.several, words[0])
		if !ok {
			e = networks.Entry{Fault: notAddress}
		}
		if err := p.take(words[0], e); err != nil {
			return err
		}
	}
	return nil
}
