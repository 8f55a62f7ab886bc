// Package text reads text as people and programs save it: with a byte-order mark, in UTF-16, and with the line ends of Windows.
package text

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	encoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// EncodingError is the error for text in an encoding that can't be recognized, such as a code page of Windows.
type EncodingError struct {
	Line int // from 1
	Byte byte
}

// Error implements error.
func (e *EncodingError) Error() string {
	if e.Byte == 0 {
		return fmt.Sprintf("line %d has a zero byte, so this is not text in UTF-8; save it as UTF-8", e.Line)
	}
	return fmt.Sprintf("line %d has the byte 0x%X, which is not UTF-8; save the text as UTF-8", e.Line, e.Byte)
}

// NewReader returns the text of r in UTF-8, without a byte-order mark and with LF at the end of each line. UTF-16 is read if it has a
// byte-order mark or begins with an ASCII character. Bytes that are not UTF-8 end the text with an EncodingError: a decoder would replace
// them, and two names could become the same.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r), strict: true, line: 1} }

// NewLenientReader is like NewReader but keeps bytes that are not UTF-8. It is for names that customers choose, which must not make a whole
// file unreadable.
func NewLenientReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r), line: 1} }

// Bytes returns b as NewReader would read it. It also removes no-break spaces and invisible characters around lines, because parsers
// refuse them. The result is b itself if there is nothing to change.
func Bytes(b []byte) ([]byte, error) {
	if err := kindOf(b); err != nil {
		return nil, err
	}
	if !utf8.Valid(b) || bytes.IndexByte(b, '\r') >= 0 || bytes.IndexByte(b, 0) >= 0 || bytes.HasPrefix(b, []byte("\ufeff")) {
		var err error
		if b, err = io.ReadAll(NewReader(bytes.NewReader(b))); err != nil {
			return nil, err
		}
	}
	return TrimLines(b), nil
}

// ReadFile reads a whole file like Bytes.
func ReadFile(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if b, err = Bytes(b); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// Trim removes white space and invisible characters around a value, such as a no-break space or a byte-order mark that was copied with it.
func Trim(s string) string { return strings.TrimFunc(s, unseen) }

// TrimBytes is Trim for bytes.
func TrimBytes(b []byte) []byte { return bytes.TrimFunc(b, unseen) }

func unseen(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// TrimLines removes white space and invisible characters around each line, if some of them are not ASCII. Parsers of JSON, TOML and PEM do
// not accept a no-break space as white space.
func TrimLines(b []byte) []byte {
	odd := func(r rune) bool { return r >= utf8.RuneSelf && unseen(r) }
	if isASCII(b) || bytes.IndexFunc(b, odd) < 0 {
		return b
	}
	out := make([]byte, 0, len(b))
	for line := range bytes.Lines(b) {
		text, ended := bytes.CutSuffix(line, []byte{'\n'})
		inner := TrimBytes(text)
		if i := bytes.Index(text, inner); bytes.IndexFunc(text[:i], odd) >= 0 || bytes.IndexFunc(text[i+len(inner):], odd) >= 0 {
			text = inner
		}
		if out = append(out, text...); ended {
			out = append(out, '\n')
		}
	}
	return out
}

func isASCII(b []byte) bool {
	for _, c := range b {
		if c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

type reader struct {
	in      io.Reader
	strict  bool
	begun   bool
	line    int
	cr      bool   // the last byte was CR, so an LF belongs to the same line end
	partial []byte // of a character whose other bytes are still to come
	err     error
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if !r.begun {
		r.begun = true
		r.err = r.begin()
	}
	for r.err == nil && len(p) > 0 {
		var n int
		n, r.err = r.in.Read(p)
		n = r.lineEnds(p[:n])
		if r.strict {
			n = r.check(p[:n])
			if errors.Is(r.err, io.EOF) && len(r.partial) > 0 {
				r.err = &EncodingError{r.line, r.partial[0]}
			}
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, r.err
}

// begin skips a byte-order mark, and decodes UTF-16. If the file is not text, the error names its type.
func (r *reader) begin() error {
	in := r.in.(*bufio.Reader) //nolint:forcetypeassert // as New has made it
	head, _ := in.Peek(8)
	if err := kindOf(head); err != nil {
		return err
	}
	mark, err := in.Peek(3)
	switch {
	case bytes.HasPrefix(mark, []byte("\xff\xfe")), bytes.HasPrefix(mark, []byte("\xfe\xff")):
		r.in = transform.NewReader(in, encoding.UTF16(encoding.BigEndian, encoding.ExpectBOM).NewDecoder())
	case len(mark) > 1 && mark[0] != 0 && mark[1] == 0: // no text in UTF-8 has zero bytes
		r.in = transform.NewReader(in, encoding.UTF16(encoding.LittleEndian, encoding.IgnoreBOM).NewDecoder())
	case len(mark) > 1 && mark[0] == 0 && mark[1] != 0:
		r.in = transform.NewReader(in, encoding.UTF16(encoding.BigEndian, encoding.IgnoreBOM).NewDecoder())
	case string(mark) == "\ufeff":
		_, err = in.Discard(len(mark))
	}
	if errors.Is(err, io.EOF) { // the text is shorter than a mark
		return nil
	}
	return err
}

// lineEnds turns CR LF and CR into LF, in place, and returns the number of remaining bytes.
func (r *reader) lineEnds(b []byte) int {
	if !r.cr && bytes.IndexByte(b, '\r') < 0 {
		return len(b)
	}
	out := b[:0]
	for _, c := range b {
		switch {
		case c == '\n' && r.cr:
			r.cr = false
			continue
		case c == '\r':
			out = append(out, '\n')
		default:
			out = append(out, c)
		}
		r.cr = c == '\r'
	}
	return len(out)
}

// check returns the number of bytes before the first one that is not UTF-8, and sets the error for that one.
func (r *reader) check(b []byte) int {
	done := 0
	for len(r.partial) > 0 && done < len(b) && !utf8.FullRune(r.partial) {
		r.partial = append(r.partial, b[done])
		done++
	}
	if utf8.FullRune(r.partial) {
		if c, size := utf8.DecodeRune(r.partial); c == utf8.RuneError && size == 1 {
			return r.refuse(b, 0, r.partial[0])
		}
		r.partial = r.partial[:0]
	}
	rest := b[done:]
	if bytes.IndexByte(rest, 0) < 0 && utf8.Valid(rest) {
		r.line += bytes.Count(rest, []byte{'\n'})
		return len(b)
	}
	for i := 0; i < len(rest); {
		c, size := utf8.DecodeRune(rest[i:])
		switch {
		case c == 0, c == utf8.RuneError && size == 1 && utf8.FullRune(rest[i:]):
			return r.refuse(b, done+i, rest[i])
		case c == utf8.RuneError && size == 1:
			r.partial = append(r.partial, rest[i:]...)
			return len(b)
		case c == '\n':
			r.line++
		}
		i += size
	}
	return len(b)
}

func (r *reader) refuse(b []byte, at int, c byte) int {
	r.err = &EncodingError{r.line, c}
	return len(b[:at])
}
