package logs

import (
	"bytes"
	"regexp"
	"slices"
)

// Scrubber removes secrets from text. It recognizes Palisade's own secrets by their prefixes, and others by the text before them, for
// example in URLs and headers. It is only a second protection, because nothing should log secrets. It is safe for concurrent use.
type Scrubber struct{ forms []form }

// form is the pattern of one kind of secret.
type form struct {
	hints []string // in lower case; a text with none of them is not searched
	find  *regexp.Regexp
}

// NewScrubber compiles the forms.
func NewScrubber() *Scrubber {
	s := &Scrubber{}
	add := func(find string, hints ...string) { // text in the groups of find is kept
		s.forms = append(s.forms, form{hints, regexp.MustCompile(find)})
	}
	add(`\b(plt_|pls_|pjt1\.)[A-Za-z0-9_-]{8,}`, "plt_", "pls_", "pjt1.")                                 // API tokens, sessions, join tokens
	add(`(?i)\b((?:bearer|basic)\s+)[A-Za-z0-9._~+/=-]{8,}`, "bearer", "basic")                           // of the Authorization header
	add(`([a-z][a-z0-9+.-]*://)[^/?#@\s"']+(@)`, "://")                                                   // user and password of a URL
	add(`([a-z][a-z0-9+.-]*://[^\s"'?]+\?)[^\s"'#]+`, "://")                                              // a URL's query, which can have keys
	add(`(?i)((?:password|passwd|secret|api_?key|access_?token)\\?["']?\s*[=:]\s*\\?["']?)[^\s"',;}\\]+`, // assignments
		"passw", "secret", "api", "access")
	add(`(__Host-palisade[a-z-]*=)[^;\s"]+`, "__host-") // sessions
	add(`(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^-]*`, "private key")
	add(`(AGE-SECRET-KEY-1)[A-Z0-9]+`, "age-secret")
	add(`(\$argon2id?\$)[^\s"]+`, "$argon2") // the hash of a password
	return s
}

// Scrub returns the text without secrets. It does not change the slice that it is given.
func (s *Scrubber) Scrub(text []byte) []byte {
	small := bytes.ToLower(text)
	for _, f := range s.forms {
		if slices.ContainsFunc(f.hints, func(h string) bool { return bytes.Contains(small, []byte(h)) }) {
			text = f.find.ReplaceAll(text, []byte("${1}…${2}"))
		}
	}
	return text
}
