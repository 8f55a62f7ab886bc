package forms

import (
	"net/netip"
	"strings"
	"unicode/utf8"
)

// encodingHints is a List whose refusals say if their text is not UTF-8. The byte at fault is often invisible, like the no-break space
// of Windows-1252.
type encodingHints struct{ List }

// Add implements List.
func (l encodingHints) Add(line int, text string, prefixes []netip.Prefix) error {
	if prefixes == nil && !utf8.ValidString(text) {
		return l.Refuse(line, text, "")
	}
	return l.List.Add(line, text, prefixes)
}

// Refuse implements List.
func (l encodingHints) Refuse(line int, text, why string) error {
	if !utf8.ValidString(text) {
		why = strings.TrimPrefix(why+", and is not UTF-8; save the text as UTF-8", ", and ")
	}
	return l.List.Refuse(line, text, why)
}
