// Package listfile reads a file of addresses in any form that lists accept, for lists and for the commands that block many addresses.
package listfile

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/compressed"
	"github.com/palisade/palisade/internal/util/jsonstream"
	"github.com/palisade/palisade/internal/util/networks/forms"
	"github.com/palisade/palisade/internal/util/text"
)

// Read passes the entries of a list to p. The list can be in any form that we accept, also compressed with gzip. maxBytes limits its
// uncompressed size. The text is read as a stream, because a large list would take much memory as text.
func Read(p forms.List, r io.Reader, maxBytes uint64, column string) error {
	plain, err := Unpack(r, maxBytes)
	if err != nil {
		return err
	}
	// Addresses have the same bytes in all common encodings, so comments that are not in UTF-8 do no harm.
	b := bufio.NewReader(text.NewLenientReader(plain))
	if isOwnForm(b) {
		return readJSON(p, b)
	}
	if forms.IsDocument(b) {
		return plainly(forms.ReadDocument(b, column, p))
	}
	return forms.Read(b, column, p)
}

var ownForm = regexp.MustCompile(`^\{[^"]*"prefixes"[^"\[{]*\[[^"\[{]*["\]]`)

// isOwnForm reports whether a text is {"prefixes":["…"]}, the form of the API.
func isOwnForm(r *bufio.Reader) bool {
	head, _ := r.Peek(256)
	return ownForm.Match(text.TrimBytes(head))
}

// DocumentError says why a text is not {"prefixes":[…]}.
type DocumentError struct{ error }

// Unwrap returns the error without the type.
func (e *DocumentError) Unwrap() error { return e.error }

// readJSON reads {"prefixes":[…]} one entry at a time.
func readJSON(p forms.List, text io.Reader) error {
	d := jsonstream.NewDecoder(text)
	for _, want := range []any{json.Delim('{'), "prefixes", json.Delim('[')} {
		got, err := d.Token()
		if err == nil && got != want {
			err = fmt.Errorf("%v where %v belongs", got, want)
		}
		if err != nil {
			return &DocumentError{plainly(err)}
		}
	}
	for n := 1; d.More(); n++ {
		var entry string
		if err := d.Decode(&entry); err != nil {
			return &DocumentError{fmt.Errorf("entry %d: %w", n, plainly(err))}
		}
		if err := p.Add(n, entry, nil); err != nil {
			return err
		}
	}
	for _, want := range []json.Delim{']', '}'} {
		if got, err := d.Token(); err != nil || got != want {
			return &DocumentError{fmt.Errorf("no %q at the end", want)}
		}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return &DocumentError{errors.New("there is more after its end")}
	}
	return nil
}

// plainly replaces misleading errors of the JSON decoder. Of a character that is not ASCII, the decoder shows only the first byte: a
// no-break space appears as 'Â'. From Go 1.27, it shows an escape sequence instead.
func plainly(err error) error {
	var wrong *json.SyntaxError
	notASCII := func(r rune) bool { return r > unicode.MaxASCII }
	if !errors.As(err, &wrong) || !strings.ContainsFunc(wrong.Error(), notASCII) && !strings.Contains(wrong.Error(), `character '\u`) {
		return err
	}
	return fmt.Errorf("near byte %d, a no-break space or another character that is not ASCII stands outside of quotation marks", wrong.Offset)
}

// Unpack returns the text of r, which may be compressed with gzip. The returned reader fails with ErrTooLarge if this text is longer than
// maxBytes.
func Unpack(r io.Reader, maxBytes uint64) (io.Reader, error) {
	b := bufio.NewReader(r)
	text, err := compressed.Gunzip(b)
	if err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	if z, ok := text.(*gzip.Reader); ok {
		text = &packed{z, b}
	}
	return &bounded{from: text, left: int64(min(maxBytes, fsm.MaxListBytes))}, nil
}

// packed is a gzip file that is decompressed while it is read.
type packed struct {
	*gzip.Reader
	from *bufio.Reader
}

// Read returns a clear error if the gzip file is cut off. Package gzip returns io.ErrUnexpectedEOF for that and for a broken connection.
// Only in the first case does the compressed text end with io.EOF.
func (p *packed) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		if _, end := p.from.Peek(1); errors.Is(end, io.EOF) {
			err = errors.New("the gzip file is cut off: its end is missing; download it again")
		}
	}
	return n, err
}

// ErrTooLarge is returned for a text that is longer than maxBytes.
var ErrTooLarge = errors.New("it is larger than the limit of the source (max_bytes)")

// bounded returns an error if the text has more than left bytes. io.LimitReader would end the text there, and a part of a list would
// replace the whole list.
type bounded struct {
	from io.Reader
	left int64
}

func (b *bounded) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return 0, ErrTooLarge
	}
	return n, err
}
