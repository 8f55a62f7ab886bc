package services

import (
	"fmt"
	"slices"

	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text/table"
)

// columns has the position of each column of a table of services, or -1.
type columns struct {
	id, account, vm, state, addresses int

	names   []string // the whole header
	ignored []string
	rivals  []rival
}

// rival is an unused column that may have the same content as one whose title is only a guess. The two must agree in every row.
type rival struct {
	field        string // the title that needs no guess
	used, column int
	contradicts  func(used, other string) bool
}

// columnsOf finds the columns by their names.
func columnsOf(all table.Columns) (*columns, error) {
	header := all.Names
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
			titles := table.Columns{Names: header}
			return nil, fmt.Errorf("no column is called %s; the table has %s", column.names[0], titles.Describe(titles.All()))
		default:
			*column.position = -1
		}
	}
	c.ignored = all.Unused(used...)
	for i := range header {
		if !slices.Contains(used, i) {
			c.addRival(all, i)
		}
	}
	return c, nil
}

// addRival notes an unused column if it may have the state, the account or the addresses.
func (c *columns) addRival(all table.Columns, column int) {
	add := func(field string, used int, contradicts func(used, other string) bool) {
		if used >= 0 && table.Key(c.names[used]) != field {
			c.rivals = append(c.rivals, rival{field, used, column, contradicts})
		}
	}
	isState := func(cell string) bool { return stateOf(cell) != "" }
	switch title := table.Key(c.names[column]); {
	case title == "suspended", title == "issuspended":
		add("state", c.state, func(used, other string) bool {
			suspended, _ := table.Bool(other)
			return suspended && stateOf(used) == syncstate.Active
		})
	case table.IsAccountTitle(title):
		add("account", c.account, func(used, other string) bool { return table.MayBeAccount(title, other) && used != other })
	case title == "ips":
		add("addresses", c.addresses, func(used, other string) bool {
			addresses := addressesIn([]string{used})
			return slices.ContainsFunc(addressesIn([]string{other}), func(a string) bool { return !slices.Contains(addresses, a) })
		})
	case table.IsStateTitle(title), all.Mostly(column, isState):
		add("state", c.state, func(used, other string) bool { return isState(other) && stateOf(used) != stateOf(other) })
	}
}

// checkRivals returns an error if a rival contradicts the used column in a row.
func (c *columns) checkRivals(cells []string, line int) error {
	if len(cells) > len(c.names) { // a separator in a cell has shifted the later ones
		return nil
	}
	for _, r := range c.rivals {
		if max(r.used, r.column) < len(cells) && r.contradicts(cells[r.used], cells[r.column]) {
			return fmt.Errorf("the columns %.40q and %.40q could both be the %s, and line %d has %.40q and %.40q in them; "+
				"call the right one %[3]s", c.names[r.used], c.names[r.column], r.field, line, cells[r.used], cells[r.column])
		}
	}
	return nil
}

// IsHeader reports whether cells look like the header of a table of services. It need not have all columns.
func IsHeader(cells []string) bool {
	return len(columnsNamed(cells, "service", "serviceid", "vm", "vmid", "state", "status")) > 1
}

func columnsNamed(header []string, names ...string) (found []int) {
	for i, cell := range header {
		if slices.Contains(names, table.Key(cell)) {
			found = append(found, i)
		}
	}
	return found
}
