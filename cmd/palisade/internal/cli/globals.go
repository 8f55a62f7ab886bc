// Package cli has what all commands share: the global flags, output, exit codes, and the tags that keep the grammar regular.
package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/jsonescape"
	"github.com/palisade/palisade/internal/util/text"
)

// Globals has the flags of every command, and the command's input and outputs.
type Globals struct {
	Output    string        `short:"o" enum:"text,json,csv" default:"text" group:"Of every command:" help:"Output format: text, json or, for lists, csv."`
	AsJSON    bool          `name:"json" group:"Of every command:" help:"The same as -o json."`
	Socket    string        `default:"/run/palisade/palisade.sock" env:"PALISADE_SOCKET" placeholder:"PATH" group:"Of every command:" help:"Unix socket of the agent (default ${default})."`
	Server    []string      `sep:"none" env:"PALISADE_SERVER" placeholder:"URL" group:"Of every command:" help:"Call a node over TCP instead, for example https://192.0.2.1:8440. Give it for several nodes, or with commas: the next one is asked if one does not answer."`
	TokenFile string        `placeholder:"FILE" group:"Of every command:" help:"File with the token for --server (or $$PALISADE_TOKEN_FILE); for join, with the join token. Other users of the machine could read an argument."`
	CAFile    string        `name:"ca" placeholder:"FILE" group:"Of every command:" help:"Certificates (PEM) that verify --server; else those of the system."`
	RetryFor  time.Duration `default:"5s" group:"Of every command:" help:"How long to try again while there is no quorum or no connection."`

	Build  Build     `kong:"-"`
	Stdin  io.Reader `kong:"-"`
	Stdout io.Writer `kong:"-"`
	Stderr io.Writer `kong:"-"`

	Names TypedNames `kong:"-"` // of the command that runs
	since SinceFilter

	accountNames accountNames
	sharedAPI    *client.Client // see sharedClient

	editCommand *edit.Command // nil unless the command is a set or an edit
}

// Build is what only the main package knows about this program.
type Build struct {
	Version  string
	Features func() []feature.Feature // returns new values, because a feature holds its section of the config
}

// JSON says whether the output is to be JSON.
func (g *Globals) JSON() bool { return g.Output == "json" || g.AsJSON }

// Client returns a client of the node that the flags name.
func (g *Globals) Client() (*client.Client, error) {
	o := client.Options{RetryFor: g.RetryFor, Old: g.sayOld()}
	o.Overridden = func(reason string) { g.Note("palisade: warning: overridden: %s\n", Clean(reason)) }
	if o.RetryFor == 0 {
		o.RetryFor = -1
	}
	if len(g.Server) == 0 {
		if g.TokenFile != "" || g.CAFile != "" {
			return nil, Usagef("--token-file and --ca go with --server, which is missing")
		}
		o.Socket, o.From = g.Socket, sshClient()
		return client.New(o)
	}
	for _, url := range strings.Split(strings.Join(g.Server, ","), ",") {
		if url == "" { // an empty variable must not fall back to the socket, where the command would have all rights
			return nil, Usagef("--server (or PALISADE_SERVER) is empty; without it this node's socket is called")
		}
		o.URLs = append(o.URLs, url)
	}
	token, err := g.token()
	if err != nil {
		return nil, err
	}
	o.Token = token
	if g.CAFile != "" {
		if o.RootCAs, err = files.ReadCertPool(g.CAFile); err != nil {
			return nil, Usagef("--ca: %w", err)
		}
	}
	c, err := client.New(o)
	if err != nil {
		return nil, UsageError{Err: err}
	}
	return c, nil
}

// QuietClient returns a client that prints no note about an old state.
func (g *Globals) QuietClient() (*client.Client, error) {
	quiet := *g
	quiet.Stderr = io.Discard
	return quiet.Client()
}

// sayOld returns a function that prints, on its first call only, a note that answers come from an old state.
func (g *Globals) sayOld() func(age time.Duration) {
	var once sync.Once
	return func(d time.Duration) {
		once.Do(func() {
			since := ""
			if d >= 0 {
				since = " for " + d.Round(time.Second).String()
			}
			fmt.Fprintf(g.Stderr, "note: this node has heard no leader%s; what it shows is from then\n", since)
		})
	}
}

// Open opens a file for reading; "-" is standard input, which stays open when the caller closes the result.
func (g *Globals) Open(path string) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(g.Stdin), nil
	}
	return os.Open(path)
}

// OneLine reads a secret from the file that a flag names. Secrets are never arguments, because others on the machine could read them.
// Exactly one line of the file must have text. OneLine returns that line without trimming it.
func (g *Globals) OneLine(flag, path, what string) (string, error) {
	b, err := g.ReadSecret(path)
	if err == nil {
		b, err = io.ReadAll(text.NewReader(bytes.NewReader(b)))
	}
	if err != nil {
		return "", Usagef("%s: %w", flag, err)
	}
	lines := slices.DeleteFunc(strings.Split(string(b), "\n"), func(line string) bool { return text.Trim(line) == "" })
	if len(lines) != 1 {
		return "", Usagef("%s: %s does not have exactly one line with %s", flag, path, what)
	}
	return lines[0], nil
}

// tokenFileEnv names the file of the API token. It is not the default of --token-file: for "palisade join" that flag names a join token,
// and an API token must not be sent to the address that is given there.
const tokenFileEnv = "PALISADE_TOKEN_FILE"

func (g *Globals) token() (string, error) {
	file := cmp.Or(g.TokenFile, os.Getenv(tokenFileEnv))
	if file == "" {
		return "", Usagef("--server needs a token: give --token-file or set %s", tokenFileEnv)
	}
	b, err := text.ReadFile(file)
	if err != nil {
		return "", Usagef("--token-file: %w", err)
	}
	token := text.Trim(string(b))
	if token == "" || strings.ContainsAny(token, " \t\r\n") {
		return "", Usagef("--token-file: %s does not have exactly one token", file)
	}
	return token, nil
}

// PrintJSON prints one document.
func (g *Globals) PrintJSON(v any) error {
	enc := json.NewEncoder(jsonescape.Writer{To: g.Stdout})
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// PrintLine prints a document on one line, for streams.
func PrintLine(w io.Writer, v any) error {
	enc := json.NewEncoder(jsonescape.Writer{To: w})
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// maxSecretFile is the largest number of bytes that are read from a file with a passphrase or keys.
const maxSecretFile = 64 << 10

// ReadSecret reads a small file with a secret; "-" is standard input.
func (g *Globals) ReadSecret(path string) ([]byte, error) {
	in, err := g.Open(path)
	if err != nil {
		return nil, UsageError{Err: err}
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, maxSecretFile))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return text, nil
}
