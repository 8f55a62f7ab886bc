package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// Write has the options of a write. The zero value is a plain write with a random idempotency key.
type Write struct {
	// Key is the idempotency key, random if empty. For a day, the same request with the same key takes effect only once. Use a key that can't
	// come up again, such as the id of an event in your own records.
	Key     string
	IfMatch uint64        // revision that the object must have; 0 for any
	Wait    bool          // wait until every live node has the change in its kernel
	Timeout time.Duration // of Wait, 100 ms to 60 s; the server's default (5 s) if 0
	// Preview, if not nil, makes the write a dry run: nothing is changed, and what would happen is stored in Preview instead of the call's
	// result. A refusal is a part of the preview and no error.
	Preview *Preview
	// Force is for PutVM, RemoveGuard and RemoveVMGuard: do it even if a block then cuts off an address from which the fleet is administered.
	Force bool
}

func (w Write) call(method, path string, body, out any) call {
	q := call{method: method, path: path, body: body, out: out, key: w.Key, ifMatch: w.IfMatch, query: url.Values{}}
	if q.key == "" {
		q.key = NewKey()
	}
	if w.Preview != nil {
		q.query.Set("dry_run", "true")
		q.out = w.Preview
	}
	if w.Force {
		q.query.Set("force", "true")
	}
	if w.Wait {
		q.query.Set("wait", "enforced")
		q.wait = 5 * time.Second
		if w.Timeout != 0 {
			q.query.Set("timeout", w.Timeout.String())
			q.wait = w.Timeout
		}
	}
	return q
}

// NewKey returns a random idempotency key.
func NewKey() string { return rand.Text() }

// Get sends a GET request to a route that has no method here, such as one of a feature. out points to where the answer goes.
func (c *Client) Get(ctx context.Context, path string, query url.Values, out any) error {
	return c.run(ctx, call{method: http.MethodGet, path: path, query: query, out: out})
}

// Put writes to a route that has no method here, such as one of a feature.
func (c *Client) Put(ctx context.Context, path string, body any, w Write, out any) error {
	return c.Send(ctx, http.MethodPut, path, body, w, out)
}

// Send makes a write of any method to a route that has no method here. body and out may be nil.
func (c *Client) Send(ctx context.Context, method, path string, body any, w Write, out any) error {
	return c.run(ctx, w.call(method, path, body, out))
}

// Download copies the answer of a GET request to w while it arrives. It is not retried: after an error, w has only a part of the answer.
func (c *Client) Download(ctx context.Context, path string, w io.Writer) error {
	return c.download(ctx, path, nil, w)
}

// uploadTimeout is how long an upload may take, with the server's work on it.
const uploadTimeout = 2 * time.Hour

// Upload sends a file with POST while it reads it. out points to where the answer goes. An upload is not retried, except that
// a *bytes.Reader goes to the next node if one answers that it is not available.
func (c *Client) Upload(ctx context.Context, path string, file io.Reader, out any) (err error) {
	data, inMemory := file.(*bytes.Reader)
	if !inMemory {
		return c.upload(ctx, path, file, out)
	}
	for range c.bases {
		again := *data
		err = c.upload(ctx, path, &again, out)
		if p, refused := errors.AsType[*Problem](err); !refused || p.Status != http.StatusServiceUnavailable {
			break
		}
		c.leave(c.base())
	}
	return err
}

func (c *Client) upload(ctx context.Context, path string, file io.Reader, out any) error {
	return c.reach(func() error {
		_, _, err := c.attempt(ctx, call{method: http.MethodPost, path: path, text: file, media: "application/octet-stream",
			wait: uploadTimeout, out: out}, nil)
		return err
	})
}

// download copies an answer that is not JSON to w. It is not retried.
func (c *Client) download(ctx context.Context, path string, q url.Values, w io.Writer) error {
	body, err := c.open(ctx, path, q)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.Copy(w, body); err != nil {
		return fmt.Errorf("the response was cut off: %w", err)
	}
	return nil
}

// open sends a GET request once, and returns the answer, which the caller reads and closes.
func (c *Client) open(ctx context.Context, path string, q url.Values) (body io.ReadCloser, err error) {
	err = c.reach(func() error {
		res, err := c.send(ctx, call{method: http.MethodGet, path: path, query: q}, nil)
		if err != nil {
			return err
		}
		if res.StatusCode == http.StatusOK {
			body = res.Body
			return nil
		}
		defer res.Body.Close()
		b, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
		if err != nil {
			return fmt.Errorf("the response was cut off: %w", err)
		}
		return problemOf(res, b)
	})
	return body, err
}

// run makes a call and returns only its error.
func (c *Client) run(ctx context.Context, q call) error {
	_, err := c.do(ctx, q)
	return err
}

// result makes a call and returns the document in its answer, unless that goes to q.out.
func result[T any](ctx context.Context, c *Client, q call) (T, error) {
	var out T
	if q.out == nil {
		q.out = &out
	}
	err := c.run(ctx, q)
	return out, err
}

// get reads one document.
func get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return result[T](ctx, c, call{method: http.MethodGet, path: path, query: query})
}

// all iterates over every page of a list. It ends with the first error.
func all[T any](ctx context.Context, c *Client, path string, query url.Values) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		query.Set("limit", "1000")
		for {
			p, err := get[wire.Page[T]](ctx, c, path, query)
			if err != nil {
				var zero T
				yield(zero, err)
				return
			}
			for _, item := range p.Items {
				if !yield(item, nil) {
					return
				}
			}
			if p.Next == nil {
				return
			}
			query.Set("cursor", *p.Next)
		}
	}
}

func set(q url.Values, name, value string) {
	if value != "" {
		q.Set(name, value)
	}
}

func setFlags(q url.Values, flags map[string]bool) {
	for name, on := range flags {
		if on {
			q.Set(name, "true")
		}
	}
}

// path returns the path of a route of the API.
func path(parts ...string) string {
	var b strings.Builder
	b.WriteString("/v1")
	for _, part := range parts {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(part))
	}
	return b.String()
}
