package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	maxIDBytes  = 255
	maxTapBytes = 15 // IFNAMSIZ without the NUL
	replacement = '\uFFFD'
)

// hidden reports whether a rune is not allowed in names: control characters, line separators, and marks that change the direction of the
// text around them. The list is written out because the tables of package unicode change between Go releases, and all builds must decide
// alike.
func hidden(r rune) bool {
	return r < 0x20 || r >= 0x7f && r <= 0x9f ||
		r == 0x200e || r == 0x200f || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

func checkText(field, s string, maxBytes int) *Error {
	switch {
	case len(s) > maxBytes:
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d bytes, at most %d are allowed", len(s), maxBytes)}
	case !utf8.ValidString(s):
		return &Error{CodeInvalid, field, "is not valid UTF-8"}
	case strings.ContainsFunc(s, hidden):
		return &Error{CodeInvalid, field, "has control characters"}
	}
	return nil
}

// checkNote is checkText for the field note, which may have several lines.
func checkNote(s string) *Error {
	return checkText("note", strings.ReplaceAll(s, "\n", " "), MaxNoteBytes)
}

func checkPublicNote(s string) *Error {
	return checkText("public_note", strings.ReplaceAll(s, "\n", " "), MaxNoteBytes)
}

func checkID(field, s string) *Error { return checkName(field, s, maxIDBytes, "._:-") }

// checkAccessName checks the name of a token or user, or the id of a session. Colons are not allowed: an actor is written as "user:ann", so
// a name with a colon could look like another actor.
func checkAccessName(field, s string) *Error { return checkName(field, s, MaxAccessNameBytes, "._@+-") }

// checkName allows letters, digits and the given marks.
func checkName(field, s string, limit int, marks string) *Error {
	switch {
	case s == "":
		return &Error{CodeInvalid, field, "is missing"}
	case len(s) > limit:
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d bytes, at most %d are allowed", len(s), limit)}
	}
	for _, c := range []byte(s) {
		if !alphanumeric(c) && strings.IndexByte(marks, c) < 0 {
			return &Error{CodeInvalid, field, quote(s) + " has characters other than A-Z a-z 0-9 " + strings.Join(strings.Split(marks, ""), " ")}
		}
	}
	return nil
}

func checkWord(field, s string) *Error {
	if len(s) > MaxReasonBytes {
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d bytes, at most %d are allowed", len(s), MaxReasonBytes)}
	}
	for _, c := range []byte(s) {
		if !alphanumeric(c) && c != '_' && c != '-' || c >= 'A' && c <= 'Z' {
			return &Error{CodeInvalid, field, quote(s) + " has characters other than a-z 0-9 _ -"}
		}
	}
	return nil
}

func checkTap(field, s string) *Error {
	if len(s) > maxTapBytes {
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d bytes, an interface name has at most %d", len(s), maxTapBytes)}
	}
	for _, c := range []byte(s) {
		if c <= ' ' || c >= 0x7f || c == '/' {
			return &Error{CodeInvalid, field, quote(s) + " is not an interface name"}
		}
	}
	return nil
}

func checkCount(field string, n, limit int) *Error {
	if n > limit {
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d elements, at most %d are allowed", n, limit)}
	}
	return nil
}

// checkRevision refuses an op that was meant for another revision of its object. If want is 0, the op is for any revision. An object that
// does not exist has revision 0, so every other want is refused.
func checkRevision(want, current uint64) *Error {
	if want != 0 && want != current {
		return &Error{CodeRevision, "if_revision",
			fmt.Sprintf("revision %d was expected, the object is at revision %d", want, current)}
	}
	return nil
}

// cleanName turns any bytes into a name that checkText accepts. The customer may choose the name of a guest, and every VM must get into the
// registry, whatever its name, so that it can be blocked.
func cleanName(s string) string {
	s = strings.ToValidUTF8(s, string(replacement))
	s = strings.Map(func(r rune) rune {
		if hidden(r) {
			return replacement
		}
		return r
	}, s)
	return cutText(s, MaxNameBytes)
}

// cutText shortens a text without leaving a part of a character at its end.
func cutText(s string, limit int) string {
	if len(s) > limit {
		return strings.ToValidUTF8(s[:limit], "")
	}
	return s
}

func alphanumeric(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

// quote formats foreign text for a message: escaped and cut to a readable length.
func quote(s string) string {
	const limit = 64
	if len(s) > limit {
		s = strings.ToValidUTF8(s[:limit], "") + "..."
	}
	return strconv.QuoteToASCII(s)
}

// oneLine shortens a note to one line for a message.
func oneLine(s string) string {
	const limit = 100
	line, _, more := strings.Cut(s, "\n")
	if len(line) > limit {
		line, more = strings.ToValidUTF8(line[:limit], ""), true
	}
	if more {
		line += "..."
	}
	return line
}

// listed joins the first texts of a list for a message, and says how many more there are.
func listed(all []string) string {
	const limit = 10 // enough to choose from
	if more := len(all) - limit; more > 0 {
		all = append(slices.Clone(all[:limit]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(all, ", ")
}

// first returns the first refusal; checks are listed in the order of the fields.
func first(errs ...*Error) *Error {
	if i := slices.IndexFunc(errs, func(e *Error) bool { return e != nil }); i >= 0 {
		return errs[i]
	}
	return nil
}
