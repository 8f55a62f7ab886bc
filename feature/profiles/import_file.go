package profiles

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/palisade/palisade/feature/profiles/internal/clientlist"
	"github.com/palisade/palisade/internal/util/text"
)

// importFile is the checked content of a file.
type importFile struct {
	changes  []profileChange // one for each account
	ignored  []string        // titles of columns
	unusable []string        // the cells and rows that were left out, and why
}

// read checks a whole file, so that a wrong line changes nothing.
func (c *importCmd) read(in io.Reader) (*importFile, error) {
	list, err := clientlist.Read(in, clientlist.Options{Encoding: c.Encoding, Columns: c.Column})
	if err != nil {
		return nil, err
	}
	m := merger{importFile: importFile{ignored: list.Ignored}, positions: map[string]int{}, cells: map[cellKey]cellSource{}}
	for _, row := range list.Rows {
		m.add(row, c.AccountPrefix)
	}
	m.changes = slices.DeleteFunc(m.changes, func(c profileChange) bool { return cmp.Or(c.Name, c.Email, c.Language) == nil })
	switch {
	case len(m.unusable) > 0 && !c.SkipInvalid:
		return nil, fmt.Errorf("%s. Correct that, or import the rest with --skip-invalid", text.FirstFew(m.unusable, 10, "; "))
	case len(m.changes) > kindProfile.Limit:
		return nil, fmt.Errorf("it has %d accounts, and the limit is %d", len(m.changes), kindProfile.Limit)
	}
	return &m.importFile, nil
}

// merger joins the rows of each account. A table of services has several.
type merger struct {
	importFile
	positions map[string]int // in changes, by account
	cells     map[cellKey]cellSource
}

type cellKey struct{ account, field string }

// cellSource is the first cell that has a field of an account. value is "" if the cell is invalid.
type cellSource struct {
	line  int
	value string
}

func (m *merger) add(row clientlist.Row, prefix string) {
	if row.Err != nil {
		m.leaveOut(row.Line, "%v", row.Err)
		return
	}
	c := profileChange{Account: prefix + row.Account, Name: &row.Name, Email: &row.Email, Language: &row.Language}
	if row.Account == "" || !isAccountID(c.Account) {
		m.leaveOut(row.Line, "%v", errAccount)
		return
	}
	if _, known := m.positions[c.Account]; !known {
		m.positions[c.Account] = len(m.changes)
		m.changes = append(m.changes, profileChange{Account: c.Account})
	}
	merged := m.changes[m.positions[c.Account]].fields()
	for i, f := range c.fields() {
		value := *f.value
		err := parseInPlace(value, f.parse)
		key := cellKey{c.Account, f.name}
		first, seen := m.cells[key]
		switch {
		case err != nil:
			m.leaveOut(row.Line, "%v (account %s)", err, c.Account)
			m.cells[key], *merged[i].value = cellSource{line: row.Line}, nil
		case *value == "":
		case !seen:
			m.cells[key], *merged[i].value = cellSource{row.Line, *value}, value
		case *value != first.value:
			m.leaveOut(row.Line, "%s: differs from line %d (account %s)", f.name, first.line, c.Account)
			*merged[i].value = nil
		}
	}
}

func (m *merger) leaveOut(line int, format string, args ...any) {
	m.unusable = append(m.unusable, fmt.Sprintf("line %d: ", line)+fmt.Sprintf(format, args...))
}
