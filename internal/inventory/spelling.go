package inventory

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/palisade/palisade/fsm"
)

// spelled matches an escape as Spell writes it, without the backslash.
var spelled = regexp.MustCompile(`^x[0-9A-F]{2}`)

// Spell returns a name or account from a hypervisor in UTF-8. A customer may have chosen the name, so it must not make the VM unreadable,
// and two different names must stay different. So each byte that is not UTF-8, from a system with an old code page, is escaped, for example
// as \xC8. If the name itself contains such an escape, its backslash becomes \x5C.
func Spell(name string) string { return string(spell([]byte(name), `\`)) }

// SpellJSON is Spell for the strings in a JSON document. It must run before the JSON decoder, which replaces all bytes that are not UTF-8
// by the same character.
func SpellJSON(document []byte) []byte { return spell(document, `\\`) }

// spell does the work of Spell for a text in which each backslash is written as the given text.
func spell(text []byte, backslash string) []byte {
	if utf8.Valid(text) && !bytes.Contains(text, []byte(backslash+"x")) {
		return text
	}
	out := make([]byte, 0, 2*len(text))
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && n == 1:
			out = fmt.Appendf(out, "%sx%02X", backslash, text[0])
		case bytes.HasPrefix(text, []byte(backslash)):
			n = len(backslash)
			out = append(out, backslash...)
			if spelled.Match(text[n:]) {
				out = append(out, "x5C"...)
			}
		default:
			out = append(out, text[:n]...)
		}
		text = text[n:]
	}
	return out
}

// shorten returns a name that fits into the registry. The end of a longer name is replaced by a hash of the whole name, so that names which
// begin alike stay different.
func shorten(name string) string {
	if len(name) <= fsm.MaxNameBytes {
		return name
	}
	hash := fmt.Sprintf("~%x", sha256.Sum256([]byte(name)))[:13]
	return strings.ToValidUTF8(name[:fsm.MaxNameBytes-len(hash)], "") + hash
}
