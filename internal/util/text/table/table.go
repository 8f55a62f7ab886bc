// Package table reads tables as spreadsheets and database clients write them: with commas, semicolons or tabs, in a frame, with a header,
// quotation marks and comments.
package table

import (
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/palisade/palisade/internal/util/text"
)

// sampleRows is how many rows decide on the separator and describe the columns.
const sampleRows = 1000

// Table is a text that was cut into rows. A list with an entry on each line is a table with one column.
type Table struct {
	Header    *Row // nil if no frame or rule marks the first row as one; see also TakeHeader
	Rows      []Row
	separator byte  // 0: one column
	comments  []Row // those without a space after the #; see Records
}

// Row is a row of a table. Its cells are split off only when they are needed, because they take several times the memory of the text.
type Row struct {
	Line int // where it begins, from 1
	Text string
}

var (
	// rule matches a horizontal line of a frame.
	rule = regexp.MustCompile(`^[-=+|: \x{2500}-\x{257f}]*[-=\x{2500}\x{2550}]{2}[-=+|: \x{2500}-\x{257f}]*$`)
	// remark matches comments, what database clients print below a table, and Excel's line that names the separator.
	remark = regexp.MustCompile(`^(#|-- |\(\d+ rows?( affected)?\)$|\d+ rows? in set\b|Empty set\b|sep=.$)`)
)

// Read cuts a text with LF at the end of its lines into rows. entry reports whether a whole line is known as one entry: then the commas or
// semicolons in it do not make the text a table.
func Read(s string, entry func(line string) bool) *Table {
	s = strings.ReplaceAll(s, "│", "|")
	t := &Table{separator: separatorOf(s, entry)}
	ruleAbove, ruleBelow := false, false // of the first row
	for line := 1; s != ""; {
		end := strings.IndexByte(s, '\n')
		if end < 0 {
			end = len(s)
		}
		switch first := text.Trim(s[:end]); {
		case len(first) > 1 && first[0] == '#' && first[1] != ' ':
			t.comments = append(t.comments, Row{line, s[:end]})
		case first == "" || isRemark(first):
		case isRule(first):
			ruleAbove, ruleBelow = ruleAbove || len(t.Rows) == 0, ruleBelow || len(t.Rows) == 1
		default:
			if t.separator != 0 {
				end = RowEnd(s, t.separator)
			}
			t.Rows = append(t.Rows, Row{line, s[:end]})
		}
		line += 1 + strings.Count(s[:end], "\n")
		s = s[min(end+1, len(s)):]
	}
	if ruleBelow && (len(t.Rows) > 1 || !ruleAbove) { // a frame around a single row has no header
		t.TakeHeader()
	}
	return t
}

// IsRow reports whether a trimmed line is a row, as opposed to an empty line, a comment or a part of a frame.
func IsRow(line string) bool { return line != "" && !isRemark(line) && !isRule(line) }

// The patterns are slow, and most lines begin with a character that can't match.
func isRule(line string) bool {
	return strings.IndexByte("-=+|:\xe2", line[0]) >= 0 && rule.MatchString(line)
}

func isRemark(line string) bool {
	return (line[0] == '#' || strings.ContainsAny(line, " =")) && remark.MatchString(line)
}

// separatorOf returns the separator that most of the first lines have, 0 if the text is a plain list.
func separatorOf(s string, entry func(string) bool) (best byte) {
	lines, count := 0, map[byte]int{}
	var cells []string
	for line := range strings.Lines(s) {
		if first := text.Trim(line); !IsRow(first) {
			continue
		}
		for _, separator := range []byte(Separators) {
			if cells = Split(cells, line, separator); len(cells) > 1 && !entry(text.Trim(line)) {
				count[separator]++
			}
		}
		if lines++; lines == sampleRows {
			break
		}
	}
	for _, separator := range []byte(Separators) {
		if 2*count[separator] > lines && count[separator] > count[best] {
			best = separator
		}
	}
	return best
}

// TakeHeader makes the first row the header.
func (t *Table) TakeHeader() { t.Header, t.Rows = &t.Rows[0], t.Rows[1:] }

// Cells appends the cells of a row to room[:0].
func (t *Table) Cells(room []string, r Row) []string {
	switch line := text.Trim(r.Text); {
	case t.separator == 0:
		cell, _ := Unquote(line)
		return append(room[:0], cell)
	case t.separator == '|' && len(line) > 1 && line[0] == '|' && line[len(line)-1] == '|':
		return Split(room, line[1:len(line)-1], '|')
	}
	return Split(room, r.Text, t.separator)
}

// Records iterates over the cells of the rows, with the numbers of their lines, for readers that must not lose a row. The table must have
// a header. The cells are valid until the next step.
//
// Rows that look like comments come first: a first cell can be "#N/A" or "#1 Hosting".
//
// mysql -B quotes nothing, so a name that begins with a quotation mark would join all rows up to the next one. A cell with line breaks
// and tabs shows that, and each line of such a row is read by itself.
func (t *Table) Records() iter.Seq2[int, []string] {
	hasRows := func(cell string) bool { return strings.Contains(cell, "\n") && strings.Contains(cell, "\t") }
	return func(yield func(int, []string) bool) {
		cells := t.Cells(nil, *t.Header)
		width := len(cells)
		for _, r := range t.comments {
			if cells = t.Cells(cells, r); len(cells) >= width && !yield(r.Line, cells) {
				return
			}
		}
		for _, r := range t.Rows {
			lines := []string{r.Text}
			if t.separator == '\t' && strings.Contains(r.Text, "\n") && slices.ContainsFunc(t.Cells(cells, r), hasRows) {
				lines = strings.Split(r.Text, "\n")
			}
			for i, line := range lines {
				if cells = t.Cells(cells, Row{Text: line}); !yield(r.Line+i, cells) {
					return
				}
			}
		}
	}
}

// Columns describes the columns by the header and the first rows.
func (t *Table) Columns() (c Columns) {
	const widest = 256 // limits the memory for a text that has little but separators
	var cells []string
	keep := func(r Row) []string {
		cells = t.Cells(cells, r)
		return slices.Clone(cells[:min(len(cells), widest)])
	}
	if t.Header != nil {
		c.Names = keep(*t.Header)
	}
	for _, r := range t.Rows[:min(len(t.Rows), sampleRows)] {
		c.Rows = append(c.Rows, keep(r))
	}
	return c
}

// IsNull reports whether a cell has no value, as database clients write that.
func IsNull(cell string) bool {
	return cell == "" || cell == `\N` || strings.EqualFold(strings.Trim(cell, "()<>"), "null")
}

// Key reduces a title or a word to one form, so that "Service ID" and "service_id" are the same.
func Key(cell string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("-_.:", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, cell)
}

// title matches the usual names of columns in exports of billing systems and panels: "vm", "Host name", "client_id".
var title = regexp.MustCompile(`(?i)^((vm|vps|ct|ve|server|machine|host|guest|service|account|client|customer|user|owner|order|invoice|` +
	`product|domain|dedicated|ip|ipv4|ipv6|address|network|prefix|cidr|id|uuid|name|number|no|value|status|ref|` +
	`вм|сервер|клиент|аккаунт|имя|адрес|номер|услуга)s?[ _.-]?){1,3}$`)

// IsTitle reports whether a cell is a usual name of a column.
func IsTitle(cell string) bool { return title.MatchString(cell) }
