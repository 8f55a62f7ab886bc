// Package forms reads lists of networks in the formats of feeds, firewalls and spreadsheets. docs/guides/lists.md names these formats.
package forms

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

const (
	longestLine = 64 << 10
	longestCell = 4 << 10 // the part of a cell after its first line break
	// mostTitles is how many lines without an address may precede the first entry: a title, its date, the names of the columns.
	mostTitles = 5
)

// List receives the entries of a text. An error of its methods ends the reading.
type List interface {
	// Add takes an entry. prefixes is nil if the parser could not read text as an address or a CIDR. The slice is valid only during the call.
	Add(line int, text string, prefixes []netip.Prefix) error
	// Except takes addresses that must be left out of the entries around them.
	Except(line int, text string, prefixes []netip.Prefix) error
	// Refuse takes an entry that can't be read, with the reason.
	Refuse(line int, text, why string) error
	// Comment takes a comment that has a line of its own or follows an address.
	Comment(line int, text string)
}

// Read reads the entries of a text in UTF-8 with LF at the end of lines. Column names the column of a table that has the addresses, by its
// name or number, or two columns: the second has the last address, the netmask or the prefix length. If it is empty, Read finds the column
// by its content. It returns a ColumnError where that is ambiguous, or if a single column would cut ranges down to one address.
func Read(r io.Reader, column string, to List) error {
	p := parser{in: bufio.NewReaderSize(r, longestLine), column: column, to: encodingHints{to}}
	for {
		line, err := p.in.ReadSlice('\n')
		p.n++
		_, namesLine := errors.AsType[*text.EncodingError](err)
		switch {
		case namesLine:
			return err
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("line %d is longer than %d KiB", p.n, longestLine>>10)
		case err != nil && !errors.Is(err, io.EOF):
			return fmt.Errorf("line %d: %w", p.n, err)
		}
		if refused := p.line(line); refused != nil {
			return refused
		}
		p.n, p.more = p.n+p.more, 0
		if err != nil {
			return p.refuseTitles()
		}
	}
}

type parser struct {
	in     *bufio.Reader
	column string
	to     List
	n      int // number of the line
	more   int // lines after it that belong to the same row

	layout  *layout // of a table; set by the first line that is not a plain address
	set     string  // the name of the set in the output of a firewall
	ruleset bool    // the text is what nft prints
	inside  bool    // the next line is among the elements of an nft set
	router  bool    // the text is what RouterOS exports
	begun   bool    // an entry has been read, so no title may follow
	titles  []title
	one     [1]netip.Prefix
	several []netip.Prefix
	cells   []string
}

// title is a line above the first entry.
type title struct {
	line int
	text string
}

// line reads one line. Most lines of most lists are plain addresses and prefixes, which are read without looking for other forms.
func (p *parser) line(line []byte) error {
	if p.ruleset {
		return p.nft(string(bytes.TrimSpace(line)))
	}
	front := line
	if i := bytes.IndexByte(front, '#'); i >= 0 {
		front = front[:i]
	}
	semicolon := bytes.IndexByte(front, ';') // before a comment, or between the columns of a table
	if semicolon >= 0 {
		front = front[:semicolon]
	}
	if front = bytes.TrimSpace(front); len(front) == 0 && !p.beginsEmpty(line) {
		if comment := bytes.TrimSpace(line); len(comment) > 0 && !isEmptyRow(comment) {
			p.to.Comment(p.n, string(bytes.TrimSpace(comment[1:])))
		}
		return nil
	}
	entry := string(front)
	if semicolon < 0 {
		if prefix, ok := networks.Plain(entry); ok {
			p.one[0] = prefix
			return p.add(entry, p.one[:])
		}
	}
	return p.other(text.Trim(string(line)), text.Trim(entry))
}

// begins finds out whether the text is the output of nft or RouterOS. It reports whether the line belongs to the beginning of such an
// output.
func (p *parser) begins(line string) bool {
	if p.begun || p.layout != nil {
		return false
	}
	p.ruleset = strings.HasPrefix(line, "table ") && strings.HasSuffix(line, "{")
	p.router = p.router || strings.HasPrefix(line, "/ip") && strings.HasSuffix(line, "address-list")
	return p.ruleset || p.router && strings.HasPrefix(line, "/")
}

// beginsEmpty reports whether a line that starts with a semicolon is a row whose first cell is empty, and not a comment.
func (p *parser) beginsEmpty(line []byte) bool {
	return p.layout != nil && p.layout.separator == ';' && p.layout.first > 0 && bytes.HasPrefix(line, []byte{';'})
}

// isEmptyRow reports whether a line has only separators, as spreadsheets write for empty rows.
func isEmptyRow(line []byte) bool { return len(bytes.Trim(line, ";, \t")) == 0 }

