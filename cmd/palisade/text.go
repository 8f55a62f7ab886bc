package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/internal/util/text"
)

// clean replaces control characters in text that comes from elsewhere, so that it can't control the terminal. Line breaks stay.
func clean(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = text.OneLine(line, utf8.RuneError)
	}
	return strings.Join(lines, "\n")
}

// cell returns text that is clean and on one line. Empty text becomes "-", so that columns can be told apart.
func cell(s string) string {
	s = strings.ReplaceAll(clean(s), "\n", " ")
	if s == "" {
		return "-"
	}
	return s
}

// ellipsized shortens a text to at most limit characters.
func ellipsized(s string, limit int) string {
	if utf8.RuneCountInString(s) <= limit {
		return s
	}
	return string([]rune(s)[:max(limit-1, 0)]) + "…"
}

// fit shortens the cells of the widest columns until all rows have at most width characters. Only the columns in least are shortened, and
// each keeps at least the width given there.
func fit(rows [][]string, width int, least map[int]int) {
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
			row[i] = ellipsized(row[i], widths[i])
		}
	}
}

type tableWriter interface {
	row(cells ...string)
	flush() error
}

type textTable struct{ w *tabwriter.Writer }

func newTableWriter(w io.Writer, head ...string) tableWriter {
	if out, ok := w.(*csvOutput); ok && out.begin(head) {
		return out
	}
	t := &textTable{tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(t.w, strings.Join(standardHeadings(head), "\t"))
	return t
}

func (t *textTable) row(cells ...string) {
	for i := range cells {
		cells[i] = cell(cells[i])
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

func (t *textTable) flush() error { return t.w.Flush() }

// localTime writes a time for people, with their zone.
func localTime(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return text.Time(t)
}

// briefTime writes a time for a table: without year and seconds if it is in the present year, otherwise only the date.
func briefTime(t, now time.Time) string {
	switch t, now := t.Local(), now.Local(); {
	case t.IsZero():
		return ""
	case t.Year() == now.Year():
		return t.Format("01-02 15:04")
	default:
		return t.Format("2006-01-02")
	}
}

// optionalTime returns a time as localTime does, but "" if it is not set.
func optionalTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return localTime(t)
}

// count returns a number with its noun, such as "2 VMs".
func count[N int | uint64](n N, thing string) string {
	if n != 1 {
		if stem, y := strings.CutSuffix(thing, "y"); y {
			thing = stem + "ie"
		}
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// some joins the first items of a list, and says how many more there are.
func some(list []string, limit int) string { return text.FirstFew(list, limit, ", ") }

// mostNamed is the largest number of VMs that a warning names.
const mostNamed = 5

// firstOf joins the first lines, and says how many more there are.
func firstOf(lines []string) string {
	if more := len(lines) - mostNamed; more > 0 {
		lines = append(lines[:mostNamed:mostNamed], fmt.Sprintf("and %d more VMs", more))
	}
	return strings.Join(lines, "\n")
}
