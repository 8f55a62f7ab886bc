package blocks

import (
	"bufio"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// syncLine is an entry of a sync's list.
type syncLine struct {
	number int    // from 1
	text   string // of the column with the names
	owner  string // "" if the list does not name the VM's owner
	title  bool   // it is in the first row, and may be the name of the column
}

// readSyncBody reads the decoded text of a list. It stops at the first line beyond a limit.
func readSyncBody(body io.Reader) (string, *wire.Problem) {
	const frame = 10 // allowance for lines of a table that are not entries
	var all strings.Builder
	in := bufio.NewReaderSize(body, MaxBulkLine)
	for number, entries := 1, 0; ; number++ {
		line, err := in.ReadSlice('\n')
		all.Write(line)
		if line = text.TrimBytes(line); len(line) > 0 && line[0] != '#' {
			entries++
		}
		_, kind := errors.AsType[*text.KindError](err)
		switch {
		case entries > MaxElements+frame:
			return "", tooManyLines()
		case err == nil:
		case errors.Is(err, io.EOF):
			return all.String(), nil
		case errors.Is(err, bufio.ErrBufferFull):
			return "", api.Refuse(wire.CodeTooLarge, "line %d has more than the %d bytes allowed; nothing was changed", number, MaxBulkLine)
		case kind:
			return "", api.Refuse(wire.CodeMediaType, "the body is not text in UTF-8: %s", err)
		default:
			return "", api.ReadFault(err)
		}
	}
}

func tooManyLines() *wire.Problem {
	return api.Refuse(wire.CodeTooLarge, "the body has more than the %d lines with text that are allowed; nothing was changed", MaxElements)
}

// clientError matches the beginning of what database clients, PHP and web servers print in place of a list.
var clientError = regexp.MustCompile(`(?i)^(ERROR( \d+|:)|(PHP )?(Fatal|Parse) error|(psql|mysql|mariadb|sqlite3?): |SQLSTATE|<!doctype|<html)`)

func isErrorMessage(line string) bool {
	return strings.ContainsAny(line, " <[") && clientError.MatchString(line)
}

func errorMessageIn(number int, line string) *wire.Problem {
	return api.RefuseField("body", nil, "line %d is an error message, so the list may be incomplete: %q; nothing was changed",
		number, api.Echo(line))
}

// syncLines returns the entries of a list. known reports whether a text means something in the fleet.
func syncLines(body string, in *syncInput, known func(string) bool) ([]syncLine, *wire.Problem) {
	t := table.Read(body, func(line string) bool { return in.OwnerColumn == "" && known(line) })
	for _, r := range t.Rows {
		if line := text.Trim(r.Text); isErrorMessage(line) && !known(line) {
			return nil, errorMessageIn(r.Line, line)
		}
	}
	if t.Header == nil && len(t.Rows) > 0 && isHeader(t.Cells(nil, t.Rows[0]), in, known) {
		t.TakeHeader()
	}
	if len(t.Rows) > MaxElements {
		return nil, tooManyLines()
	}
	if len(t.Rows) == 0 {
		return nil, nil
	}
	column, owner, p := syncColumns(t.Columns(), in, known)
	if p != nil {
		return nil, p
	}
	lines := make([]syncLine, 0, len(t.Rows))
	var cells []string
	for i, r := range t.Rows {
		cells = t.Cells(cells, r)
		l := syncLine{number: r.Line, text: text.Trim(r.Text), title: i == 0 && t.Header == nil}
		if column < len(cells) { // a row without the column is refused as it is
			l.text = withoutComment(cells[column], known)
		}
		if owner >= 0 && owner < len(cells) && !table.IsNull(cells[owner]) {
			l.owner = cells[owner]
		}
		if !table.IsNull(l.text) || l.text != "" && known(l.text) {
			lines = append(lines, l)
		}
	}
	return lines, nil
}

func withoutComment(cell string, known func(string) bool) string {
	i := strings.IndexByte(cell, '#')
	if i > 0 && (cell[i-1] == ' ' || cell[i-1] == '\t') && !known(cell) {
		cell, _ = table.Unquote(cell[:i])
	}
	return cell
}

// isHeader reports whether the first row has the names of the columns.
func isHeader(cells []string, in *syncInput, known func(string) bool) bool {
	chosen := func(cell string) bool {
		return in.Column != "" && !isNumber(in.Column) && strings.EqualFold(cell, in.Column)
	}
	return slices.ContainsFunc(cells, chosen) || slices.ContainsFunc(cells, table.IsTitle) && !slices.ContainsFunc(cells, known)
}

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
