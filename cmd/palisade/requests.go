package main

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

func (g *Globals) Get(ctx context.Context, path string, query url.Values, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	if err := api.Get(ctx, path, query, out); err != nil {
		return err
	}
	n, err := g.since.apply(out)
	if expectsAll := !g.since.from.IsZero() || g.Output == "csv"; expectsAll && query.Get("limit") == strconv.Itoa(n) {
		g.Note("note: the list ends after %d items; there may be more\n", n)
	}
	return err
}

func (g *Globals) Download(ctx context.Context, path string, w io.Writer) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Download(ctx, path, w)
}

func (g *Globals) Put(ctx context.Context, path string, body, out any) error {
	return g.Send(ctx, http.MethodPut, path, body, out)
}

func (g *Globals) Send(ctx context.Context, method, path string, body, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Send(ctx, method, path, body, client.Write{}, out)
}

func (g *Globals) Upload(ctx context.Context, path string, file io.Reader, out any) error {
	api, err := g.sharedClient()
	if err != nil {
		return err
	}
	return api.Upload(ctx, path, file, out)
}

func (g *Globals) PrintTable(head []string, rows [][]string) error {
	g.accountNames.addTo(head, rows)
	t := newTableWriter(g.Stdout, head...)
	for _, row := range rows {
		t.row(row...)
	}
	return t.flush()
}

func (g *Globals) PrintText(text string) error {
	_, err := io.WriteString(g.Stdout, clean(text))
	return err
}

func (g *Globals) Note(format string, args ...any) { fmt.Fprintf(g.Stderr, format, args...) }

var _ console.Terminal = (*Globals)(nil)
