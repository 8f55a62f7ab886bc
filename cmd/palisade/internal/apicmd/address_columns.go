package apicmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text/table"
)

// addressTable has all cells of the rows in which a file has its addresses.
type addressTable struct {
	table.Columns
	byLine     map[int][]string
	headerLine int // 0 if there is no header
}

// table splits the rows of the entries into cells. The header is the last row above them; it may be a comment if there is no other.
func (f *addressFile) table(content string) addressTable {
	t := addressTable{byLine: map[int][]string{}}
	hasEntry := map[int]bool{}
	for _, e := range slices.Concat(f.entries, f.repeats) {
		hasEntry[e.line] = true
	}
	var above []string
	var separator byte
	number, rest := 0, content
	for line := range strings.Lines(content) {
		number++
		if separator == 0 && hasEntry[number] {
			separator = separatorOf(rest)
		}
		switch {
		case hasEntry[number] && separator != 0:
			t.byLine[number] = table.Split(nil, rest, separator)
			t.Rows = append(t.Rows, t.byLine[number])
		case len(f.entries) > 0 && number < f.entries[0].line && (f.invalid == nil || number < f.invalid[0].line):
			above = append(above, strings.TrimRight(line, "\n"))
		}
		rest = rest[len(line):]
	}
	width := t.Count()
	for i, line := range slices.Backward(above) {
		uncommented := strings.TrimLeft(line, "#;")
		isComment := uncommented != line
		cells := table.Split(nil, uncommented, separator)
		switch {
		case len(cells) < 2, strings.Trim(line, "-=+: "+table.Separators) == "":
		case !isComment:
			t.Names, t.headerLine = cells, i+1
			return t
		case t.Names == nil && len(cells) == width && slices.ContainsFunc(cells, isOneWord): // a sentence with a comma is not a header
			t.Names, t.headerLine = cells, i+1
		}
	}
	return t
}

// checkNoPayers refuses a table of services in which some rows say that they are paid for.
func (f *addressFile) checkNoPayers(content, reason string) error {
	if f.structured || len(f.entries) == 0 {
		return nil
	}
	t := table.Read(content, isAddressCell)
	for len(t.Rows) > 0 && t.Rows[0].Line < f.entries[0].line {
		t.TakeHeader()
	}
	if err := t.CheckNoPayers(reason == "unpaid"); err != nil {
		return fmt.Errorf("%w, but the addresses of all rows would be blocked; nothing was changed. Send a table of services to "+
			"palisade billing report, or leave out such rows", err)
	}
	return nil
}

// separatorOf returns the character that separates an address from other cells in the first row of a text, or 0 if there is none.
func separatorOf(rows string) byte {
	for _, separator := range []byte(table.Separators) {
		cells := table.Split(nil, rows, separator)
		if len(cells) > 1 && slices.ContainsFunc(cells, isAddressCell) {
			return separator
		}
	}
	return 0
}

func isOneWord(cell string) bool { return len(strings.Fields(cell)) == 1 }

func isAddressCell(cell string) bool {
	_, ok := networks.Parse(nil, cell)
	return ok
}

// cellAt returns a cell of a row, or "" if the row is shorter.
func cellAt(row []string, column int) string {
	if column < len(row) {
		return row[column]
	}
	return ""
}

// otherColumns returns the columns that have something else than addresses.
func (t addressTable) otherColumns() []int {
	return slices.DeleteFunc(t.All(), func(i int) bool {
		return !slices.ContainsFunc(t.Rows, func(row []string) bool { return cellAt(row, i) != "" && !isAddressCell(row[i]) })
	})
}

var (
	// jsonField matches a string, and if that is the name of a field, also its value or the bracket that opens the value.
	jsonField = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"(?:\s*:\s*("(?:[^"\\]|\\.)*"|[\w.+-]+|[{\[]))?`)
	// firewallTimeout matches the timeouts of ipset, nft and RouterOS. A timeout of 0 means none.
	firewallTimeout = regexp.MustCompile(`\b(?:timeout|expires)[ =][0:]*[1-9][\w:]*`)
	firewallComment = regexp.MustCompile(`"[^"\n]*"|#.*`)
)

// endField returns the first field of JSON or of a firewall's export that may say when a block ends, or "" if there is none.
func endField(content string) string {
	if !jsonStart.MatchString(content) {
		return firewallTimeout.FindString(firewallComment.ReplaceAllString(content, ""))
	}
	namesEnd := map[string]bool{}
	for _, m := range jsonField.FindAllStringSubmatch(content, -1) {
		name, value := m[1], strings.Trim(m[2], `"`)
		if m[2] == "" { // an element of an array
			name, value = "", m[1]
		}
		if _, known := namesEnd[name]; !known {
			namesEnd[name] = suggestsEnd(nameWords(name))
		}
		if !canBeEnd(value) || isAddressCell(value) {
			continue
		}
		if namesEnd[name] || resemblesEnd(value) && !historyName.MatchString(nameWords(name)) {
			return m[0]
		}
	}
	return ""
}