func (p *parser) add(text string, prefixes []netip.Prefix) error {
	p.begun, p.titles = true, nil
	return p.to.Add(p.n, text, prefixes)
}

// other reads a line that is not a plain address. uncommented is the line up to its first comment sign. The cells of a table can have such
// signs, too.
func (p *parser) other(line, uncommented string) error {
	if isEmptyRow([]byte(line)) {
		return nil
	}
	if strings.HasPrefix(line, "{") {
		return p.object(line)
	}
	if p.begins(line) {
		return nil
	}
	if words := commandWords(line); words != nil {
		if p.router {
			return p.routerOS(line)
		}
		return p.ipset(line, words)
	}
	if p.layout == nil || p.layout.separator == 0 && mostAddresses(line) > 0 {
		following, _ := p.in.Peek(longestLine)
		found, err := findLayout(line+"\n"+wholeLines(string(following)), p.column)
		if err != nil {
			return err
		}
		p.layout = found
	}
	if p.layout.separator != 0 {
		return p.row(p.wholeRow(line), uncommented)
	}
	e, ok := networks.Parse(p.several, strings.Trim(uncommented, `"`))
	if !ok {
		e, ok = parseP2P(p.several, line)
	}
	if !ok {
		// A single word with a dot may be a host name or an address, not a title.
		return p.unknown(uncommented, mistyped(uncommented) || strings.ContainsAny(uncommented, ".:/<") && !strings.Contains(uncommented, " "))
	}
	return p.take(uncommented, e)
}

// commandWords returns the words of a command of ipset or RouterOS, or nil for any other line.
func commandWords(line string) []string {
	if !strings.HasPrefix(line, "add") && !strings.HasPrefix(line, "create") { // saves splitting each row of a large table
		return nil
	}
	if words := strings.Fields(line); len(words) > 2 && (words[0] == "add" || words[0] == "create") {
		return words
	}
	return nil
}

// parseP2P reads a range that follows a name and a colon. The name may have any characters: "Example, Inc.:192.0.2.0-192.0.2.255".
func parseP2P(room []netip.Prefix, line string) (networks.Entry, bool) {
	i := strings.LastIndexByte(line, ':')
	if i <= 0 {
		return networks.Entry{}, false
	}
	a, b, ok := networks.Cut(line[i+1:], "-")
	if !ok {
		return networks.Entry{}, false
	}
	return networks.Between(room, a, b)
}

// wholeLines returns the text that has been read ahead, without the last line if it may be incomplete.
func wholeLines(text string) string {
	if len(text) >= longestLine/2 {
		return text[:strings.LastIndexByte(text, '\n')+1]
	}
	return text
}

// wholeRow returns the row that begins with a line. It reads on if a cell in quotation marks has line breaks.
func (p *parser) wholeRow(line string) string {
	if !table.MayContinue(line, p.layout.separator) {
		return line
	}
	following, err := p.in.Peek(longestCell)
	if i := bytes.IndexByte(following, '"'); i < 0 || i+1 < len(following) &&
		!strings.ContainsRune("\n \""+string(p.layout.separator), rune(following[i+1])) {
		return line // usually a single quotation mark that closes nothing; the text need not be copied
	}
	text := line + "\n" + string(following)
	end := table.RowEnd(text, p.layout.separator)
	if end <= len(line) || end == len(text) && err == nil { // not even the text read ahead has the end
		return line
	}
	_, _ = p.in.Discard(min(end-len(line), len(following))) // never fails, because Peek has read these bytes already
	p.more = strings.Count(text[len(line):end], "\n")
	return text[:end]
}

// take adds an entry, or refuses it with its fault.
func (p *parser) take(text string, e networks.Entry) error {
	if e.Fault != "" {
		p.begun = true
		return errors.Join(p.refuseTitles(), p.to.Refuse(p.n, text, e.Fault))
	}
	p.several = e.Prefixes[:0]
	return p.add(text, e.Prefixes)
}

// unknown takes a line without an address. It may be a title above the entries, unless it looks like an address with a typing error.
func (p *parser) unknown(text string, mistyped bool) error {
	if !p.begun && !mistyped && len(p.titles) < mostTitles {
		p.titles = append(p.titles, title{p.n, text})
		return nil
	}
	p.begun = true
	if err := p.refuseTitles(); err != nil {
		return err
	}
	return p.to.Add(p.n, text, nil)
}

// refuseTitles refuses the lines that were taken for titles, if no valid entry has followed them.
func (p *parser) refuseTitles() error {
	for _, t := range p.titles {
		if err := p.to.Add(t.line, t.text, nil); err != nil {
			return err
		}
	}
	p.titles = nil
	return nil
}
