package table

import (
	"iter"
	"strings"

	"github.com/palisade/palisade/internal/util/text"
)

// Separators are the characters that can separate the cells of a row.
const Separators = "\t;,|"

// Rows iterates over the rows of a text. Cells in quotation marks can have line breaks.
func Rows(text string, separator byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for text != "" {
			end := RowEnd(text, separator)
			if !yield(text[:end]) {
				return
			}
			text = strings.TrimPrefix(text[end:], "\n")
		}
	}
}

// RowEnd returns where the first row of a text ends: at a line break outside of quotation marks. A quotation mark that is not closed, or
// that is in the middle of a cell, is an ordinary character.
func RowEnd(text string, separator byte) int {
	line := strings.IndexByte(text, '\n')
	if line < 0 {
		return len(text)
	}
	for at := 0; ; at++ {
		at += spaces(text[at:])
		if strings.HasPrefix(text[at:], `"`) {
			end := closingQuote(text[at:])
			if end < 0 {
				return line
			}
			at += end + 1
			if at += spaces(text[at:]); at < len(text) && text[at] != separator && text[at] != '\n' {
				return line
			}
		}
		for at < len(text) && text[at] != separator && text[at] != '\n' {
			at++
		}
		if at == len(text) || text[at] == '\n' {
			return at
		}
	}
}

func spaces(s string) int { return len(s) - len(strings.TrimLeft(s, " ")) }

// Split appends the cells of a row to room[:0]. A cell can be quoted; two quotation marks inside it stand for one.
func Split(room []string, line string, separator byte) []string {
	cells := room[:0]
	for {
		line = strings.TrimLeft(line, " ")
		if strings.HasPrefix(line, `"`) {
			if end := closingQuote(line); end > 0 {
				cells = append(cells, text.Trim(strings.ReplaceAll(line[1:end], `""`, `"`)))
				i := strings.IndexByte(line[end:], separator)
				if i < 0 {
					return cells
				}
				line = line[end+i+1:]
				continue
			}
		}
		i := strings.IndexByte(line, separator)
		if i < 0 {
			return append(cells, text.Trim(line))
		}
		cells, line = append(cells, text.Trim(line[:i])), line[i+1:]
	}
}

func closingQuote(line string) int {
	for i := 1; i < len(line); i++ {
		if line[i] != '"' {
			continue
		}
		if i+1 == len(line) || line[i+1] != '"' {
			return i
		}
		i++
	}
	return -1
}
