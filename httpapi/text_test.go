package httpapi

import (
	"net/http"
	"testing"

	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// TestNamesAreShownAsTheyAre: a refusal must say Иван, not \u0418\u0432\u0430\u043d.
func TestNamesAreShownAsTheyAre(t *testing.T) {
	t.Parallel()
	for escaped, want := range map[string]string{
		`there is no user "\u0418\u0432\u0430\u043d"`: `there is no user "Иван"`,
		`"a\\u0418" and "\u202e" and "\U0001f9d1"`:    `"a\u0418" and "\u202e" and "🧑"`,
	} {
		if got := api.Readable(escaped); got != want {
			t.Errorf("%s became %s, want %s", escaped, got, want)
		}
	}
}

// TestAQuotedKeyIsTheSameKey: some programs send the key in quotation marks. Their retry must not have a second effect.
func TestAQuotedKeyIsTheSameKey(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	s := newServer(t, f)
	for _, key := range []string{"k1", `"k1"`} { // the second is a replay
		decode[wire.Block](t, s.do(t, request{method: http.MethodPost, path: "/v1/blocks", body: `{"target":{"prefix":"203.0.113.7"}}`,
			header: map[string]string{"Idempotency-Key": key}}), 201)
	}
	if n := f.View().CountBlocks(); n != 1 {
		t.Errorf("%d blocks", n)
	}
}
