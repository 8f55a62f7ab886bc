package main

import (
	"io"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/help"
)

// ManCmd prints the manual page, made from the same grammar that parses the command line.
type ManCmd struct{}

func (c *ManCmd) Run(g *cli.Globals, parser *kong.Kong) error {
	var page strings.Builder
	help.ManPage(&page, parser.Model.Node, description, buildVersion())
	_, err := io.WriteString(g.Stdout, page.String())
	return err
}

// CompletionCmd prints a completion script, made from the same grammar that parses the command line.
type CompletionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish. For bash: source <(palisade completion bash)"`
}

func (c *CompletionCmd) Run(g *cli.Globals, parser *kong.Kong) error {
	_, err := io.WriteString(g.Stdout, help.CompletionScript(parser.Model.Node, c.Shell))
	return err
}
