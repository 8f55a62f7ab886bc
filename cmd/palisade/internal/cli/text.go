package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/internal/util/text"
)

// Clean replaces control characters in text that comes from elsewhere, so that it can't control the terminal. Line breaks stay.
func Clean(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = text.OneLine(line, utf8.RuneError)
	}
	return strings.Join(lines, "\n")
}

// Cell returns text that is clean and on one line. Empty text becomes "-", so that columns can be told apart.
func Cell(s string) string {
	s = strings.ReplaceAll(Clean(s), "\n", " ")
	if s == "" {
		return "-"
	}
	return s
}

// Ellipsized shortens a text to at most limit characters.
func Ellipsized(s string, limit int) string {
	if utf8.RuneCountInString(s) <= limit {
		return s
	}
	return string([]rune(s)[:max(limit-1, 0)]) + "…"
}

// Fit shortens the cells of the widest columns until all rows have at most width characters. Only the columns in least are shortened, and
// each keeps at least the width given there.
func Fit(rows [][]string, width int, least map[int]int) {
	if len(rows) == 0 {
		return
	}
	widths := make([]int, len(rows[0]))
	total := 2 * (len(widths) - 1)
	for _, row := range rows {
		for i, s := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(s))
		}
	}
	for _, w := range widths {
		total += w
	}
	for ; total > width; total-- {
		widest := -1
		for i, n := range least {
			if widths[i] > n && (widest < 0 || widths[i] > widths[widest] || widths[i] == widths[widest] && i < widest) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	for _, row := range rows {
		for i := range least {
			row[i] = Ellipsized(row[i], widths[i])
		}
	}
}

// TableWriter writes a table as text or CSV.
type TableWriter interface {
	Row(cells ...string)
	Flush() error
}

type textTable struct{ w *tabwriter.Writer }

// NewTableWriter starts a table. It is CSV if w is a command's standard output under -o csv.
func NewTableWriter(w io.Writer, head ...string) TableWriter {
	if out, ok := w.(*csvOutput); ok && out.begin(head) {
		return out
	}
	t := &textTable{tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(t.w, strings.Join(standardHeadings(head), "\t"))
	return t
}

func (t *textTable) Row(cells ...string) {
	for i := range cells {
		cells[i] = Cell(cells[i])
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

func (t *textTable) Flush() error { return t.w.Flush() }

// LocalTime writes a time for people, with their zone.
func LocalTime(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return text.Time(t)
}

// BriefTime writes a time for a table: without year and seconds if it is in the present year, otherwise only the date.
func BriefTime(t, now time.Time) string {
	switch t, now := t.Local(), now.Local(); {
	case t.IsZero():
		return ""
	case t.Year() == now.Year():
		return t.Format("01-02 15:04")
	default:
		return t.Format("2006-01-02")
	}
}

// OptionalTime returns a time as LocalTime does, but "" if it is not set.
func OptionalTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return LocalTime(t)
}

// Count returns a number with its noun, such as "2 VMs".
func Count[N int | uint64](n N, thing string) string {
	if n != 1 {
		if stem, y := strings.CutSuffix(thing, "y"); y {
			thing = stem + "ie"
		}
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// Some joins the first items of a list, and says how many more there are.
func Some(list []string, limit int) string { return text.FirstFew(list, limit, ", ") }

// MostNamed is the largest number of VMs that a warning names.
const MostNamed = 5

// FirstOf joins the first lines, and says how many more there are.
func FirstOf(lines []string) string {
	if more := len(lines) - MostNamed; more > 0 {
		lines = append(lines[:MostNamed:MostNamed], fmt.Sprintf("and %d more VMs", more))
	}
	return strings.Join(lines, "\n")
}
