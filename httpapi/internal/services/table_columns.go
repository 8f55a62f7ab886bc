package services

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/palisade/palisade/internal/util/text/table"
)

// columns has the position of each column of a table of services, or -1.
type columns struct {
	id, account, vm, state, addresses int

	names   []string // the whole header
	ignored []string
}

// columnsOf finds the columns by their names.
func columnsOf(header []string) (*columns, error) {
	c := &columns{names: header}
	var used []int
	for _, column := range []struct {
		position *int
		required bool
		names    []string
		fallback []string // names that may also mean something else, and count only if the table has none of the others
	}{
		{&c.id, true, []string{"service", "serviceid"}, nil},
		{&c.account, false, []string{"account", "accountid"}, []string{"client", "clientid"}},
		{&c.vm, true, []string{"vm", "vmid"}, nil},
		{&c.state, true, []string{"state"}, []string{"status"}},
		{&c.addresses, false, []string{"addresses", "ipaddresses"}, []string{"ips"}},
	} {
		found := columnsNamed(header, column.names...)
		if found == nil {
			found = columnsNamed(header, column.fallback...)
		}
		switch {
		case len(found) > 1:
			return nil, fmt.Errorf("the columns %.40q and %.40q could both be the %s; rename one", header[found[0]], header[found[1]],
				column.names[0])
		case found != nil:
			*column.position, used = found[0], append(used, found[0])
		case column.required:
			all := table.Columns{Names: header}
			return nil, fmt.Errorf("no column is called %s; the table has %s", column.names[0], all.Describe(all.All()))
		default:
			*column.position = -1
		}
	}
	const named = 20
	for i, name := range header {
		if name != "" && !slices.Contains(used, i) && len(c.ignored) < named {
			c.ignored = append(c.ignored, fmt.Sprintf("%.40s", name))
		}
	}
	return c, nil
}

// IsHeader reports whether cells look like the header of a table of services. It need not have all columns.
func IsHeader(cells []string) bool {
	return len(columnsNamed(cells, "service", "serviceid", "vm", "vmid", "state", "status")) > 1
}

func columnsNamed(header []string, names ...string) (found []int) {
	for i, cell := range header {
		if slices.Contains(names, plainWord(cell)) {
			found = append(found, i)
		}
	}
	return found
}

// plainWord makes "Service ID" and "service_id" the same.
func plainWord(cell string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, cell)
}
