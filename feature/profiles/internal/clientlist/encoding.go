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

	"github.com/palisade/palisade/internal/util/text"
)

const (
	maxFileBytes = 64 << 20

	usualEncodings = "--encoding windows-1252 for Western European text, or --encoding windows-1251 for Cyrillic"
)

// decode returns a file's text in UTF-8. Unicode is read as such even if an encoding is named, because decoding it again would garble it.
func decode(in io.Reader, encodingName string) (string, error) {
	legacy := findEncoding(encodingName)
	if legacy == nil && encodingName != "" {
		return "", fmt.Errorf("the encoding %q is unknown; use for example %s", encodingName, usualEncodings)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxFileBytes {
		return "", fmt.Errorf("it has more than %d MiB", maxFileBytes>>20)
	}
	content, err := readText(data)
	wrong, notUnicode := errors.AsType[*text.EncodingError](err)
	switch {
	case !notUnicode, wrong.Byte == 0: // no legacy encoding has zero bytes
		return content, err
	case legacy == nil:
		return "", fmt.Errorf("line %d is not UTF-8; name the file's encoding: %s", wrong.Line, usualEncodings)
	}
	data, err = legacy.NewDecoder().Bytes(data)
	if err != nil || bytes.ContainsRune(data, utf8.RuneError) {
		return "", fmt.Errorf("it is not text in the encoding %s", encodingName)
	}
	return readText(data)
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
