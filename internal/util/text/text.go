// Package text reads text as people and programs save it: in UTF-8, in UTF-16 with a byte-order mark, and with the line ends of Windows.
// It never guesses an encoding.
package text

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	unicodeenc "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// EncodingError is the error for text that is not UTF-8 and has no byte-order mark, such as text in a code page of Windows.
type EncodingError struct {
	Line     int  // from 1
	ZeroByte bool // no text in UTF-8 or in a code page has one
}

// Error implements error.
func (e *EncodingError) Error() string {
	if e.ZeroByte {
		return fmt.Sprintf("line %d has a zero byte; save the text as UTF-8, or as UTF-16 with a byte-order mark", e.Line)
	}
	return fmt.Sprintf("line %d is not UTF-8; save the text as UTF-8", e.Line)
}

// NewReader returns the text of r in UTF-8, without a byte-order mark and with LF at the end of each line. UTF-16 is read if it has a
// byte-order mark. Zero bytes and bytes that are not UTF-8 end the text with an EncodingError: a decoder would replace them, and two names
// could become the same.
func NewReader(r io.Reader) io.Reader { return newReader(r, encoding.UTF8Validator, math.MaxInt) }

// NewLenientReader is like NewReader but keeps bytes that are not UTF-8. It is for comments, and for names that customers choose, which
// must not make a whole file unreadable. For that reason it refuses zero bytes only in the first two lines. That is enough to refuse
// UTF-16 without a mark, which has one in each line end.
func NewLenientReader(r io.Reader) io.Reader { return newReader(r, transform.Nop, 2) }

// NewLogReader is like NewLenientReader but keeps all zero bytes. Rotated logs can begin with them, and attackers can have them logged.
func NewLogReader(r io.Reader) io.Reader { return newReader(r, transform.Nop, 0) }

func newReader(r io.Reader, validator transform.Transformer, zeroFreeLines int) io.Reader {
	raw := bufio.NewReader(r)
	// The validator comes second, because BOMOverride skips its fallback after the mark of UTF-8.
	decoded := transform.NewReader(raw, transform.Chain(unicodeenc.BOMOverride(transform.Nop), validator))
	return &reader{raw: raw, decoded: decoded, zeroFreeLines: zeroFreeLines}
}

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
func Trim(s string) string {
	if s = strings.TrimSpace(s); s == "" || s[0] < utf8.RuneSelf && s[len(s)-1] < utf8.RuneSelf {
		return s // most cells of large tables; searching Unicode's tables is slow
	}
	return strings.TrimFunc(s, unseen)
}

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

// reader unifies the line ends of decoded text, and gives errors their line.
type reader struct {
	raw           *bufio.Reader
	decoded       io.Reader
	zeroFreeLines int  // how many lines at the beginning must have no zero byte
	line          int  // 0 before the first Read
	cr            bool // the last byte was CR, so an LF belongs to the same line end
	err           error
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.line == 0 {
		r.line = 1
		r.err = checkKind(r.raw)
	}
	for r.err == nil && len(p) > 0 {
		var n int
		n, r.err = r.decoded.Read(p)
		n = r.lineEnds(p[:n])
		if beforeZero, _, found := bytes.Cut(p[:n], []byte{0}); found {
			if line := r.line + bytes.Count(beforeZero, []byte{'\n'}); line <= r.zeroFreeLines {
				r.err = &EncodingError{Line: line, ZeroByte: true}
				break
			}
		}
		r.line += bytes.Count(p[:n], []byte{'\n'})
		if errors.Is(r.err, encoding.ErrInvalidUTF8) {
			r.err = &EncodingError{Line: r.line}
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, r.err
}

// checkKind returns a KindError if a file is not text, or the error of reading its first bytes.
func checkKind(file *bufio.Reader) error {
	head, err := file.Peek(8)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return cmp.Or(kindOf(head), err)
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
