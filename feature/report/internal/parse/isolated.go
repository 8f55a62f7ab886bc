package parse

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/linux/sandbox"
)

const (
	// maxAllRows limits the rows that are shown for all addresses of a report, in bytes.
	maxAllRows = 6 << 20
	// previewBytes is how much is read of a report that can't be parsed as a whole.
	previewBytes = 64 << 10
)

type request struct {
	Now   time.Time
	Bytes int
}

func job() sandbox.Job[request, Report] {
	return sandbox.Job[request, Report]{
		Name: "palisade-parse-report", MemoryBytes: 256 << 20, ResultBytes: 10 << 20, Do: readInChild,
		Timeout: 40 * time.Second, // the largest valid reports take about a second of CPU time
	}
}

func init() { job().ServeIfChild() } //nolint:gochecknoinits // see ServeIfChild

// ReadIsolated is Read in a child process. A report that exhausts or crashes the child is returned with Cut set and without mentions, so
// that a person decides. If the error wraps sandbox.ErrUnavailable, the report should be sent again.
func ReadIsolated(ctx context.Context, data []byte, now time.Time) (Report, error) {
	r, failure := job().Run(ctx, request{now, len(data)}, data)
	if !errors.Is(failure, sandbox.ErrAborted) {
		return r, failure
	}
	// The beginning usually shows who has sent it, and whether it is urgent.
	head := data[:min(len(data), previewBytes)]
	r, err := job().Run(ctx, request{now, len(head)}, head)
	if errors.Is(err, sandbox.ErrUnavailable) {
		return Report{}, err
	}
	if err != nil {
		r = Report{Format: Plain, Kind: Other}
	}
	return Report{
		Format: r.Format, Kind: r.Kind, Sender: r.Sender, Subject: r.Subject, Text: r.Text, NamesChildAbuse: r.NamesChildAbuse, Cut: true,
		Attachments: []Attachment{{Name: "the whole report", Bytes: len(data), Unread: short(failure.Error())}},
	}, nil
}

func readInChild(q request, input io.Reader) (Report, error) {
	data := make([]byte, q.Bytes)
	if _, err := io.ReadFull(input, data); err != nil {
		return Report{}, err
	}
	r, err := Read(data, q.Now)
	r.limitRows()
	return r, err
}

// limitRows gives each address an equal share of maxAllRows, if the rows exceed it.
func (r *Report) limitRows() {
	total := 0
	for i := range r.Mentions {
		total += len(r.Mentions[i].Rows)
	}
	if total <= maxAllRows {
		return
	}
	share := maxAllRows / len(r.Mentions)
	for i := range r.Mentions {
		if m := &r.Mentions[i]; len(m.Rows) > share {
			m.Rows = m.Rows[:strings.LastIndexByte(m.Rows[:share], '\n')+1] + "[further rows are only in the original]\n"
		}
	}
}
