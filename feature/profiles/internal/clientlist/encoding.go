package clientlist

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/palisade/palisade/internal/util/text"
)

const (
	maxFileBytes = 64 << 20

	usualEncodings = "--encoding windows-1252 for Western European text, or --encoding windows-1251 for Cyrillic"
)

// decode returns a file's text in UTF-8. A byte-order mark overrides the named encoding.
func decode(in io.Reader, encodingName string) (string, error) {
	named := findEncoding(encodingName)
	if named == nil && encodingName != "" {
		return "", fmt.Errorf("the encoding %q is unknown; use for example %s", encodingName, usualEncodings)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxFileBytes {
		return "", fmt.Errorf("it has more than %d MiB", maxFileBytes>>20)
	}
	if named != nil {
		return readNamed(data, named, encodingName)
	}
	content, err := readText(data)
	if wrong, ok := errors.AsType[*text.EncodingError](err); ok && !wrong.ZeroByte {
		return "", fmt.Errorf("line %d is not UTF-8; name the file's encoding: %s", wrong.Line, usualEncodings)
	}
	return content, err
}

func readNamed(data []byte, named encoding.Encoding, name string) (string, error) {
	// A code page accepts any bytes, so it would silently garble the names in a file that is UTF-8.
	asUTF8, errUTF8 := readText(data)
	if _, ok := errors.AsType[*text.KindError](errUTF8); ok {
		return "", errUTF8
	}
	decoded, _, err := transform.Bytes(unicode.BOMOverride(named.NewDecoder()), data)
	if err != nil || errUTF8 != nil && bytes.ContainsRune(decoded, utf8.RuneError) {
		return "", fmt.Errorf("it is not text in the encoding %s", name)
	}
	content, err := readText(decoded)
	if errUTF8 == nil && content != asUTF8 {
		return "", fmt.Errorf("it is valid UTF-8, which the encoding %s would garble; leave out --encoding", name)
	}
	return content, err
}

func readText(data []byte) (string, error) {
	// mysql -B escapes only the LF of a cell's CR LF. The CR would end the row.
	data = bytes.ReplaceAll(data, []byte("\r\\n"), []byte(` \n`))
	content, err := io.ReadAll(text.NewReader(bytes.NewReader(data)))
	return string(content), err
}

// findEncoding returns nil for an unknown name. Only the first index knows cp1251, and only the second the code pages of MS-DOS.
func findEncoding(label string) encoding.Encoding {
	if e, err := htmlindex.Get(label); err == nil {
		return e
	}
	e, _ := ianaindex.IANA.Encoding(label)
	return e
}
