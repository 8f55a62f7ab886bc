// Package console has what the commands of features and app hosts need from the command line.
package console

import (
	"context"
	"io"
	"net/url"
)

// Terminal lets a feature's command call the API of the node that the flags name, and print in the format that they select.
type Terminal interface {
	Get(ctx context.Context, path string, query url.Values, out any) error
	// Download writes the answer of a GET request to w as it is.
	Download(ctx context.Context, path string, w io.Writer) error
	// Put sends body with PUT and decodes the answer into out, unless out is nil.
	Put(ctx context.Context, path string, body, out any) error
	// Send is Put with another method: http.MethodPost or http.MethodDelete. body may be nil.
	Send(ctx context.Context, method, path string, body, out any) error
	// Upload sends a file with POST as it is read, and decodes the answer into out. A failed upload is not retried.
	Upload(ctx context.Context, path string, file io.Reader, out any) error
	JSON() bool
	PrintJSON(v any) error
	PrintTable(head []string, rows [][]string) error
	PrintText(text string) error
	Note(format string, args ...any) // beside the output, to standard error
}

// Arguments are the words of the command line as they were typed. The method Run of a command may have them as a third parameter, to
// find out which of them follow "--".
type Arguments []string

// Show gets a document. It prints the document if the flags select JSON, and calls show otherwise. Empty values of query are left out.
func Show[T any](ctx context.Context, t Terminal, path string, query map[string]string, show func(*T) error) error {
	q := url.Values{}
	for name, value := range query {
		if value != "" {
			q.Set(name, value)
		}
	}
	var out T
	if err := t.Get(ctx, path, q, &out); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	return show(&out)
}
