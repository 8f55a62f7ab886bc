// Package clientlist reads lists of clients as billing systems, database clients and spreadsheets export them. Its errors never repeat a
// cell, because cells are personal data.
package clientlist

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// maxTitleLines is how many lines, such as a title and a date, can be above the header.
const maxTitleLines = 30

var errNoHeader = errors.New("the first lines have no header such as account,name,email,language; " +
	"name other titles as in --column account=TITLE")

// Options has what a file does not tell by itself.
type Options struct {
	Encoding string            // of a file without a byte-order mark; "" is UTF-8
	Columns  map[string]string // titles of columns, by field
}

// List is the content of a file.
type List struct {
	Rows    []Row    // those that have contact data, or an error
	Ignored []string // the titles of the columns that were not read
}

// Row has the cells of a row, which are not validated.
type Row struct {
	Line                           int // from 1
	Account, Name, Email, Language string
	Err                            error // the row does not fit the header
}

// Read reads a whole file.
func Read(in io.Reader, o Options) (*List, error) {
	known, err := knownTitles(o.Columns)
	if err != nil {
		return nil, err
	}
	content, err := decode(in, o.Encoding)
	if err != nil {
		return nil, err
	}
	number, rest := 0, content
	var problem error // of the first line that is meant as a header
	for line := range strings.Lines(content) {
		if number++; number > maxTitleLines {
			break
		}
		for _, separator := range []byte(table.Separators) {
			titles, end := table.Cut(nil, rest, separator) // a quoted title can have line breaks
			h, err := readHeader(titles, known)
			if err != nil {
				problem = cmp.Or(problem, fmt.Errorf("line %d: %w", number, err))
			}
			if h != nil {
				body, first := strings.TrimPrefix(rest[end:], "\n"), number+1+strings.Count(rest[:end], "\n")
				return h.read(newDialect(body, separator, len(h.titles)), body, first)
			}
		}
		rest = rest[len(line):]
	}
	return nil, cmp.Or(problem, errNoHeader)
}

// read reads the text below the header, which begins at a line.
func (h *header) read(d dialect, body string, line int) (*List, error) {
	list := &List{Ignored: h.ignored()}
	for source := range d.rows(body) {
		cells := d.cells(source)
		row := h.row(source, cells)
		row.Line = line
		line += 1 + strings.Count(source, "\n")
		switch {
		case row.Err != nil:
			list.Rows = append(list.Rows, row)
		case row.Name+row.Email+row.Language != "":
			if err := h.checkRivals(cells); err != nil {
				return nil, fmt.Errorf("line %d: %w", row.Line, err)
			}
			list.Rows = append(list.Rows, row)
		}
	}
	return list, nil
}

// row returns the zero Row for a line that has no data.
func (h *header) row(source string, cells []string) Row {
	// A separator in an unquoted cell shifts the later cells. Unused columns at the end may be missing.
	fits := len(cells) <= len(h.titles) && len(cells) > h.lastUsed
	switch {
	case strings.Join(cells, "") == "", slices.Equal(cells, h.titles):
		return Row{}
	case (h.ofServices || !fits) && isRemark(source):
		return Row{}
	case !fits:
		return Row{Err: fmt.Errorf("the header has %d cells, and this row has %d", len(h.titles), len(cells))}
	}
	cell := func(field string) string {
		if i, ok := h.columns[field]; ok {
			return value(cells[i], h.escapesHTML)
		}
		return ""
	}
	person := text.Trim(cell(firstName) + " " + cell(lastName))
	return Row{Account: cell(account), Name: cmp.Or(cell(company), cell(name), person), Email: cell(email), Language: cell(language)}
}

// isRemark reports whether the reader of other tables skips a line, as it does comments and the rules of a frame.
func isRemark(line string) bool {
	return len(table.Read(line, func(string) bool { return true }).Rows) == 0
}
