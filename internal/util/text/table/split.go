package table

import (
	"bufio"
	"encoding/csv"
	"iter"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"github.com/palisade/palisade/internal/util/text"
)

// Separators are the characters that can separate the cells of a row.
const Separators = "\t;,|"

// maxRecordBytes limits what encoding/csv reads for one row, because it needs about 50 bytes of memory for each cell.
const maxRecordBytes = 1 << 20

// Cut appends the trimmed cells of a text's first row to room[:0], and returns where the row ends, before its line break.
//
// Only a cell whose closing quotation mark is at its end can have several lines. Otherwise one stray quotation mark, in a name that a
// customer has chosen, would swallow the rows below.
func Cut(room []string, s string, separator byte) (cells []string, end int) {
	line, _, _ := strings.Cut(s, "\n")
	cells = room[:0]
	if !strings.Contains(line, `"`) { // nearly all rows of large lists, for which encoding/csv would allocate
		for rest := line; ; {
			i := strings.IndexByte(rest, separator)
			if i < 0 {
				return append(cells, text.Trim(rest)), len(line)
			}
			cells, rest = append(cells, text.Trim(rest[:i])), rest[i+1:]
		}
	}
	if cells, end, ok := readRecord(cells, s, separator); ok {
		return cells, end
	}
	ends := string(rune(separator)) + "\n"
	if cells, end := cutInvalid(cells, s[:min(len(s), maxRecordBytes)], ends); end < maxRecordBytes {
		return cells, end
	}
	return cutInvalid(cells, line, ends)
}

// Split returns only the cells of Cut.
func Split(room []string, row string, separator byte) []string {
	cells, _ := Cut(room, row, separator)
	return cells
}

// RowEnd returns where Cut ends the first row of a text.
func RowEnd(s string, separator byte) int {
	if line, _, _ := strings.Cut(s, "\n"); !MayContinue(line, separator) {
		return len(line)
	}
	_, end := Cut(nil, s, separator)
	return end
}

// MayContinue reports whether a line may end inside a quoted cell: its last quotation mark begins a cell, or is a doubled one.
func MayContinue(line string, separator byte) bool {
	last := strings.LastIndexByte(line, '"')
	if last < 0 {
		return false
	}
	before := strings.TrimRightFunc(line[:last], func(r rune) bool { return unicode.IsSpace(r) && r != rune(separator) })
	return before == "" || before[len(before)-1] == separator || before[len(before)-1] == '"'
}

// Rows iterates over the rows of a text. Cells in quotation marks can have line breaks.
func Rows(s string, separator byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for s != "" {
			end := RowEnd(s, separator)
			if !yield(s[:end]) {
				return
			}
			s = strings.TrimPrefix(s[end:], "\n")
		}
	}
}

// Unquote returns the trimmed content of a cell in quotation marks. Any other cell is only trimmed, and ok is false.
func Unquote(cell string) (content string, ok bool) {
	cell = text.Trim(cell)
	if !strings.HasPrefix(cell, `"`) {
		return cell, false
	}
	var room [1]string
	if cells, end, ok := readRecord(room[:0], cell, ','); ok && len(cells) == 1 && end == len(cell) {
		return cells[0], true
	}
	return cell, false
}

var quotedCell = regexp.MustCompile(`^ *"((?:[^"]|"")*)"`)

// cutInvalid reads a row that encoding/csv refuses, cell by cell. People pad quoted cells with spaces, and WHMCS's reports double the
// quotation marks of cells that they do not quote, as in `""Example"" Ltd`. LazyQuotes would join the next cells to either.
// ends has the bytes that end a cell.
func cutInvalid(cells []string, s, ends string) ([]string, int) {
	until := func(from int) int {
		if i := strings.IndexAny(s[from:], ends); i >= 0 {
			return from + i
		}
		return len(s)
	}
	for at := 0; ; {
		end := until(at)
		cell := s[at:end]
		if m := quotedCell.FindStringSubmatch(s[at:]); m != nil {
			if closed := at + len(m[0]); text.Trim(s[closed:until(closed)]) == "" {
				cell, end = m[1], until(closed)
			}
		}
		cells = append(cells, text.Trim(strings.ReplaceAll(cell, `""`, `"`)))
		if end == len(s) || s[end] == '\n' {
			return cells, end
		}
		at = end + 1
	}
}

// recordReader keeps the buffers of a csv.Reader from one row to the next.
type recordReader struct {
	source strings.Reader
	buffer *bufio.Reader
	csv    *csv.Reader
}

var recordReaders = sync.Pool{New: func() any { //nolint:gochecknoglobals // only saves allocations
	r := &recordReader{buffer: bufio.NewReaderSize(nil, 4<<10)} // large enough that csv.NewReader adds no buffer of its own
	r.csv = csv.NewReader(r.buffer)
	r.csv.FieldsPerRecord, r.csv.ReuseRecord = -1, true
	return r
}}

// readRecord is Cut for valid CSV. The first line of s must not be empty.
func readRecord(cells []string, s string, separator byte) (_ []string, end int, ok bool) {
	r := recordReaders.Get().(*recordReader) //nolint:forcetypeassert // as New has made it
	defer recordReaders.Put(r)
	r.source.Reset(s[:min(len(s), maxRecordBytes)])
	defer r.source.Reset("") // the pool must not keep a large text alive
	r.buffer.Reset(&r.source)
	r.csv.Comma, r.csv.TrimLeadingSpace = rune(separator), separator != '\t' // trimming tabs would drop empty cells
	begin := r.csv.InputOffset()
	record, err := r.csv.Read()
	end = int(r.csv.InputOffset() - begin)
	if err != nil || end == maxRecordBytes {
		return cells, 0, false
	}
	for _, cell := range record {
		cells = append(cells, text.Trim(cell))
	}
	return cells, len(strings.TrimSuffix(s[:end], "\n")), true
}
