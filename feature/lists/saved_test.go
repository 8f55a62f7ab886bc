package lists

import (
	"errors"
	"strings"
	"testing"

	"github.com/palisade/palisade/agent/kit/listfile"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

// readAll returns the entries of a text, or an error that lists all lines that were refused.
func readAll(text string) (string, error) {
	var p parser
	if err := listfile.Read(&p, strings.NewReader(text), maxContentBytes, ""); err != nil {
		return "", err
	}
	var faults []error
	for _, bad := range p.Problems {
		faults = append(faults, errors.New(bad.Text+": "+bad.Detail))
	}
	set, _ := p.Set()
	var entries []string
	for e := range set.All() {
		entries = append(entries, e.String())
	}
	return strings.Join(entries, " "), errors.Join(faults...)
}

// A list is the same however it was saved. The forms themselves are tested in package forms.
func TestListsAreReadHoweverTheyWereSaved(t *testing.T) {
	const want = "192.0.2.0/24 198.51.100.7/32 2001:db8::/32"
	rows := [][]string{
		{"Network", "Reason", "Since"},
		{"192.0.2.0/24", "spam, twice; see \"12\"", "2026-12-01"},
		{"198.51.100.7", texttest.Name + "\n192.0.3.1\n", "01.12.2026"},
		{"2001:db8::/32", "", "46000"},
	}
	for name, sample := range map[string]string{
		"text":   "# " + texttest.Name + "\n192.0.2.0/24\n198.51.100.7 # ticket 12\n2001:db8::/32\n",
		"ranges": "192.0.2.0-192.0.2.255\n198.51.100.7\n2001:db8::/32\n",
		"JSON":   "{\n  \"prefixes\": [\n    \"192.0.2.0/24\",\n    \"198.51.100.7\",\n    \"2001:db8::/32\"\n  ]\n}\n",
		"JSON lines": `{"cidr":"192.0.2.0/24","by":"` + texttest.Name + `"}` + "\n" + `{"cidr":"198.51.100.7"}` + "\n" +
			`{"cidr":"2001:db8::/32"}` + "\n" +
			`{"type":"metadata","records":3}` + "\n",
		"table": texttest.Table(rows)[0].Text,
	} {
		t.Run(name, func(t *testing.T) {
			more := []texttest.Variant{texttest.Packed(sample)}
			refused := map[string]string{}
			if name == "JSON" {
				refused["no-break spaces at the ends of lines"] = "a no-break space"
				refused["zero-width spaces at the ends of lines"] = "not ASCII"
			} else {
				more = append(more, texttest.Joined(sample))
			}
			if name == "table" {
				more = append(more, texttest.Table(rows)...)
			}
			texttest.Case[string]{Sample: sample, Want: want, Read: readAll, Refused: refused}.Check(t, more...)
		})
	}
}
