package forms

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
)

var quoted = regexp.MustCompile(`"[^"]*"`)

// notOnlyAddress is the fault of an entry of a firewall that joins an address with something else.
const notOnlyAddress = "also has a port, an interface or a second address, and a list can have only addresses"

// ipset reads a line of what "ipset save" prints: "create NAME TYPE …" or "add NAME ENTRY [OPTION …]".
func (p *parser) ipset(line string, words []string) error {
	if err := p.oneSet(words[1], "save one alone: ipset save "); err != nil {
		return err
	}
	if words[0] == "create" {
		return nil
	}
	text := words[2]
	e, ok := networks.Parse(p.several, text)
	if !ok && strings.Contains(text, ",") {
		return p.take(text, networks.Entry{Fault: notOnlyAddress})
	}
	if !ok || e.Fault != "" || e.Prefixes == nil {
		return p.take(text, e)
	}
	// A comment is in quotation marks, and may contain the word "nomatch".
	if slices.Contains(strings.Fields(quoted.ReplaceAllString(line, "")), "nomatch") {
		p.several = e.Prefixes[:0]
		return p.to.Except(p.n, text, e.Prefixes)
	}
	return p.take(text, e)
}

// oneSet refuses a text with the entries of two sets, because one of them may have addresses that must not be blocked. advice says how to
// get the entries of one.
func (p *parser) oneSet(name, advice string) error {
	if p.set != "" && p.set != name {
		return fmt.Errorf("line %d: the text has two sets, %s and %s; %s%s", p.n, p.set, name, advice, p.set)
	}
	p.set = name
	return nil
}
