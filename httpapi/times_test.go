package httpapi

import (
	"io"
	"regexp"
	"testing"

	"github.com/palisade/palisade/httpapi/api"
)

func TestTimesHaveNineDecimals(t *testing.T) {
	f := api.TimeFields{"at": true}
	for in, want := range map[string]string{
		`{"at":"2026-01-02T03:04:05Z"}`:                       `{"at":"2026-01-02T03:04:05.000000000Z"}`,
		`{"at":"2026-01-02T03:04:05.5Z","n":1}`:               `{"at":"2026-01-02T03:04:05.500000000Z","n":1}`,
		`{"at":"2026-01-02T03:04:05.123456789Z"}`:             `{"at":"2026-01-02T03:04:05.123456789Z"}`,
		`{"note":"2026-01-02T03:04:05Z"}`:                     `{"note":"2026-01-02T03:04:05Z"}`,
		`{"note":"\"at\":\"2026-01-02T03:04:05Z"}`:            `{"note":"\"at\":\"2026-01-02T03:04:05Z"}`,
		`{"at":"XYZ","b":"Z"}`:                                `{"at":"XYZ","b":"Z"}`,
		`Z"`:                                                  `Z"`,
		`{"at":"2026-01-02T03:04:05Z","at":"2026-01-02T03Z"}`: `{"at":"2026-01-02T03:04:05.000000000Z","at":"2026-01-02T03Z"}`,
	} {
		if got := string(f.Fill([]byte(in))); got != want {
			t.Errorf("%s became %s", in, got)
		}
	}
	s := newServer(t, newFleet(t))
	const body = `{"target":{"prefix":"203.0.113.9"},"ends_at":"2090-01-01T00:00:00Z","note":"2026-01-02T03:04:05Z"}`
	res := s.do(t, request{method: "POST", path: "/v1/blocks", body: body})
	b, _ := io.ReadAll(res.Body)
	want := regexp.MustCompile(`"note":"2026-01-02T03:04:05Z".*"created_at":"[^"]*\.\d{9}Z","ends_at":"2090-01-01T00:00:00\.000000000Z"`)
	if !want.Match(b) {
		t.Errorf("%s", b)
	}
}
