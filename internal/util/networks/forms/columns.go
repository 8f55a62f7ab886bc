package forms

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go4.org/netipx"

	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text/table"
)

// choose takes the columns that the caller has named.
func (l *layout) choose(column string, rows [][]string) error {
	l.chosen = true
	first, second, two := strings.Cut(column, ",")
	var err error
	if l.first, err = l.index(first, rows); err != nil {
		return err
	}
	if !two {
		return l.checkWhole(rows)
	}
	if l.second, err = l.index(second, rows); err != nil {
		return err
	}
	if l.second == l.first { // each range ends where it begins
		l.second = -1
		return nil
	}
	if l.reach, _ = reaches(rows, l.first, l.second); l.reach == 0 {
		l.reach = lastAddress
	}
	return nil
}

func (l *layout) index(column string, rows [][]string) (int, error) {
	i, err := table.Columns{Names: l.names, Rows: rows}.Index(column)
	if err != nil {
		return 0, &ColumnError{err.Error()}
	}
	return i, nil
}

// find finds the columns by their content. A second address in a row is taken for the end of a range only if most ranges are whole
// networks. Otherwise it may be another host.
func (l *layout) find(rows [][]string) error {
	var candidates []int // columns with addresses
	columns := table.Columns{Rows: rows}.Count()
	for i := range columns {
		if slices.ContainsFunc(rows, func(row []string) bool { return i < len(row) && isEntry(row[i]) }) {
			candidates = append(candidates, i)
		}
	}
	l.first = candidates[0]
	next := l.first + 1
	reach, sure := reaches(rows, l.first, next)
	if l.object && otherName.MatchString(l.columnName(next)) { // a single object is too small a sample, so trust its field names
		reach = 0
	}
	switch {
	case reach != 0 && sure && l.contradicts(next, reach):
		return l.ambiguous(rows, []int{l.first, next}, "look like networks with their ends, but the name of the second does not say so")
	case reach != 0 && sure:
		l.second, l.reach = next, reach
		return l.checkOtherAddresses(rows, candidates)
	case reach != 0 && len(candidates) == 1:
		return l.ambiguous(rows, []int{l.first, next}, "may have addresses with their prefix lengths")
	case len(candidates) > 1:
		return l.ambiguous(rows, candidates, "have addresses")
	}
	for i := range columns {
		if i == l.first || otherName.MatchString(l.columnName(i)) {
			continue
		}
		if reach, sure := reaches(rows, l.first, i); reach != 0 && sure || l.namedLength(rows, i) {
			return l.ambiguous(rows, []int{l.first, i}, "may have addresses with their prefix lengths")
		}
	}
	return nil
}

// namedLength reports whether a column has prefix lengths according to its name, and the addresses have none of their own.
func (l *layout) namedLength(rows [][]string, i int) bool {
	return lengthName.MatchString(l.columnName(i)) && slices.ContainsFunc(rows, func(row []string) bool {
		if max(i, l.first) >= len(row) {
			return false
		}
		a, _ := netip.ParseAddr(row[l.first]) // without an address, BitLen is 0
		bits, err := strconv.Atoi(strings.TrimPrefix(row[i], "/"))
		return err == nil && bits < a.BitLen()
	})
}

func (l *layout) ambiguous(rows [][]string, columns []int, what string) error {
	all := table.Columns{Names: l.names}
	a, b := all.Name(columns[0]), all.Name(columns[1])
	return &ColumnError{fmt.Sprintf(
		"%s %s: choose one with column=%s, or column=%s,%s if the second column says where the network or range in the first one ends. If all these addresses belong on the list, write each on its own line",
		l.describe(rows, columns), what, a, a, b)}
}

// describe lists columns with their names and an example.
func (l *layout) describe(rows [][]string, columns []int) string {
	return table.Columns{Names: l.names, Rows: rows}.Describe(columns)
}

