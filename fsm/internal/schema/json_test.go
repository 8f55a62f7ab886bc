package schema

import (
	"bytes"
	"encoding/json"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

func TestQuotesAreJSON(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		s := rapid.OneOf(rapid.String(), rapid.Map(rapid.SliceOf(rapid.Byte()), func(b []byte) string { return string(b) })).Draw(t, "text")
		j := &JSON{}
		j.quote(s)
		var got string
		if err := json.Unmarshal(j.B, &got); err != nil || !utf8.Valid(j.B) || bytes.IndexByte(j.B, '\n') >= 0 {
			t.Fatalf("%q became %q: %v", s, j.B, err)
		}
		if want := string([]rune(s)); got != want {
			t.Fatalf("%q was read as %q", want, got)
		}
	})
}
