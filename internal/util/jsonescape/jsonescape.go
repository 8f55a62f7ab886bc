// Package jsonescape makes JSON safe to print. JSON requires escapes only for the control characters of ASCII, but terminals also obey
// the C1 controls, and the marks that change the direction of text.
package jsonescape

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"
)

// isControl must never change, because exported audit logs are verified with it.
func isControl(r rune) bool {
	return r >= 0x80 && r <= 0x9f || r == 0x200e || r == 0x200f || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

// Append appends a document to out, with escapes for these characters. Its meaning stays the same.
func Append(out, document []byte) []byte {
	for {
		i := bytes.IndexFunc(document, isControl)
		if i < 0 {
			return append(out, document...)
		}
		r, size := utf8.DecodeRune(document[i:])
		out, document = fmt.Appendf(append(out, document[:i]...), `\u%04x`, r), document[i+size:]
	}
}

// Undo returns the document that Append was given, provided that it had no escapes for these characters.
func Undo(document []byte) []byte {
	const escapeBytes = len(`\u0000`)
	if !bytes.Contains(document, []byte(`\u`)) {
		return document
	}
	out := make([]byte, 0, len(document))
	for {
		i := bytes.IndexByte(document, '\\')
		if i < 0 || len(document)-i < escapeBytes {
			return append(out, document...)
		}
		code, err := strconv.ParseUint(string(document[i+2:i+escapeBytes]), 16, 16)
		if document[i+1] == 'u' && err == nil && isControl(rune(code)) {
			out, document = utf8.AppendRune(append(out, document[:i]...), rune(code)), document[i+escapeBytes:]
		} else { // the next character may be a backslash, which begins no escape
			out, document = append(out, document[:i+2]...), document[i+2:]
		}
	}
}

// Writer escapes what a json.Encoder writes. A call of Write must not end within a character.
type Writer struct{ To io.Writer }

// Write implements io.Writer.
func (w Writer) Write(document []byte) (int, error) {
	if _, err := w.To.Write(Append(nil, document)); err != nil {
		return 0, err
	}
	return len(document), nil
}