// reaches returns what column b has, if column a has the first addresses of networks or ranges: their netmasks, prefix lengths, numbers of
// addresses or last addresses. It returns 0 if column b has none of these. sure means that most rows are whole networks, so a row that
// does not fit is an error in the table. If sure is false, all rows fit, but maybe by chance.
func reaches(rows [][]string, a, b int) (what reach, sure bool) {
	for _, what := range []reach{netmask, prefixLength, addressCount, lastAddress} {
		both, fit, whole, words := 0, 0, 0, 0
		for _, row := range rows {
			if max(a, b) >= len(row) || row[a] == "" || row[b] == "" {
				continue
			}
			both++
			if e, ok := join(nil, row[a], row[b], what); ok && e.Fault == "" {
				fit++
				if what == netmask || isNetwork(e.Prefixes, what) {
					whole++
				}
			} else if !strings.ContainsAny(row[b], "0123456789") {
				words++
			}
		}
		if words <= fit { // among sizes, a word such as "n/a" stands for a missing one, as an empty cell does
			both -= words
		}
		if sure := whole*2 > both; sure || both > 0 && fit == both && what != addressCount { // any number fits as a count
			return what, sure
		}
	}
	return 0, false
}

// isNetwork reports whether an entry is one address or, more likely than by chance, a network. The signs of a network are a first address
// that ends in a zero byte, a last address that ends in 255, and that the entry is a single prefix. How many of them are needed depends on
// what the second column has.
func isNetwork(prefixes []netip.Prefix, what reach) bool {
	first, last := prefixes[0].Addr(), netipx.PrefixLastIP(prefixes[len(prefixes)-1])
	a, b := first.AsSlice(), last.AsSlice()
	begins, ends := a[len(a)-1] == 0, b[len(b)-1] == 0xff
	if what == addressCount { // the number may also count something else, such as visits
		return begins && first != last && (ends || len(prefixes) == 1)
	}
	return first == last || begins && (ends || what == prefixLength) || what == lastAddress && len(prefixes) == 1 &&
		prefixes[0].Bits() < first.BitLen()-1 // two hosts with neighbouring addresses could be a prefix, too
}

// join reads an address and the cell that says how far the entry reaches. The prefixes of the entry are appended to room[:0].
func join(room []netip.Prefix, first, second string, what reach) (networks.Entry, bool) {
	a, err := netip.ParseAddr(first)
	if err != nil || a.Zone() != "" {
		return networks.Entry{}, false
	}
	if a = a.Unmap(); what == addressCount && a.Is4() {
		return counted(room, a, second)
	}
	if what == prefixLength || what == addressCount { // for IPv6, registries give a prefix length in place of the count
		bits, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(second, "/"), ".0")) // spreadsheets may write 24.0
		if err != nil || bits < 0 || bits > a.BitLen() {
			return networks.Entry{}, false
		}
		p := netip.PrefixFrom(a, bits)
		if p != p.Masked() {
			return networks.Faulty("%s has bits set beyond its length; the prefix is %s, the address alone is %s", p, p.Masked(), a)
		}
		return networks.Entry{Prefixes: append(room[:0], p)}, true
	}
	b, err := netip.ParseAddr(second)
	if err != nil || b.Zone() != "" {
		return networks.Entry{}, false
	}
	if what == netmask {
		return networks.Masked(room, a, b.Unmap())
	}
	return networks.Between(room, a, b.Unmap())
}

// counted returns the range that begins with an address and has as many addresses as a cell says.
func counted(room []netip.Prefix, first netip.Addr, count string) (networks.Entry, bool) {
	n, err := strconv.ParseUint(strings.TrimSuffix(count, ".0"), 10, 32)
	last := uint64(binary.BigEndian.Uint32(first.AsSlice())) + n - 1
	if err != nil || n == 0 || last > math.MaxUint32 {
		return networks.Entry{}, false
	}
	return networks.Between(room, first, netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(last)))))
}
