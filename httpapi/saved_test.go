package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

// Bulk files come from billing programs and spreadsheets, and other bodies from editors. The server must understand every form in which
// these save a text.
func TestBodiesAreReadHoweverTheyWereSaved(t *testing.T) {
	const sample = `{"target":{"account":"` + texttest.Name + `"},"reason":"unpaid"}` + "\n" +
		`{"add":{"target":{"prefix":"203.0.113.5"}}}` + "\n"
	texttest.Case[string]{Sample: sample, Want: texttest.Name + " 203.0.113.5", Read: func(text string) (string, error) {
		s := newServer(t, newFleet(t))
		res := s.do(t, request{method: http.MethodPost, path: "/v1/blocks/bulk", body: text,
			header: map[string]string{"Content-Type": "application/jsonl"}})
		if res.StatusCode != http.StatusOK {
			return "", errors.New(decode[wire.Problem](t, res, http.StatusUnsupportedMediaType).Detail)
		}
		var blocked []string
		for d := json.NewDecoder(res.Body); d.More(); {
			var r wire.BulkResult
			if err := d.Decode(&r); err != nil {
				t.Fatal(err)
			}
			if r.Problem != nil {
				return "", errors.New(r.Problem.Detail)
			}
			blocked = append(blocked, r.Block.Target.Account+r.Block.Target.Prefix)
		}
		return strings.Join(blocked, " "), nil
	}}.Check(t, texttest.Joined(sample))

	const body = "{\n  \"target\": {\"account\": \"" + texttest.Name + "\"},\n  \"reason\": \"unpaid\"\n}\n"
	texttest.Case[string]{Sample: body, Want: texttest.Name, Read: func(text string) (string, error) {
		res := newServer(t, newFleet(t)).do(t, request{method: http.MethodPost, path: "/v1/blocks", body: text})
		if res.StatusCode != http.StatusCreated {
			return "", errors.New(decode[wire.Problem](t, res, res.StatusCode).Detail)
		}
		return decode[wire.Block](t, res, http.StatusCreated).Target.Account, nil
	}}.Check(t)
}
