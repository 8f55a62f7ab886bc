package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"
)

// listTimeout is how long one attempt to put a list may take.
const listTimeout = 10 * time.Minute

// ListPut has the options of PutList.
type ListPut struct {
	Origin      string // where the content comes from, for people
	Column      string // name or number of a table's column with the addresses, see docs/guides/lists.md; if empty, the server finds it
	IfMatch     uint64 // revision that the list must have; 0 for any
	SkipInvalid bool   // leave bad lines out
	Force       bool   // accept a content that would be refused, because it shrinks a blocked list or blocks too much; needs the scope admin
	DryRun      bool
	Wait        bool // if there is a block on the list, wait until every live node has the change in its kernel
	Timeout     time.Duration
}

// PutList replaces the content of a list by the text of r, or creates the list. The text is not kept in memory, so PutList can't repeat a
// request that it has begun to send. After an error that is not a *Problem, the outcome is unknown, but it is safe to put the same text
// again.
func (c *Client) PutList(ctx context.Context, name string, r io.Reader, o ListPut) (ListResult, error) {
	q := url.Values{}
	set(q, "origin", o.Origin)
	set(q, "column", o.Column)
	setFlags(q, map[string]bool{"skip_invalid": o.SkipInvalid, "dry_run": o.DryRun, "force": o.Force})
	if o.Wait {
		q.Set("wait", "enforced")
		if o.Timeout != 0 {
			q.Set("timeout", o.Timeout.String())
		}
	}
	var out ListResult
	put := call{method: http.MethodPut, path: path("lists", name), query: q, text: r, ifMatch: o.IfMatch, wait: listTimeout, out: &out}
	sent := false
	err := c.reach(func() (err error) {
		_, sent, err = c.attempt(ctx, put, nil)
		return err
	})
	if _, refused := errors.AsType[*Problem](err); err != nil && sent && !refused {
		err = fmt.Errorf("the list may or may not have been put in place; to put it again is safe: %w", err)
	}
	return out, err
}

// ListPatch has the options of PatchList; see ListPut.
type ListPatch struct{ SkipInvalid, Force, DryRun bool }

// PatchList adds and removes entries of a list, and changes its owner and note.
func (c *Client) PatchList(ctx context.Context, name string, p ListPatchRequest, o ListPatch, w Write) (ListResult, error) {
	var out ListResult
	q := w.call(http.MethodPatch, path("lists", name), p, &out)
	setFlags(q.query, map[string]bool{"skip_invalid": o.SkipInvalid, "dry_run": o.DryRun, "force": o.Force})
	_, err := c.do(ctx, q)
	return out, err
}

// ListEntries iterates over the entries of a list. If within is not empty, it is an address or a CIDR, and only entries that overlap it are
// returned.
func (c *Client) ListEntries(ctx context.Context, name, within string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		q := url.Values{}
		set(q, "within", within)
		body, err := c.open(ctx, path("lists", name, "entries"), q)
		if err != nil {
			yield("", err)
			return
		}
		defer body.Close()
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			if !yield(lines.Text(), nil) {
				return
			}
		}
		if err := lines.Err(); err != nil {
			yield("", fmt.Errorf("the response was cut off: %w", err))
		}
	}
}
