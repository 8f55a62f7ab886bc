package forms

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
)

var errMap = errors.New("this is a map of nftables, whose entries may be meant to pass; list a set: nft list set FAMILY TABLE NAME")

// checkNft refuses a value of "nft -j" that belongs to no plain set. name is the name of its field, or of the array that has it.
func (w *walker) checkNft(token json.Token, name string, inArray bool) error {
	switch {
	case !w.inNft() || w.inNftRule():
	case name == "map", name == "elem" && inArray && token == json.Delim('['): // the latter is a key with its value
		return errMap
	case name == "concat":
		return errors.New("an element of this set " + notOnlyAddress)
	}
	return nil
}

func (w *walker) inNft() bool { return strings.HasPrefix(w.path, "nftables.") }

// inNftRule reports whether the present value is part of a rule, whose addresses belong to no named set.
func (w *walker) inNftRule() bool { return w.inNft() && strings.Contains(w.path+".", ".rule.") }

// nft reads a line of what "nft list set" prints. Only the elements of the set are entries.
func (p *parser) nft(line string) error {
	line = quoted.ReplaceAllString(line, "")
	if !p.inside {
		switch words := strings.Fields(line); {
		case len(words) < 3:
		case words[0] == "map":
			return fmt.Errorf("line %d: %w", p.n, errMap)
		case words[0] == "set":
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
