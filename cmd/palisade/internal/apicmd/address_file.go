package apicmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"strings"

	"go4.org/netipx"

	"github.com/palisade/palisade/agent/kit/listfile"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/compressed"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// The limits of a bulk request.
const (
	maxFileBytes   = 64 << 20
	maxFileEntries = 100_000
)

// ReadUnpacked returns the content of a file, which may be packed with gzip.
func ReadUnpacked(g *cli.Globals, path string) ([]byte, error) {
	f, err := g.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(f)
	if err != nil || !compressed.IsGzip(raw) {
		return raw, err
	}
	plain, err := listfile.Unpack(bytes.NewReader(raw), maxFileBytes)
	if err == nil {
		raw, err = io.ReadAll(plain)
	}
	if errors.Is(err, listfile.ErrTooLarge) {
		return nil, fmt.Errorf("%s has more than %s when unpacked", path, text.Size(maxFileBytes, text.Exact))
	}
	return raw, err
}

// DecodeText converts the content of a text file to UTF-8.
func DecodeText(raw []byte) ([]byte, error) { return io.ReadAll(text.NewReader(bytes.NewReader(raw))) }

// lenientText returns as much of a file as can be decoded, to find out its form. Reading it in that form reports the errors.
func lenientText(raw []byte) string {
	content, _ := io.ReadAll(text.NewLenientReader(bytes.NewReader(raw)))
	return string(content)
}

var (
	jsonStart = regexp.MustCompile(`^\s*(\{\s*"|\[\s*["{\[])`)
	// firewallStart matches what ipset, nft and RouterOS export.
	firewallStart = regexp.MustCompile(`^(\s*#.*\n)*\s*(create \S+ \w+:|add \S+ [0-9a-f]+[.:]|table \S+ \S+ \{|/ip\S*[ /].*address-list)`)
)

// fileLine is a text, with the number of the line that it comes from.
type fileLine struct {
	line int
	text string
}

// addressFile is a file in one of the forms that lists accept. It implements forms.List.
type addressFile struct {
	entries []fileLine // one for each prefix
	repeats []fileLine // further lines with a prefix that is among the entries
	titles  []fileLine // lines above the entries, with spaces between their cells
	invalid []fileLine // with the reason as their text

	structured      bool // JSON or a firewall's export, which can't be a list of names
	addressesFirst  bool // no row has another cell before its address
	needsConversion bool // it has more than addresses and CIDRs in cells: ranges, netmasks, comments after semicolons

	excepted netipx.IPSetBuilder
	seen     map[netip.Prefix]bool
}

// readAddresses reads a file as "list put" does. The result is never nil.
func readAddresses(raw []byte, column string) (*addressFile, error) {
	content := lenientText(raw)
	f := &addressFile{
		structured: jsonStart.MatchString(content) || firewallStart.MatchString(content), addressesFirst: true, seen: map[netip.Prefix]bool{},
	}
	if err := listfile.Read(f, bytes.NewReader(raw), maxFileBytes, column); err != nil {
		return f, errors.New(cli.TypedNames{"column": "--column"}.Rewrite(err.Error()))
	}
	if !f.structured && len(f.entries) > 0 {
		f.inspect(content)
	}
	return f, f.removeExcepted()
}

// inspect finds the titles, and the layout of the rows.
func (f *addressFile) inspect(content string) {
	number, first := 0, f.entries[0].line
	if len(f.invalid) > 0 {
		first = min(first, f.invalid[0].line)
	}
	for line := range strings.Lines(content) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimRight(text.Trim(line), table.Separators)
		separator := strings.IndexAny(line, table.Separators)
		switch number++; {
		case line == "":
		case line[0] == ';':
			f.needsConversion = true
		case number < first:
			cells := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(table.Separators, r) })
			f.titles = append(f.titles, fileLine{number, strings.Join(cells, " ")})
		case separator >= 0:
			_, isAddress := networks.Parse(nil, strings.Trim(line[:separator], `" `))
			f.addressesFirst = f.addressesFirst && isAddress
		}
	}
}

// removeExcepted cuts the addresses that an ipset marks with "nomatch" out of the entries.
func (f *addressFile) removeExcepted() error {
	excepted, err := f.excepted.IPSet()
	if err != nil || len(excepted.Ranges()) == 0 {
		return err
	}
	var entries []fileLine
	for _, e := range f.entries {
		prefix, _ := networks.Plain(e.text)
		if !excepted.OverlapsPrefix(prefix) {
			entries = append(entries, e)
			continue
		}
		var b netipx.IPSetBuilder
		b.AddPrefix(prefix)
		b.RemoveSet(excepted)
		rest, err := b.IPSet()
		if err != nil {
			return err
		}
		for _, p := range rest.Prefixes() {
			entries = append(entries, fileLine{e.line, p.String()})
		}
	}
	f.entries = entries
	return nil
}

// Add implements forms.List.
func (f *addressFile) Add(line int, entry string, prefixes []netip.Prefix) error {
	if prefixes == nil {
		e, _ := networks.Parse(nil, entry)
		if prefixes = e.Prefixes; e.Fault != "" || prefixes == nil {
			return f.Refuse(line, entry, cmp.Or(e.Fault, "is not an address, a network or a range"))
		}
	}
	_, plain := networks.Plain(entry)
	f.needsConversion = f.needsConversion || !plain
	for _, p := range prefixes {
		e := fileLine{line, strings.TrimSuffix(p.String(), fmt.Sprint("/", p.Addr().BitLen()))}
		if f.seen[p] {
			f.repeats = append(f.repeats, e)
			continue
		}
		f.seen[p] = true
		f.entries = append(f.entries, e)
	}
	return f.checkSize()
}

// Except implements forms.List.
func (f *addressFile) Except(_ int, _ string, prefixes []netip.Prefix) error {
	for _, p := range prefixes {
		f.excepted.AddPrefix(p)
	}
	return nil
}

// Refuse implements forms.List.
func (f *addressFile) Refuse(line int, entry, why string) error {
	f.invalid = append(f.invalid, fileLine{line, fmt.Sprintf("%.80q: %s", entry, why)})
	return f.checkSize()
}

// Comment implements forms.List.
func (f *addressFile) Comment(int, string) {}

func (f *addressFile) checkSize() error {
	if len(f.entries)+len(f.invalid) > maxFileEntries {
		return fmt.Errorf("the file has more than %d entries; put it into a list with palisade list put, and block that", maxFileEntries)
	}
	return nil
}

// invalidError names the first lines that could not be read. It is nil if there are none.
func (f *addressFile) invalidError() error {
	if f.invalid == nil {
		return nil
	}
	var lines []string
	for _, l := range f.invalid {
		lines = append(lines, fmt.Sprintf("line %d: %s", l.line, l.text))
	}
	return errors.New(text.FirstFew(lines, mostLines, "\n"))
}

// lineNumbers has, for each line of a converted file, the number of the line in the original.
type lineNumbers []int

// restore replaces the line numbers in the results by those of the user's file, from before it was converted.
func (numbers lineNumbers) restore(results []client.BulkResult) {
	for i, r := range results {
		if r.Line > 0 && r.Line <= len(numbers) {
			results[i].Line = numbers[r.Line-1]
		}
	}
}

func noteTitles(t console.Terminal, titles []string) {
	for _, title := range titles {
		t.Note("note: skipped as a title: %s\n", cli.Cell(title))
	}
}
