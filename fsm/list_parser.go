package fsm

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
)

const (
	// MaxListProblems is how many invalid entries of a list are reported one by one.
	MaxListProblems = 100
	// maxListEntries limits the entries of one text, repeated and nested ones included.
	maxListEntries = 4 * MaxListPrefixes
)

// ListProblem is an invalid entry of a list.
type ListProblem struct {
	Line   int // from 1; in JSON, the place in the array
	Text   string
	Detail string
}

// ListParser collects the entries of a list and the invalid ones. The zero value is ready to use, by one goroutine.
type ListParser struct {
	Problems []ListProblem // the first MaxListProblems
	Bad      int           // number of all invalid entries
	Reserved int           // prefixes that were left out, because no host can have their addresses
	builder  PrefixSetBuilder
	except   []netip.Prefix
	n        int         // entries, bad ones included
	last     int         // line of the last entry
	comment  ListProblem // the first comment; in a feed that was shut down, it often says so
}

// Add adds an entry. prefixes are its networks, which must be masked. If there are none, text is read as an address or a CIDR. An entry
// with an invalid network is refused as a whole. The only error is that there are too many entries.
func (p *ListParser) Add(line int, text string, prefixes []netip.Prefix) error {
	if err := p.count(line, max(len(prefixes), 1)); err != nil {
		return err
	}
	if prefixes == nil {
		prefix, problem := ParsePrefix("", text)
		if problem != nil {
			p.refuse(line, text, problem.Detail)
			return nil //nolint:nilerr // the problem is reported with the others
		}
		prefixes = []netip.Prefix{prefix}
	}
	prefixes = splitPrivate(prefixes)
	for _, prefix := range prefixes {
		if problem := CheckPrefix("", prefix); problem != nil && !reserved(prefix) {
			p.refuse(line, text, problem.Detail)
			return nil
		}
	}
	for _, prefix := range prefixes {
		if reserved(prefix) && CheckPrefix("", prefix) != nil {
			p.Reserved++
		} else {
			p.builder.Add(prefix)
		}
	}
	return nil
}

// Except excludes prefixes from the wider entries that contain them.
func (p *ListParser) Except(line int, _ string, prefixes []netip.Prefix) error {
	p.except = append(p.except, prefixes...)
	return p.count(line, len(prefixes))
}

// Refuse adds an invalid entry.
func (p *ListParser) Refuse(line int, text, why string) error {
	p.refuse(line, text, why)
	return p.count(line, 1)
}

// Comment records a comment line. Only the first one that is not empty is kept.
func (p *ListParser) Comment(line int, text string) {
	if p.comment.Line == 0 && text != "" {
		p.comment = ListProblem{Line: line, Text: oneLine(text)}
	}
}

func (p *ListParser) count(line, n int) error {
	p.last = line
	if p.n += n; p.n > maxListEntries {
		return fmt.Errorf("line %d: a list with more than %d entries can't be read", line, maxListEntries)
	}
	return nil
}

func (p *ListParser) refuse(line int, text, why string) {
	p.Bad++
	if len(p.Problems) < MaxListProblems {
		p.Problems = append(p.Problems, ListProblem{Line: line, Text: oneLine(text), Detail: why})
	}
}

// reserved reports whether no host can have an address of the prefix: it is multicast or was never assigned.
func reserved(p netip.Prefix) bool {
	if p.Addr().Is4() {
		return p.Addr().As4()[0] >= 224
	}
	first := p.Addr().As16()[0]
	last := first | 0xff>>min(p.Bits(), 8)
	return (last < 0x20 || first > 0x3f) && (last < 0xfc || first > 0xfd) // outside of 2000::/3 and fc00::/7
}

// splitPrivate replaces fc00::/7, the private networks of IPv6, by the widest prefixes that a list can hold. Every list of bogons (networks
// that must not appear on the internet) has it.
func splitPrivate(prefixes []netip.Prefix) []netip.Prefix {
	private := netip.MustParsePrefix("fc00::/7")
	i := slices.Index(prefixes, private)
	if i < 0 {
		return prefixes
	}
	out := slices.Delete(slices.Clone(prefixes), i, i+1)
	for first := 0xfc00; first <= 0xfdff; first++ {
		out = append(out, netip.PrefixFrom(netip.AddrFrom16([16]byte{byte(first >> 8), byte(first)}), MinPrefixBits6))
	}
	return out
}

// Set returns the valid entries, and how many of them were repeated or inside another one. It may be called once.
func (p *ListParser) Set() (set PrefixSet, merged int) { return p.builder.SetExcept(p.except) }

// LastLine returns the line of the last entry, 0 if there is none.
func (p *ListParser) LastLine() int { return p.last }

// Fault explains why a text does not look like a list: it has no entries, or most of them can't be read. It returns "" for a text that
// looks like a list. The result names a line of the text, and continues a sentence that begins with "the new content".
func (p *ListParser) Fault() string {
	good := p.n - p.Bad
	switch {
	case p.Bad > good:
		bad := p.Problems[0]
		return fmt.Sprintf("is mostly unreadable: %d of %d entries have no valid address or CIDR, for example line %d: %s",
			p.Bad, p.n, bad.Line, bad.Detail)
	case good > 0:
		return ""
	case p.comment.Line > 0:
		return fmt.Sprintf("has no entry, only comments, for example line %d: %s", p.comment.Line, strconv.QuoteToASCII(p.comment.Text))
	}
	return "has no entry"
}
