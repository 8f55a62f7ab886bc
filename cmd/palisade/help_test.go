package main

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// Every example in a help text must be a command line that parses.
func TestExamplesInHelp(t *testing.T) {
	quoted, between := regexp.MustCompile(`'[^']*'`), regexp.MustCompile(` (?:&&|\|) `)
	parse := func(line string) error {
		c := cli{}
		p, err := newParser(&c, io.Discard, io.Discard)
		if err != nil {
			return err
		}
		_, err = p.Parse(strings.Fields(quoted.ReplaceAllString(line, "x"))[1:])
		return err
	}
	p, err := newParser(&cli{}, io.Discard, io.Discard)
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
	tried := 0
	err = kong.Visit(p.Model, func(n kong.Visitable, next kong.Next) error {
		if n, ok := n.(*kong.Node); ok {
			for line := range strings.Lines(n.Detail) {
				for _, command := range between.Split(strings.TrimSpace(line), -1) {
					if !strings.HasPrefix(command, "palisade ") {
						continue
					}
					if !strings.HasPrefix(line, "    ") { // the manual page would run the examples together
						t.Errorf("%s: %q is not indented by 4 spaces", n.FullPath(), line)
					}
					if err := parse(command); err != nil {
						t.Errorf("%s: %s: %v", n.FullPath(), command, err)
					}
					tried++
				}
			}
		}
		return next(nil)
	})
	if err != nil || tried == 0 {
		t.Errorf("%d examples, %v", tried, err)
	}
}

func TestVersionIsAlsoAFlag(t *testing.T) {
	var command, flag bytes.Buffer
	if run(t.Context(), []string{"version"}, &command, io.Discard) != exitOK ||
		run(t.Context(), []string{"--version"}, &flag, io.Discard) != exitOK {
		t.Fatal("palisade version or palisade --version fails")
	}
	if flag.String() != command.String() || !strings.HasPrefix(flag.String(), "palisade ") {
		t.Errorf("%q, want %q", flag.String(), command.String())
	}
}
