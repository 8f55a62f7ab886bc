package audit

import (
	"bytes"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/state/actors"
)

// prefilter rejects most records that a filter does not select by their bytes, which costs a fraction of decoding them. Each element has
// alternative texts in lower case, of which a selected record contains at least one.
type prefilter [][][]byte

func newPrefilter(f *filter) (p prefilter) {
	action, _, _ := strings.Cut(f.Action, ":")
	required := [][]string{f.objects, {action}, {f.Outcome}}
	if !actors.IsCalled(actors.Root, f.Actor) && !strings.EqualFold(f.Actor, anonymous) { // records have other names for these
		required = append(required, []string{f.Actor})
	}
	for _, texts := range required {
		if len(texts) == 0 || slices.ContainsFunc(texts, func(text string) bool { return text == "" || mayBeEscaped(text) }) {
			continue
		}
		alternatives := make([][]byte, len(texts))
		for i, text := range texts {
			alternatives[i] = []byte(strings.ToLower(text))
		}
		p = append(p, alternatives)
	}
	return p
}

// mayBeEscaped reports whether a text can look different in the JSON that Go writes.
func mayBeEscaped(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || strings.ContainsRune(`"\<>&`, r) })
}

func (p prefilter) rejects(line []byte) bool {
	return slices.ContainsFunc(p, func(alternatives [][]byte) bool {
		return !slices.ContainsFunc(alternatives, func(text []byte) bool { return bytes.Contains(line, text) })
	})
}
