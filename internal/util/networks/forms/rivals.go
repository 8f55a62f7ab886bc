package forms

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text/table"
)

// checkWhole refuses a single chosen column that has only one end of networks or ranges. Each would become one address.
func (l *layout) checkWhole(rows [][]string) error {
	all := table.Columns{Names: l.names, Rows: rows}
	for other := range all.Count() {
		a, b := l.first, other
		if startName.MatchString(l.columnName(other)) && endName.MatchString(l.columnName(l.first)) {
			a, b = b, a
		}
		if a != b && l.saysWhereEntriesEnd(rows, a, b) {
			return &ColumnError{fmt.Sprintf("%s have networks or ranges: take them whole with column=%s,%s, or only the addresses in one "+
				"column with column=%s,%[4]s", all.Describe([]int{a, b}), all.Name(a), all.Name(b), all.Name(l.first))}
		}
	}
	return nil
}

// saysWhereEntriesEnd reports whether column b makes networks or ranges of the addresses in column a. It needs better evidence than find
// does, because the caller may have chosen column a to rule that out.
func (l *layout) saysWhereEntriesEnd(rows [][]string, a, b int) bool {
	name := l.columnName(b)
	if startName.MatchString(l.columnName(a)) && endName.MatchString(name) {
		return hasRange(rows, a, b, lastAddress)
	}
	what, sure := reaches(rows, a, b)
	switch {
	case !sure || !hasRange(rows, a, b, what):
		return false
	case what == netmask:
		return true
	case name == "":
		return b == a+1
	case l.object: // a single object fits by chance too often
		if what == lastAddress {
			return endName.MatchString(name)
		}
		return lengthName.MatchString(name)
	}
	return !l.contradicts(b, what)
}

// hasRange reports whether two columns give more than one address in any row.
func hasRange(rows [][]string, a, b int, what reach) bool {
	return slices.ContainsFunc(rows, func(row []string) bool {
		if max(a, b) >= len(row) {
			return false
		}
		e, _ := join(nil, row[a], row[b], what)
		return len(e.Prefixes) > 1 || len(e.Prefixes) == 1 && !e.Prefixes[0].IsSingleIP()
	})
}

// checkOtherAddresses refuses the two columns that find has taken for networks, if a third one mostly has addresses outside of them.
func (l *layout) checkOtherAddresses(rows [][]string, candidates []int) error {
	for _, other := range candidates {
		if other == l.first || other == l.second {
			continue
		}
		outside := 0
		for _, row := range rows {
			if max(l.second, other) < len(row) && l.isOutside(row, other) {
				outside++
			}
		}
		if 2*outside > len(rows) {
			all := table.Columns{Names: l.names, Rows: rows}
			return &ColumnError{fmt.Sprintf("%s have networks or ranges, and %s has other addresses: choose with column=%s,%s or column=%s",
				all.Describe([]int{l.first, l.second}), all.Describe([]int{other}), all.Name(l.first), all.Name(l.second), all.Name(other))}
		}
	}
	return nil
}

// isOutside reports whether a cell has addresses that are neither in the row's network, nor its netmask.
func (l *layout) isOutside(row []string, column int) bool {
	if masked, ok := join(nil, row[l.first], row[column], netmask); ok && masked.Fault == "" {
		return false
	}
	network, _ := join(nil, row[l.first], row[l.second], l.reach)
	other, _ := networks.Parse(nil, row[column])
	return slices.ContainsFunc(other.Prefixes, func(p netip.Prefix) bool { return !slices.ContainsFunc(network.Prefixes, p.Overlaps) })
}
