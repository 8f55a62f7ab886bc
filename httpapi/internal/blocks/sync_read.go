package blocks

import (
	"bufio"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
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

// withEncodingHint adds to the refusal of a whole table that its text is not UTF-8, which may be the cause. p can be nil.
func withEncodingHint(p *wire.Problem, body []byte) *wire.Problem {
	if p == nil || strings.Contains(p.Detail, "UTF-8") {
		return p
	}
	_, err := text.Bytes(body)
	if wrong, found := errors.AsType[*text.EncodingError](err); found {
		p.Detail += ". Also: " + wrong.Error()
	}
	return p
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

// syncLines returns the entries of a list, and the titles of the columns that it does not use.
func syncLines(body string, in *syncInput, m *syncMatch) (lines []syncLine, ignored []string, p *wire.Problem) {
	known := m.known
	t := table.Read(body, func(line string) bool { return in.OwnerColumn == "" && known(line) })
	for _, r := range t.Rows {
		if line := text.Trim(r.Text); isErrorMessage(line) && !known(line) {
			return nil, nil, errorMessageIn(r.Line, line)
		}
	}
	if t.Header == nil && len(t.Rows) > 0 && isHeader(t.Cells(nil, t.Rows[0]), in, known) {
		t.TakeHeader()
	}
	if len(t.Rows) > MaxElements {
		return nil, nil, tooManyLines()
	}
	if len(t.Rows) == 0 {
		return nil, nil, nil
	}
	columns := t.Columns()
	column, owner, p := syncColumns(columns, in, known)
	if p == nil && in.Column == "" {
		p = m.checkGuess(columns, column, owner)
	}
	if p != nil {
		return nil, nil, p
	}
	if err := t.CheckNoPayers(in.Reason == fsm.ReasonUnpaid, column, owner); err != nil {
		return nil, nil, api.RefuseField("body", nil, "%s, but a sync blocks all of %s; nothing was changed. Send a table of services "+
			"to palisade billing report, or leave out such rows", err, table.Columns{Names: columns.Names}.Describe([]int{column}))
	}
	lines = make([]syncLine, 0, len(t.Rows))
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
	return lines, columns.Unused(column, owner), nil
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
