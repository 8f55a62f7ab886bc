package help

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// ManPage writes the manual page. The second paragraph of description has the exit codes.
func ManPage(w io.Writer, root *kong.Node, description, version string) {
	about, codes, _ := strings.Cut(description, "\n\n")
	fmt.Fprintf(w, ".TH PALISADE 1 \"\" %s \"User Commands\"\n", manQuote("palisade "+version))
	fmt.Fprintf(w, ".SH NAME\npalisade \\- blocks virtual machines and addresses on every node of a fleet\n")
	fmt.Fprintf(w, ".SH SYNOPSIS\n.B palisade\n.I COMMAND\n[\\fIFLAGS\\fR]\n")
	fmt.Fprintf(w, ".SH DESCRIPTION\n%s\n", manText(about))
	fmt.Fprintf(w, ".SH FLAGS OF EVERY COMMAND\n")
	manFlags(w, root.Flags)
	fmt.Fprintf(w, ".SH COMMANDS\n")
	for _, n := range root.Children {
		manCommand(w, n)
	}
	fmt.Fprintf(w, ".SH EXIT STATUS\n%s\n", manText(codes))
	fmt.Fprintf(w, ".SH FILES\n")
	for _, f := range [][2]string{
		{"/etc/palisade/palisade.toml", "The agent's config; its comments say what each key does."},
		{"/usr/share/doc/palisade/docs/README.md", "The index of the manual."},
		{"/var/lib/palisade", "Identity, log, audit, and the ruleset for the next boot. It belongs to the user palisade."},
		{"/run/palisade/palisade.sock", "The socket through which commands reach the agent. Only root and the agent's user may use it."},
	} {
		fmt.Fprintf(w, ".TP\n.I %s\n%s\n", manText(f[0]), manText(f[1]))
	}
	fmt.Fprintf(w, ".SH SEE ALSO\n.BR nft (8),\n.BR systemctl (1),\n.BR journalctl (1)\n")
}

func manCommand(w io.Writer, n *kong.Node) {
	if n.Hidden || n.Type != kong.CommandNode {
		return
	}
	fmt.Fprintf(w, ".SS %s\n%s\n", manQuote(strings.TrimPrefix(n.Path(), "palisade ")), manText(n.Help))
	if n.Leaf() {
		fmt.Fprintf(w, ".PP\n.RS\n.B %s\n.RE\n", manText(n.Summary()))
	}
	for _, p := range n.Positional {
		fmt.Fprintf(w, ".TP\n.I %s\n%s\n", manText(p.Summary()), manText(p.Help))
	}
	manFlags(w, n.Flags)
	if n.Detail != "" {
		manDetail(w, n.Detail)
	}
	for _, child := range n.Children {
		manCommand(w, child)
	}
}

func manFlags(w io.Writer, flags []*kong.Flag) {
	for _, f := range flags {
		if f.Hidden {
			continue
		}
		name := "--" + f.Name
		if f.Short != 0 {
			name = "-" + string(f.Short) + ", " + name
		}
		if !f.IsBool() {
			name += "=" + f.FormatPlaceHolder()
		}
		help := f.Help
		if len(f.Envs) > 0 {
			help += " Environment: " + strings.Join(f.Envs, ", ") + "."
		}
		fmt.Fprintf(w, ".TP\n.B %s\n%s\n", manText(name), manText(help))
	}
}

// manDetail writes the details of a command as paragraphs. Indented lines are examples, and keep their line breaks.
func manDetail(w io.Writer, detail string) {
	open := false
	for _, line := range strings.Split(detail, "\n") {
		if indented := strings.HasPrefix(line, "    "); indented != open && line != "" {
			open = indented
			if open {
				fmt.Fprintln(w, ".PP\n.nf\n.RS")
			} else {
				fmt.Fprintln(w, ".RE\n.fi\n.PP")
			}
		}
		switch {
		case line != "":
			fmt.Fprintln(w, manText(strings.TrimPrefix(line, "    ")))
		case !open:
			fmt.Fprintln(w, ".PP")
		}
	}
	if open {
		fmt.Fprintln(w, ".RE\n.fi")
	}
}

var manSpecial = regexp.MustCompile(`(?m)^[.']`)

// manText escapes text for a manual page, so that no part of it is a request or an escape sequence.
func manText(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(s)
	return manSpecial.ReplaceAllString(s, `\&$0`)
}

func manQuote(s string) string { return `"` + strings.ReplaceAll(manText(s), `"`, `\(dq`) + `"` }
