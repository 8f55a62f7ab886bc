package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

const (
	jsonLines = "application/jsonl"
	bulkWait  = 2 * time.Minute // for the answer to a bulk request, in addition to attemptTimeout
)

// Written is the answer to a write of a block.
type Written struct {
	Block Block
	// Confirmed is true if every live node has the block in its kernel. Without Write.Wait, it is always true.
	Confirmed bool
	Replayed  bool // the key was known: nothing new was done, and Block is as it is now, perhaps lifted
}

func (c *Client) writeBlock(ctx context.Context, w Write, method, path string, body any) (Written, error) {
	var out Written
	a, err := c.do(ctx, w.call(method, path, body, &out.Block))
	out.Confirmed, out.Replayed = a.status != http.StatusAccepted, a.replayed
	if err != nil {
		return Written{}, err
	}
	return out, nil
}

// Lift says which blocks of a target LiftMatching ends.
type Lift struct {
	Target Target // exactly one field is set
	Reason string
	Actor  string // only blocks that this caller asked for, for example "token:billing"; all if empty
	VMs    bool   // with an account: also the blocks on its VMs
	Note   string // why, for the staff
}

// LiftMatching ends the blocks that match, and returns them. Confirmed is as in Written. The error is a Problem with the code
// wire.CodeVMNotFound if there is no such VM, and with wire.CodeNotFound if no block matches.
func (c *Client) LiftMatching(ctx context.Context, l Lift, w Write) (blocks []Block, confirmed bool, err error) {
	var page wire.Page[Block]
	q := w.call(http.MethodDelete, "/v1/blocks", nil, &page)
	for name, values := range targetQuery(l.Target) {
		q.query[name] = values
	}
	q.query.Set("reason", l.Reason)
	set(q.query, "actor", l.Actor)
	set(q.query, "note", l.Note)
	if l.VMs {
		q.query.Set("vms", "true")
	}
	a, err := c.do(ctx, q)
	if err != nil {
		return nil, false, err
	}
	return page.Items, a.status != http.StatusAccepted, nil
}

// BlockReceipts returns the receipts of a block, which say where it is in force. If wait is not 0, the server first waits until every live
// node has confirmed the block, but at most for that time (100 ms to 60 s).
func (c *Client) BlockReceipts(ctx context.Context, id string, wait time.Duration) (Receipts, error) {
	var out Receipts
	q := call{method: http.MethodGet, path: path("blocks", id, "receipts"), query: url.Values{}, out: &out}
	if wait != 0 {
		q.query.Set("wait", wait.String())
		q.wait = wait
	}
	_, err := c.do(ctx, q)
	return out, err
}

// Bulk has the options of BulkBlocks.
type Bulk struct {
	Key    string // idempotency key, at most 240 bytes; random if empty
	Atomic bool   // all elements or none
	DryRun bool   // change nothing
	Force  bool   // the new blocks may exceed the limit of VMs
}

// BulkBlocks adds, lifts and changes the blocks of a body of JSON lines (see wire.BulkOp) and returns a result for each element. An error
// means that some elements may not have been tried. The results that the server sent are returned with it.
func (c *Client) BulkBlocks(ctx context.Context, body []byte, b Bulk) ([]BulkResult, error) {
	var results []BulkResult
	q := Write{Key: b.Key}.call(http.MethodPost, "/v1/blocks/bulk", nil, nil)
	q.lines, q.wait = body, bulkWait
	setFlags(q.query, map[string]bool{"atomic": b.Atomic, "dry_run": b.DryRun, "force": b.Force})
	q.read = func(answer []byte) error {
		var err error
		results, err = bulkResults(answer)
		return err
	}
	_, err := c.do(ctx, q)
	return results, err
}

// Sync has the options of SyncBlocks.
type Sync struct {
	Names        string // what the lines name: vm, prefix or account; if empty, the server finds out
	Kind         string // drop, reject or redirect; if empty, new blocks drop and others keep their kind
	Note         string // empty: each block keeps its own
	EndsAt       time.Time
	Duration     string // instead of EndsAt, counted from the start of each new block
	AllowLifting int    // how many may be lifted even if that is more than half
	Force        bool   // the new blocks may exceed the limit of VMs
	DryRun       bool
	By           string // the lines name VMs by nothing but this: id, name or address
	Column       string // name or number of a table's column with the names; if empty, the server finds it
	OwnerColumn  string // the same for the owners of the VMs; if empty, owners are not checked
}

// SyncBlocks adds and lifts blocks, so that the caller then has blocks for the reason on exactly those targets that the lines name. Sending
// the same lines again is always safe.
func (c *Client) SyncBlocks(ctx context.Context, reason string, lines []byte, s Sync) (SyncResult, error) {
	q := call{
		method: http.MethodPut, path: path("sync", reason), query: url.Values{}, key: NewKey(),
		lines: append([]byte{}, lines...), media: "text/plain", wait: bulkWait,
	}
	for name, value := range map[string]string{
		"names": s.Names, "by": s.By, "column": s.Column, "owner_column": s.OwnerColumn, "kind": s.Kind, "note": s.Note, "duration": s.Duration,
	} {
		set(q.query, name, value)
	}
	if !s.EndsAt.IsZero() {
		q.query.Set("ends_at", s.EndsAt.Format(time.RFC3339Nano))
	}
	if s.AllowLifting > 0 {
		q.query.Set("allow_lifting", strconv.Itoa(s.AllowLifting))
	}
	setFlags(q.query, map[string]bool{"dry_run": s.DryRun, "force": s.Force})
	return result[SyncResult](ctx, c, q)
}

// bulkResults reads the answer. If a commit failed, it returns an error after which the request is sent again. Because of the idempotency
// key, the earlier commits are not done twice.
func bulkResults(answer []byte) ([]BulkResult, error) {
	out, err := decodeLines[BulkResult](answer)
	if err != nil {
		return out, fmt.Errorf("%w: %w", errForeign, err)
	}
	for i := range out {
		if p := out[i].Problem; p != nil && p.Status >= http.StatusInternalServerError {
			return out, &retryAfterError{p, ""}
		}
	}
	return out, nil
}

// decodeLines decodes a JSON document from each line that is not empty. It uses all cores, because an answer can have 100,000 lines. With
// an error, it returns the documents before the first faulty one.
func decodeLines[T any](text []byte) ([]T, error) {
	lines := slices.DeleteFunc(slices.Collect(bytes.Lines(text)), func(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 })
	docs, errs := make([]T, len(lines)), make([]error, len(lines))
	var wg sync.WaitGroup
	cores := runtime.GOMAXPROCS(0)
	for core := range cores {
		wg.Go(func() {
			for i := len(lines) * core / cores; i < len(lines)*(core+1)/cores; i++ {
				errs[i] = json.Unmarshal(lines[i], &docs[i])
			}
		})
	}
	wg.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return docs[:i], errs[i]
	}
	return docs, nil
}
