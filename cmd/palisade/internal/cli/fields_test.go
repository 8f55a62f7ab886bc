package cli

import (
	"testing"
)

func TestErrorsNameWhatIsTyped(t *testing.T) {
	names := TypedNames{"starts_at": "--at", "confirm_within": "--confirm-within", "ports": "--port",
		"redirect_title": "--redirect-title", "target": "target"}
	for text, want := range map[string]string{
		"body.ports[1]: is wrong; body.starts_at: is old": "--port: is wrong; --at: is old",
		"starts_at: is old":                                      "--at: is old",
		"redirect.title: is long":                                "--redirect-title: is long",
		"target.vm: no VM has the id or name \"starts_at\"":      "target: no VM has the id or name \"starts_at\"",
		"target: 200 VMs; give confirm_within, or force":         "target: 200 VMs; give --confirm-within, or --force",
		"it is in force; put it with force (force=true)":         "it is in force; put it with --force (force=true)",
		"path.id: there is no node; see https://a.example/ports": "id: there is no node; see https://a.example/ports",
	} {
		if got := names.Rewrite(text); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
