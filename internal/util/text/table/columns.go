package table

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Columns describes the columns of a table, so that a person can choose one. Columns are numbered from 0 here, and from 1 for people.
type Columns struct {
	Names []string   // from the header; nil if there is none
	Rows  [][]string // some of the rows
}

// Count returns the number of columns.
func (c Columns) Count() int {
	n := len(c.Names)
	for _, row := range c.Rows {
		n = max(n, len(row))
	}
	return n
}

// Index returns the column that a person has chosen by its name or number. The error lists the columns that there are.
func (c Columns) Index(column string) (int, error) {
	column = strings.TrimSpace(column)
	if i := slices.IndexFunc(c.Names, func(name string) bool { return strings.EqualFold(name, column) }); i >= 0 {
		return i, nil
	}
	if n, err := strconv.Atoi(column); err == nil && n > 0 && n <= c.Count() {
		return n - 1, nil
	}
	return 0, fmt.Errorf("there is no column %q; the table has %s", column, c.Describe(c.All()))
}

// All returns all columns.
func (c Columns) All() []int {
	all := make([]int, c.Count())
	for i := range all {
		all[i] = i
	}
	return all
}

// Name returns the name of a column if it can be written in column=… as it is, else its number.
func (c Columns) Name(i int) string {
	if i < len(c.Names) && c.Names[i] != "" && !strings.ContainsAny(c.Names[i], ", \"") {
		return c.Names[i]
	}
	return strconv.Itoa(i + 1)
}

// Title returns the name of a column as the header has it, or "".
func (c Columns) Title(i int) string {
	if i < len(c.Names) {
		return c.Names[i]
	}
	return ""
}

// Mostly reports whether more than half of a column's values pass a test.
func (c Columns) Mostly(i int, test func(cell string) bool) bool {
	values, passed := 0, 0
	for _, row := range c.Rows {
		if i >= len(row) || IsNull(row[i]) {
			continue
		}
		if values++; test(row[i]) {
			passed++
		}
	}
	return 2*passed > values
}

// Unused returns the shortened titles of the first 20 columns that are not among the used ones.
func (c Columns) Unused(used ...int) (titles []string) {
	const limit = 20
	for i, name := range c.Names {
		if name != "" && !slices.Contains(used, i) && len(titles) < limit {
			titles = append(titles, fmt.Sprintf("%.40s", name))
		}
	}
	return titles
}

// Example returns the first cell of a column that has text, shortened; "" if there is none.
func (c Columns) Example(i int) string {
	for _, row := range c.Rows {
		if i < len(row) && row[i] != "" {
			return short(row[i])
		}
	}
	return ""
}

// Describe lists columns with their names and an example.
func (c Columns) Describe(columns []int) string {
	const limit = 12
	texts := make([]string, 0, len(columns))
	for _, i := range columns[:min(len(columns), limit)] {
		text := fmt.Sprintf("column %d", i+1)
		if i < len(c.Names) && c.Names[i] != "" {
			text += fmt.Sprintf(" %q", short(c.Names[i]))
		}
		if example := c.Example(i); example != "" {
			text += fmt.Sprintf(" (%s)", example)
		}
		texts = append(texts, text)
	}
	if last := len(texts) - 1; last > 0 {
		return strings.Join(texts[:last], ", ") + " and " + texts[last]
	}
	return strings.Join(texts, "")
}

func short(s string) string {
	const limit = 40
	if r := []rune(s); len(r) > limit {
		return string(r[:limit]) + "..."
	}
	return s
}
