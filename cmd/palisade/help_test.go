package main

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

func TestHelpTextsBelongToCommands(t *testing.T) {
	p, err := newParser(&rootCmd{}, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	left := help.Details()
	for _, n := range p.Model.Leaves(false) {
		delete(left, strings.TrimPrefix(help.PathOf(n), "palisade "))
	}
	if len(left) > 0 {
		t.Errorf("there are help texts for commands that do not exist: %v", left)
	}
}

func TestVersionIsAlsoAFlag(t *testing.T) {
	var command, flag bytes.Buffer
	if run(t.Context(), []string{"version"}, &command, io.Discard) != cli.ExitOK ||
		run(t.Context(), []string{"--version"}, &flag, io.Discard) != cli.ExitOK {
		t.Fatal("palisade version or palisade --version fails")
	}
	if flag.String() != command.String() || !strings.HasPrefix(flag.String(), "palisade ") {
		t.Errorf("%q, want %q", flag.String(), command.String())
	}
}
