package lists

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/listfile"
	"github.com/palisade/palisade/fsm"
)

// parse reads a list with an address or CIDR on each line, and comments after # or ;.
func parse(t *testing.T, text string) (fsm.PrefixSet, *parser) {
	t.Helper()
	p := &parser{}
	if err := listfile.Read(p, strings.NewReader(text), maxContentBytes, ""); err != nil {
		t.Fatal(err)
	}
	set, _ := p.Set()
	return set, p
}

func TestParser(t *testing.T) {
	set, p := parse(t, "192.0.2.0/24\n192.0.2.7\n2001:db8::/32\n192.0.2.1/24\nnonsense\n10.0.0.0/7\n::ffff:198.51.100.1\nfe80::1%eth0\n224.0.0.0/3\nff00::/8\n1000::/4")
	if got, want := slices.Collect(set.All()), []netip.Prefix{
		netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.1/32"), netip.MustParsePrefix("2001:db8::/32"),
	}; !slices.Equal(got, want) {
		t.Errorf("the list has %v, want %v", got, want)
	}
	if p.Bad != 4 || p.Reserved != 3 {
		t.Errorf("%d bad and %d reserved, want 4 and 3", p.Bad, p.Reserved)
	}
	var lines []int
	for _, problem := range p.Problems {
		lines = append(lines, problem.Line)
		if problem.Text == "" || problem.Detail == "" {
			t.Errorf("line %d is not explained: %+v", problem.Line, problem)
		}
	}
	if !slices.Equal(lines, []int{4, 5, 6, 8}) {
		t.Errorf("bad lines %v", lines)
	}
	if _, many := parse(t, "192.0.2.1\n"+strings.Repeat("x\n", 500)); many.Bad != 500 || len(many.Problems) != fsm.MaxListProblems {
		t.Errorf("%d lines are invalid, and %d of them are reported", many.Bad, len(many.Problems))
	}
	// One part of a range that is too wide makes the whole range invalid.
	var wide parser
	if err := wide.Add(1, "range", []netip.Prefix{netip.MustParsePrefix("1.0.0.0/8"), netip.MustParsePrefix("2.0.0.0/7")}); err != nil ||
		wide.Bad != 1 {
		t.Errorf("%+v, %v", wide, err)
	}
	if set, _ := wide.Set(); set.Len() != 0 {
		t.Errorf("a part of an invalid entry is on the list: %v", slices.Collect(set.All()))
	}
}

// TestMostlyUnreadable: a range that ends before it begins counts as one bad entry, like a text without an address.
func TestMostlyUnreadable(t *testing.T) {
	var p parser
	for i, text := range []string{"192.0.2.1", "192.0.2.3", "x", "y", "192.0.2.9-192.0.2.1"} {
		if err := p.Add(i+1, text, nil); err != nil {
			t.Fatal(err)
		}
	}
	if fault := p.Fault(); !strings.Contains(fault, "3 of 5 entries") || !strings.Contains(p.Problems[2].Detail, "before it begins") {
		t.Errorf("the fault is %q, the problems are %+v", fault, p.Problems)
	}
}

// Lists of bogons contain fc00::/7, the private networks of IPv6, which is wider than an entry of a list may be.
func TestPrivateNetworksAreTakenInParts(t *testing.T) {
	set, p := parse(t, "fc00::/7\n")
	first, ok := set.Covering(netip.MustParsePrefix("fdff:ffff::1/128"))
	if set.Len() != 512 || p.Bad != 0 || !ok || first.Bits() != fsm.MinPrefixBits6 {
		t.Errorf("%d entries, %d bad, %v", set.Len(), p.Bad, first)
	}
}
