package blocks

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// maxTitles is how many lines above a list can be titles, as in lists of networks.
const maxTitles = 5

// withoutTitles empties the lines above a list that are its title or date, and returns their texts. A line that may be an entry stays,
// and so do all lines if no header or known name follows: a message in place of the list must not pass for an empty list.
func withoutTitles(body string, in *syncInput, known func(string) bool) (rest string, titles []string) {
	const lookAhead = 1000 // lines
	var head strings.Builder
	offset, number, inTitles := 0, 0, true
	for line := range strings.Lines(body) {
		trimmed := text.Trim(line)
		isRemark := trimmed == "" || trimmed[0] == '#' || strings.HasPrefix(trimmed, "-- ") || strings.HasPrefix(trimmed, "sep=")
		cells := filledCells(withoutComment(trimmed, known))
		switch number++; {
		case number > lookAhead, !inTitles && titles == nil:
			return body, nil
		case isRemark && inTitles:
			head.WriteString(line)
			offset += len(line)
		case isRemark:
		case inTitles && strings.ContainsAny(trimmed, "|│"): // the header of a framed table, which package table finds
			inTitles = false
		case inTitles && strings.HasPrefix(trimmed, "--"): // a rule, which makes the line above it the header
			return body, nil
		case known(trimmed), slices.ContainsFunc(cells, known), isHeader(cells, in, known):
			if titles == nil {
				return body, nil
			}
			return head.String() + body[offset:], titles
		case inTitles && len(titles) < maxTitles && isTitleRow(cells, in, known) && !clientError.MatchString(trimmed):
			if len(cells) > 0 {
				titles = append(titles, fmt.Sprint(api.Echo(trimmed)))
			}
			head.WriteByte('\n') // the other lines keep their numbers
			offset += len(line)
		default:
			inTitles = false
		}
	}
	return body, nil
}

// filledCells splits a line at every separator, because titles don't show which one the table has.
func filledCells(line string) (cells []string) {
	for cell := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(table.Separators+`"│`, r) }) {
		if cell = text.Trim(cell); cell != "" {
			cells = append(cells, cell)
		}
	}
	return cells
}

// isCapitalized reports whether all cells are written like headings, and unlike ids and host names: "Attacker", "Last seen".
func isCapitalized(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool {
		return strings.IndexFunc(cell, unicode.IsUpper) != 0 || strings.ContainsAny(cell, "0123456789.")
	})
}

// isTitleRow reports whether a row is empty, or has phrases, headings, or a label with its value. A single word may be a mistyped name,
// unless the list has only addresses.
func isTitleRow(cells []string, in *syncInput, known func(string) bool) bool {
	if len(cells) == 0 {
		return true
	}
	words := strings.Fields(strings.Join(cells, " "))
	mayBeEntry := func(word string) bool {
		return strings.Count(word, ".") > 2 || strings.Count(word, ":") > 3 || strings.Contains(word, "::") || !isNumber(word) && known(word)
	}
	if known(words[0]) || slices.ContainsFunc(words, mayBeEntry) || !strings.ContainsFunc(cells[0], unicode.IsLetter) {
		return false
	}
	if in.Names == "prefix" && !strings.Contains(words[0], ".") || strings.HasSuffix(cells[0], ":") {
		return true
	}
	if len(cells) > 1 && isCapitalized(cells) && in.Names != "account" { // an account need not be known to be blocked
		return true
	}
	return !slices.ContainsFunc(cells, func(cell string) bool { return !strings.Contains(cell, " ") })
}
