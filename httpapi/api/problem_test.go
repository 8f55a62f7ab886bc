package api

import (
	"testing"
)

// TestNamesAreShownAsTheyAre: a refusal must say Иван, not \u0418\u0432\u0430\u043d.
func TestNamesAreShownAsTheyAre(t *testing.T) {
	t.Parallel()
	for escaped, want := range map[string]string{
		`there is no user "\u0418\u0432\u0430\u043d"`: `there is no user "Иван"`,
		`"a\\u0418" and "\u202e" and "\U0001f9d1"`:    `"a\u0418" and "\u202e" and "🧑"`,
	} {
		if got := Readable(escaped); got != want {
			t.Errorf("%s became %s, want %s", escaped, got, want)
		}
	}
}
