package text_test

import (
	"testing"

	"github.com/palisade/palisade/internal/util/text"
)

func TestOneLine(t *testing.T) {
	for given, want := range map[string]string{
		"a\nb\tc\u2028d": "a b c d", "\x1b[2J\r": "?[2J?", "a\u202egpj.exe": "a?gpj.exe", "a\u200bb": "a?b", "a\xffb": "a?b",
		"сайт 👩\u200d💻": "сайт 👩\u200d💻",
	} {
		if got := text.OneLine(given, '?'); got != want {
			t.Errorf("%q is shown as %q, want %q", given, got, want)
		}
	}
}

func TestFirstFewLeavesItsListAlone(t *testing.T) {
	list := []string{"a", "b", "c", "d"}
	if got := text.FirstFew(list, 2, ", "); got != "a, b, and 2 more" || list[2] != "c" {
		t.Errorf("got %q of %q", got, list)
	}
	if got := text.FirstFew(list, 4, "; "); got != "a; b; c; d" {
		t.Errorf("got %q", got)
	}
}
