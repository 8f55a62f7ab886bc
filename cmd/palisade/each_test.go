package main

import (
	"bytes"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/clitest"
)

// TestCommandsGoOnAfterANameThatDoesNotExist: a command that stopped half-way can be repeated unchanged, because it skips the names that
// are gone. Without quorum, commands stop.
func TestCommandsGoOnAfterANameThatDoesNotExist(t *testing.T) {
	socket := clitest.ServeSocket(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		switch path.Base(r.URL.Path) {
		case "gone":
			w.WriteHeader(http.StatusNotFound)
			_, _ = w.Write([]byte(`{"status": 404, "code": "not_found", "detail": "there is no such name"}`))
		case "late":
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(`{"status": 503, "code": "no_quorum", "detail": "there is no leader"}`))
		default:
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}"))
		}
	})
	for _, c := range []struct {
		names          string
		code           int
		done, messages string
	}{
		{"gone a b", cli.ExitRefused, "a, b", "no such name"},
		{"a gone b late c", cli.ExitUnavailable, "a, b", "no such name,no leader"},
	} {
		for command, want := range map[string]string{
			"token rm": "deleted " + c.done, "join-token rm": "deleted " + c.done, "user rm": "deleted " + c.done, "session rm": "ended 2 sessions",
		} {
			for _, form := range []string{"text", "json"} {
				var out, stderr bytes.Buffer
				args := append(strings.Fields(command+" "+c.names), "--socket", socket, "--retry-for", "0s", "--output", form)
				code := run(t.Context(), args, &out, &stderr)
				if code != c.code || form == "text" && out.String() != want+"\n" {
					t.Errorf("palisade %q: exit code %d, output %q", args, code, out.String())
				}
				for _, text := range strings.Split(c.messages, ",") {
					if !strings.Contains(stderr.String(), text) {
						t.Errorf("palisade %q: errors %q lack %q", args, stderr.String(), text)
					}
				}
			}
		}
	}
}
