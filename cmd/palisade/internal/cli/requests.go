package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// sharedClient returns one client for all requests of a feature's command. Each client has its own connections, and a node accepts only
// so many from a customer. The first call must not be concurrent with another.
func (g *Globals) sharedClient() (_ *client.Client, err error) {
	if g.sharedAPI == nil {
		g.sharedAPI, err = g.Client()
	}
	return g.sharedAPI, err
}

// Get implements console.Terminal.
func (g *Globals) Get(ctx context.Context, path string, query url.Values, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	if err := api.Get(ctx, path, query, out); err != nil {
		return err
	}
	n, err := g.since.Apply(out)
	if expectsAll := !g.since.From.IsZero() || g.Output == "csv"; expectsAll && query.Get("limit") == strconv.Itoa(n) {
		g.Note("note: the list ends after %d items; there may be more\n", n)
	}
	return err
}

// Download implements console.Terminal.
func (g *Globals) Download(ctx context.Context, path string, w io.Writer) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Download(ctx, path, w)
}

// Put implements console.Terminal.
func (g *Globals) Put(ctx context.Context, path string, body, out any) error {
	return g.Send(ctx, http.MethodPut, path, body, out)
}

// Send implements console.Terminal.
func (g *Globals) Send(ctx context.Context, method, path string, body, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Send(ctx, method, path, body, client.Write{}, out)
}

// Upload implements console.Terminal.
func (g *Globals) Upload(ctx context.Context, path string, file io.Reader, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Upload(ctx, path, file, out)
}

// PrintTable implements console.Terminal.
func (g *Globals) PrintTable(head []string, rows [][]string) error {
	g.accountNames.addTo(head, rows)
	if g.Interactive() {
		nameActorsIn(head, rows)
	}
	t := NewTableWriter(g.Stdout, head...)
	for _, row := range rows {
		t.Row(row...)
	}
	return t.Flush()
}

// PrintText implements console.Terminal.
func (g *Globals) PrintText(text string) error {
	_, err := io.WriteString(g.Stdout, Clean(text))
	return err
}

// Note implements console.Terminal.
func (g *Globals) Note(format string, args ...any) { fmt.Fprintf(g.Stderr, format, args...) }

var _ console.Terminal = (*Globals)(nil)
