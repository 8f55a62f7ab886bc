package texttest

import (
	"bytes"
	"compress/gzip"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// Variant is a sample as some program saves it.
type Variant struct {
	Name string
	Text string
	// Cause is a part of the error with which a reader may refuse the variant. If it is empty, the variant must be read.
	Cause string
}

// notUTF8 is the Cause of variants in other encodings. A reader can't tell these encodings apart, so its error can only ask for UTF-8.
const notUTF8 = "UTF-8"

// Saved returns a sample as editors, spreadsheets and transfers save it, whatever it contains.
func Saved(sample string) []Variant {
	const mark = "\ufeff"
	windows := strings.ReplaceAll(sample, "\n", "\r\n")
	first, rest, _ := strings.Cut(sample, "\n")
	out := []Variant{
		{Name: "byte-order mark", Text: mark + sample},
		{Name: "Windows line ends", Text: windows},
		{Name: "Windows line ends and byte-order mark", Text: mark + windows},
		{Name: "old Mac line ends", Text: strings.ReplaceAll(sample, "\n", "\r")},
		{Name: "two kinds of line ends", Text: first + "\r\n" + rest},
		{Name: "no line end at the end", Text: strings.TrimSuffix(sample, "\n")},
		{Name: "empty lines above", Text: "\n\n" + sample},
		{Name: "empty lines below", Text: sample + "\n\n"},
		{Name: "a line of spaces below", Text: sample + "   \n"},
		{Name: "UTF-16, little-endian", Text: utf16(windows, unicode.LittleEndian, unicode.UseBOM)},
		{Name: "UTF-16, big-endian", Text: utf16(windows, unicode.BigEndian, unicode.UseBOM)},
		{Name: "UTF-16, little-endian, no mark", Text: utf16(sample, unicode.LittleEndian, unicode.IgnoreBOM), Cause: notUTF8},
		{Name: "UTF-16, big-endian, no mark", Text: utf16(sample, unicode.BigEndian, unicode.IgnoreBOM), Cause: notUTF8},
		{Name: "Windows-1251", Text: encode(sample, charmap.Windows1251), Cause: notUTF8},
		{Name: "Latin-1", Text: encode(strings.ReplaceAll(sample, Name, "Müller"), charmap.ISO8859_1), Cause: notUTF8},
	}
	for name, space := range map[string]string{"spaces": "  ", "tabs": "\t", "no-break spaces": "\u00a0", "zero-width spaces": "\u200b"} {
		out = append(out, Variant{Name: name + " at the ends of lines", Text: strings.ReplaceAll(sample, "\n", space+"\n")})
	}
	return out
}

// Joined returns two halves of a sample in one file, each saved with a byte-order mark.
func Joined(sample string) Variant {
	lines := strings.SplitAfter(sample, "\n")
	half := len(lines) / 2
	return Variant{Name: "two files joined", Text: "\ufeff" + strings.Join(lines[:half], "") + "\ufeff" + strings.Join(lines[half:], "")}
}

// Packed returns a sample packed with gzip.
func Packed(sample string) Variant {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(sample)) // a Buffer has no errors
	_ = z.Close()
	return Variant{Name: "gzip", Text: b.String()}
}

// Table returns rows as spreadsheets save them. The first row has the names of the columns.
func Table(rows [][]string) []Variant {
	semicolons, tabs := join(rows, ";", false), join(rows, "\t", false)
	empty := strings.Repeat(",", len(rows[0])-1) + "\n"
	commas := join(rows, ",", false)
	names, data, _ := strings.Cut(commas, "\n")
	reversed, longer := make([][]string, len(rows)), make([][]string, len(rows))
	for i, row := range rows {
		longer[i] = append(append([]string{}, row...), "")
		for _, cell := range row {
			reversed[i] = append([]string{cell}, reversed[i]...)
		}
	}
	return []Variant{
		{Name: "commas", Text: commas},
		{Name: "semicolons", Text: semicolons},
		{Name: "tabs", Text: tabs},
		{Name: "Excel's Unicode text", Text: utf16(strings.ReplaceAll(tabs, "\n", "\r\n"), unicode.LittleEndian, unicode.UseBOM)},
		{Name: "every cell in quotation marks", Text: join(rows, ",", true)},
		{Name: "every cell in quotation marks, semicolons", Text: join(rows, ";", true)},
		{Name: "a space after each separator", Text: join(rows, ", ", false)},
		{Name: "the separator in a line above", Text: "sep=;\n" + semicolons},
		{Name: "an empty column at the end", Text: join(longer, ";", false)},
		{Name: "columns in reverse", Text: join(reversed, ",", false)},
		{Name: "names in capitals", Text: strings.ToUpper(names) + "\n" + data},
		{Name: "a title above", Text: "Blocked networks" + empty + empty + commas},
		{Name: "a title and its date above", Text: "Blocked networks\nAs of 24.12.2026 09:05:03\n\n" + commas},
		{Name: "an empty row in the middle", Text: names + "\n" + empty + data},
		{Name: "empty rows below", Text: commas + empty + empty},
	}
}

// join writes rows with a separator. Cells with a separator, a quotation mark or a line break are in quotation marks, as RFC 4180 has it.
func join(rows [][]string, separator string, quote bool) string {
	var b strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				b.WriteString(separator)
			}
			if quote || strings.ContainsAny(cell, separator+"\"\n") {
				cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
			b.WriteString(cell)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func utf16(s string, order unicode.Endianness, mark unicode.BOMPolicy) string {
	return encode(s, unicode.UTF16(order, mark))
}

// encode replaces characters that an encoding does not have, as editors do.
func encode(s string, to encoding.Encoding) string {
	out, _ := encoding.ReplaceUnsupported(to.NewEncoder()).String(s)
	return out
}
