package blocks

import (
	"regexp"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text/table"
)

// syncColumns returns the column with the names, and the one with their owners or -1. If the request does not choose the column with the
// names, syncColumns takes the only one that has names which the fleet knows.
func syncColumns(c table.Columns, in *syncInput, known func(string) bool) (column, owner int, p *wire.Problem) {
	var err error
	owner = -1
	if in.OwnerColumn != "" {
		if owner, err = c.Index(in.OwnerColumn); err != nil {
			return 0, 0, api.RefuseField("query.owner_column", in.OwnerColumn, "%s; nothing was changed", err)
		}
	}
	if in.Column != "" {
		if column, err = c.Index(in.Column); err != nil {
			return 0, 0, api.RefuseField("query.column", in.Column, "%s; nothing was changed", err)
		}
		return column, owner, nil
	}
	having := func(is func(string) bool) []int {
		return slices.DeleteFunc(c.All(), func(i int) bool {
			return i == owner || !slices.ContainsFunc(c.Rows, func(row []string) bool { return i < len(row) && row[i] != "" && is(row[i]) })
		})
	}
	filled := having(func(string) bool { return true })
	switch len(filled) {
	case 0:
		return 0, owner, nil
	case 1:
		return filled[0], owner, nil
	}
	switch candidates := having(known); len(candidates) {
	case 0:
		return 0, 0, api.RefuseField("body", nil, "the table has %s, and none has anything that the fleet knows; nothing was changed. "+
			"Choose one with column=%s", c.Describe(filled), c.Name(filled[0]))
	case 1:
		return candidates[0], owner, nil
	default:
		return 0, 0, api.RefuseField("body", nil, "%s have names that the fleet knows; nothing was changed. Choose one with column=%s",
			c.Describe(candidates), c.Name(candidates[0]))
	}
}

// These patterns match the results of table.Key.
var (
	vmTitle = regexp.MustCompile(`^(vm|vps|вм)(id|name|uuid)?$`)
	// vmNameTitle matches all titles under which the ids, names or addresses of VMs are no surprise.
	vmNameTitle = regexp.MustCompile(`vm|vps|host|server|machine|guest|name|domain|uuid|^ip|ips?$|addr|вм|сервер|имя|адрес`)
)

// checkGuess refuses a column that was found by its content, if the header says that another one has the VMs or the accounts. Their cells
// may be empty or misspelled, while the numbers of services or invoices equal those of accounts by chance.
func (m *syncMatch) checkGuess(c table.Columns, guessed, owner int) *wire.Problem {
	isAccount := func(t fsm.Target) bool { return t.Account != "" }
	hasAccounts := m.accounts && !m.vms() || slices.ContainsFunc(c.Rows, func(row []string) bool {
		return guessed < len(row) && slices.ContainsFunc(m.meanings(row[guessed]), isAccount)
	})
	title := table.Key(c.Title(guessed))
	contradicts := func(other string) bool {
		switch {
		case vmTitle.MatchString(title):
			return false
		case vmTitle.MatchString(table.Key(other)):
			return m.vms() && (hasAccounts || !vmNameTitle.MatchString(title))
		}
		return hasAccounts && table.IsAccountTitle(other) && !table.IsAccountTitle(title)
	}
	hasNames := slices.ContainsFunc(c.Rows, func(row []string) bool { return guessed < len(row) && !table.IsNull(row[guessed]) })
	for i, other := range c.Names {
		if hasNames && i != guessed && i != owner && contradicts(other) {
			return api.RefuseField("body", nil, "the names seem to be in %s, but the header points to %s; nothing was changed. "+
				"Choose one with column=%s", c.Describe([]int{guessed}), c.Describe([]int{i}), c.Name(i))
		}
	}
	return nil
}
