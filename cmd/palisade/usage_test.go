package main

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

// TestEmptyNamesAreRefused: a command with an empty name is refused before it sends a request.
func TestEmptyNamesAreRefused(t *testing.T) {
	for _, args := range [][]string{
		{"policy", "set", ""}, {"policy", "rm", ""}, {"response", "accept", ""}, {"notify", "rules", "rm", ""}, {"incident", "show", ""},
		{"block", "lift", "b1", ""}, {"vm", "show", ""}, {"list", "rm", ""},
	} {
		var stderr bytes.Buffer
		if code := run(t.Context(), args, io.Discard, &stderr); code != cli.ExitUsage ||
			!strings.Contains(stderr.String(), "> is empty (see palisade "+args[0]) {
			t.Errorf("palisade %q: exit code %d, %s", args, code, stderr.String())
		}
	}
}

// TestRestoreFromStandardInputNeedsYes: the answer to a question can't come from there, too.
func TestRestoreFromStandardInputNeedsYes(t *testing.T) {
	var stderr bytes.Buffer
	if code := run(t.Context(), []string{"restore", "-", "--config", t.TempDir()}, io.Discard, &stderr); code != cli.ExitUsage ||
		!strings.Contains(stderr.String(), "--yes") {
		t.Errorf("exit code %d, %s", code, stderr.String())
	}
}

func TestStatusWithoutAnAgentNamesInitAndJoin(t *testing.T) {
	var out bytes.Buffer
	code := run(t.Context(), []string{"status", "--retry-for", "0", "--socket", filepath.Join(t.TempDir(), "s")}, &out, &out)
	if code != cli.ExitUnavailable || !strings.Contains(out.String(), "palisade init") || !strings.Contains(out.String(), "palisade join") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
