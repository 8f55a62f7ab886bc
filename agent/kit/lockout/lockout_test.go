package lockout

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/util/console"
)

// terminal has a fleet whose CA and tokens were rotated in February, and a user who declines.
type terminal struct{ console.Terminal }

func (terminal) Note(string, ...any)                   {}
func (terminal) Confirm(context.Context, string) error { return errors.New("no") }

func (terminal) Get(_ context.Context, path string, query url.Values, out any) error {
	body := map[string]string{
		"/v1/ca":     `{"authorities":[{"rotated_at":FEB}]}`,
		"/v1/hosts":  `{"items":[{"id":"absent","heard":JAN},{"id":"present","heard":MAR}]}`,
		"/v1/tokens": `{"next":"+2","items":[{"name":"unused"},{"name":"updated","last_used":MAR,"rotated_at":FEB,"old_secrets":[{}]}]}`,
		"/v1/tokens+2": `{"items":[{"name":"quiet","last_from":"192.0.2.8","last_used":JAN,"rotated_at":FEB,"old_secrets":[{}]},
			{"name":"tried","last_from":"192.0.2.9","last_used":MAR,"rotated_at":FEB,"old_secrets":[{"last_from":"192.0.2.8"}]}]}`,
	}[path+query.Get("cursor")]
	months := strings.NewReplacer("JAN", `"2026-01-01T00:00:00Z"`, "FEB", `"2026-02-01T00:00:00Z"`, "MAR", `"2026-03-01T00:00:00Z"`)
	return json.Unmarshal([]byte(months.Replace(body)), out)
}

func TestASecondRotationNamesItsClientsAndAsks(t *testing.T) {
	warning, err := ByNewCA(t.Context(), terminal{})
	for part, want := range map[string]bool{"token quiet, used from 192.0.2.8": true, "host absent": true, "unused": false, "present": false} {
		if err != nil || strings.Contains(strings.Join(warning, "\n"), part) != want {
			t.Errorf("%q: want %v in %q, %v", part, want, warning, err)
		}
	}
	for flags, want := range map[Flags]bool{{}: false, {Yes: true}: true, {Yes: true, DryRun: true}: false} {
		if got, _ := flags.Proceed(t.Context(), terminal{}, warning, nil); got != want {
			t.Errorf("%+v proceeds: %v", flags, got)
		}
	}
}

func TestOnlyClientsWithoutTheNewSecretAreNamed(t *testing.T) {
	for name, lines := range map[string]int{"unused": 0, "updated": 0, "quiet": 2, "tried": 2} {
		if warning, err := ByEndOfSecrets(t.Context(), terminal{}, name, false); err != nil || len(warning) != lines {
			t.Errorf("%s: %q, %v", name, warning, err)
		}
	}
}
