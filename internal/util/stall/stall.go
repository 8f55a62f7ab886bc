// Package stall limits how long a transfer may go without progress. Under a fixed timeout, a large transfer on a slow link fails each time
// and starts again.
package stall

import (
	"context"
	"fmt"
	"io"
	"time"
)

// longest ends even a transfer that still trickles. It also keeps callees from adding their default deadline.
const longest = time.Hour

type progressKey struct{}

// WithTimeout returns a context that is cancelled once no Reader of it has returned data for the given time. Its cause then wraps
// context.DeadlineExceeded.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, release := context.WithTimeout(ctx, longest)
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(fmt.Errorf("nothing arrived for %s: %w", limit, context.DeadlineExceeded)) })
	return context.WithValue(ctx, progressKey{}, func() { timer.Reset(limit) }), func() {
		timer.Stop()
		release()
	}
}

// Reader returns a reader whose data counts as progress for the innermost WithTimeout of ctx. If there is none, it returns r.
func Reader(ctx context.Context, r io.Reader) io.Reader {
	if progress, ok := ctx.Value(progressKey{}).(func()); ok {
		return reader{r, progress}
	}
	return r
}

type reader struct {
	io.Reader
	progress func()
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.progress()
	}
	return n, err
}
