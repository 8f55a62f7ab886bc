package clientlist

import (
	"html"
	"iter"
	"regexp"
	"strings"

	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// dialect says how a text is cut into rows and cells.
type dialect struct {
	separator byte
	plain     bool // each line is a row, and each tab ends a cell, even after an unclosed quotation mark
	escapes   bool // backslashes escape characters, as in the output of mysql -B
}

var (
	mysqlEscapes = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\t`, "\t", `\0`, "") //nolint:gochecknoglobals // a constant
	htmlEntity   = regexp.MustCompile(`&#?\w+;`)
	// escapedFormula matches a cell that an export keeps a spreadsheet from running.
	escapedFormula = regexp.MustCompile(`^'[-=+@]`)
)

// newDialect examines the text below a header that has width cells.
func newDialect(body string, separator byte, width int) dialect {
	d := dialect{separator: separator}
	if separator != '\t' {
		return d
	}
	for line := range strings.Lines(body) {
		if text.Trim(line) != "" && strings.Count(line, "\t") != width-1 {
			return d
		}
	}
	d.plain = true
	// A spreadsheet does not double backslashes, so it leaves some that escape nothing.
	d.escapes = !strings.Contains(strings.NewReplacer(`\\`, "", `\n`, "", `\t`, "", `\0`, "", `\N`, "").Replace(body), `\`)
	return d
}

func (d dialect) rows(body string) iter.Seq[string] {
	if d.plain {
		return strings.SplitSeq(body, "\n")
	}
	return table.Rows(body, d.separator)
}

func (d dialect) cells(row string) []string {
	if !d.plain {
		return table.Split(nil, row, d.separator)
	}
	cells := strings.Split(row, "\t")
	for i, cell := range cells {
		if d.escapes {
			cell = mysqlEscapes.Replace(cell)
		}
		cells[i], _ = table.Unquote(cell)
	}
	return cells
}

// value undoes what an export has done to the content of a cell.
func value(cell string, escapesHTML bool) string {
	switch {
	case cell == "NULL", cell == `\N`: // not table.IsNull, because Null is also a surname
		return ""
	case escapedFormula.MatchString(cell):
		cell = cell[1:]
	}
	if escapesHTML {
		return text.Trim(htmlEntity.ReplaceAllStringFunc(cell, html.UnescapeString))
	}
	return cell
}
