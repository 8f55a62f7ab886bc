package main

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

func TestTheReferenceIsCurrent(t *testing.T) {
	parser, err := newParser(&rootCmd{}, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var page bytes.Buffer
	help.Reference(&page, parser.Model.Node)
	const path = "../../docs/reference/commands.md"
	want := append(bytes.TrimSpace(page.Bytes()), '\n')
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := os.ReadFile(path); !bytes.Equal(got, want) {
		t.Error("docs/reference/commands.md is not what the commands say; run: go test ./cmd/palisade -run Reference -update")
	}
}

func TestTheOverviewFitsAScreenAndNamesRealCommands(t *testing.T) {
	var page, all strings.Builder
	if run(t.Context(), []string{"--help"}, &page, io.Discard) != 0 || run(t.Context(), []string{"help", "--all"}, &all, io.Discard) != 0 {
		t.Fatal("the help fails")
	}
	lines := strings.Split(strings.TrimSpace(page.String()), "\n")
	if len(lines) > 23 {
		t.Errorf("the overview has %d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("too long: %s", line)
		}
		if !strings.HasPrefix(line, "  ") {
			continue
		}
		names := strings.Fields(line)[:1]
		if _, more, has := strings.Cut(line, "also: "); has {
			names = strings.Split(more, ", ")
		}
		for _, name := range names {
			if !strings.Contains(all.String(), "\n  "+name+" ") {
				t.Errorf("the overview names %s, which is no command", name)
			}
		}
	}
}
