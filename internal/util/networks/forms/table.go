package forms

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text/table"
)

// ColumnError is returned if Read does not find the column with the addresses, or finds several.
type ColumnError struct{ Detail string }

func (e *ColumnError) Error() string { return e.Detail }

// layout says where the rows of a table have their addresses.
type layout struct {
	separator byte // 0 if the text is not a table
	first     int
	second    int   // the column that says where an entry ends; -1 if there is none
	reach     reach // what the second column has
	chosen    bool  // the caller has named the column
	object    bool  // the cells are the fields of a JSON object
	names     []string
}

// reach says what the second column tells about the address in the first one.
type reach int

const (
	lastAddress reach = iota + 1
	netmask
	prefixLength
	addressCount // the number of IPv4 addresses or the IPv6 prefix length, as in the files of the regional Internet registries
)

// findLayout finds out whether a text is a table, and which column has the addresses.
func findLayout(text, column string) (*layout, error) {
	l := &layout{second: -1}
	var rows [][]string
	for _, separator := range []byte(table.Separators) {
		if found := rowsWithAddresses(text, separator); len(found) > len(rows) {
			l.separator, rows = separator, found
		}
	}
	if l.separator == 0 {
		return l, nil
	}
	l.names = namesOf(text, l.separator)
	if column != "" {
		return l, l.choose(column, rows)
	}
	return l, l.find(rows)
}

// rowsWithAddresses returns the cells of the rows that have several cells, at least one of them with an address.
func rowsWithAddresses(text string, separator byte) (rows [][]string) {
	for line := range table.Rows(text, separator) {
		if line == "" || line[0] == '#' || line[0] == ';' || strings.IndexByte(line, separator) < 0 {
			continue
		}
		if cells := table.Split(nil, line, separator); slices.ContainsFunc(cells, isEntry) {
			rows = append(rows, cells)
		}
	}
	return rows
}

// mostAddresses tries all separators and returns the largest number of cells that are addresses, 0 if the line is not a row of a table.
func mostAddresses(line string) (largest int) {
	for _, separator := range []byte(table.Separators) {
		n := 0
		for _, row := range rowsWithAddresses(line, separator) {
			for _, cell := range row {
				if isEntry(cell) {
					n++
				}
			}
		}
		largest = max(largest, n)
	}
	return largest
}

func isEntry(cell string) bool {
	_, ok := networks.Parse(nil, cell)
	return ok
}

// namesOf returns the names of the columns: the cells of the last row above the first address.
func namesOf(text string, separator byte) (names []string) {
	for line := range table.Rows(text, separator) {
		cells := table.Split(nil, line, separator)
		if slices.ContainsFunc(cells, isEntry) {
			return names
		}
		if len(cells) > 1 && line[0] != '#' && !isEmptyRow([]byte(line)) {
			names = cells
		}
	}
	return nil
}

// row reads a row of a table.
func (p *parser) row(line, uncommented string) error {
	l := p.layout
	p.cells = table.Split(p.cells, line, l.separator)
	cell := ""
	if l.first < len(p.cells) {
		cell = p.cells[l.first]
	}
	if len(p.cells) == 1 {
		if cell = uncommented; mostAddresses(line) > 1 {
			return p.take(line, networks.Entry{Fault: "has other separators than the rows above"})
		}
	}
	if l.second >= 0 && len(p.cells) > 1 {
		second := ""
		if l.second < len(p.cells) {
			second = p.cells[l.second]
		}
		if e, ok := join(p.several, cell, second, l.reach); ok {
			return p.take(line, e)
		}
		if _, err := netip.ParseAddr(cell); err == nil {
			return p.take(line, networks.Entry{Fault: fmt.Sprintf("column %d does not say where the network or range of %s ends", l.second+1, cell)})
		}
	}
	e, ok := networks.Parse(p.several, cell)
	if !ok {
		return p.unknown(line, slices.ContainsFunc(p.cells, mistyped))
	}
	if !l.chosen {
		for i, other := range p.cells {
			if i != l.first && isEntry(other) {
				return p.take(line, networks.Entry{Fault: fmt.Sprintf("columns %d and %d have addresses; choose one with column=%d",
					l.first+1, i+1, l.first+1)})
			}
		}
	}
	return p.take(cell, e)
}

// mistyped reports whether a text has a word that looks like an address with a typing error.
func mistyped(s string) bool {
	return slices.ContainsFunc(strings.Fields(s), func(word string) bool {
		return strings.Count(word, ".") > 2 || strings.Contains(word, "::") || strings.Count(word, ":") > 3 || strings.Count(word, "/") == 1 &&
			word[0] >= '0' && word[0] <= '9'
	})
}
