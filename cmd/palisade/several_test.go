package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
)

func TestSeveralTargetsAreAccountedFor(t *testing.T) {
	socket := clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		if status := map[string]int{"gone": 404, "late": 503, "lost": 504}[path.Base(r.URL.Path)]; status != 0 {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status": %d, "code": "test", "detail": "no"}`, status)
		}
	})
	for _, c := range []struct {
		names, summary string
		code           int
	}{
		{"a gone b", "done: a b\nfailed: gone", cli.ExitRefused},
		{"a late b c", "done: a\nfailed: late\nnot tried: b c", cli.ExitUnavailable},
		{"gone lost b", "failed: gone\noutcome unknown: lost\nnot tried: b", cli.ExitUnknown},
	} {
		for _, form := range []string{"text", "json"} {
			var stdout, stderr strings.Builder
			code := run(t.Context(), append(strings.Fields("policy rm "+c.names), "--socket", socket, "--retry-for=0", "-o", form), &stdout, &stderr)
			problem := struct{ Detail string }{stderr.String()}
			if form == "json" {
				if err := json.Unmarshal([]byte(stderr.String()), &problem); err != nil {
					t.Fatal(err)
				}
			}
			if code != c.code || !strings.Contains(problem.Detail, c.summary) {
				t.Errorf("%s as %s: exit code %d, %s", c.names, form, code, problem.Detail)
			}
		}
	}
}

func TestSinceKeepsIncidentsThatLasted(t *testing.T) {
	ago := func(days int) string { return time.Now().AddDate(0, 0, -days).Format(time.RFC3339) }
	socket := clitest.ServeSocket(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"items":[{"id":"i-open","began":%q},{"id":"i-old","began":%[1]q,"ended":%q},{"id":"i-new","began":%[1]q,"ended":%[3]q}]}`,
			ago(9), ago(8), ago(1))
	})
	for _, form := range []string{"text", "json", "csv"} {
		var out strings.Builder
		run(t.Context(), []string{"incidents", "--since", "1w", "-o", form, "--socket", socket}, &out, &out)
		if s := out.String(); !strings.Contains(s, "i-open") || !strings.Contains(s, "i-new") || strings.Contains(s, "i-old") {
			t.Errorf("as %s: %s", form, s)
		}
	}
}
