package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/palisade/palisade/internal/util/loop"
)

const (
	stallAfter = 20 * time.Second
	maxRetries = 6 // in a row, without a new byte
)

var errNotResumed = errors.New("the download broke, and the registry does not continue it")

// resumingReader opens its source again when a read fails.
type resumingReader struct {
	io.ReadCloser
	retry  func(err error, attempt int) bool // may pause first
	reopen func(offset int64) (io.ReadCloser, error)
	offset int64
}

func (r *resumingReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	for attempt := 0; n == 0 && isFault(err) && attempt < maxRetries && r.retry(err, attempt); attempt++ {
		var next io.ReadCloser
		if next, err = r.reopen(r.offset); err == nil {
			_ = r.Close()
			r.ReadCloser = next
			n, err = next.Read(b)
		}
	}
	r.offset += int64(n)
	if n > 0 && isFault(err) { // the next call handles it
		r.ReadCloser = failedBody{r.ReadCloser, err}
		return n, nil
	}
	return n, err
}

// isFault does not unwrap: a wrapped io.EOF means that a connection was closed early.
func isFault(err error) bool { return err != nil && err != io.EOF } //nolint:errorlint // see above

type failedBody struct {
	io.Closer
	err error
}

func (b failedBody) Read([]byte) (int, error) { return 0, b.err }

func skip(body io.ReadCloser, n int64) (io.ReadCloser, error) {
	if _, err := io.CopyN(io.Discard, body, n); err != nil {
		return nil, errors.Join(err, body.Close())
	}
	return body, nil
}

// resumingTransport continues a download that breaks or stalls. The library retries only until it has the header of a response.
type resumingTransport struct{ http.RoundTripper }

func (t resumingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := t.watched(r)
	if err != nil || r.Method != http.MethodGet || res.StatusCode != http.StatusOK {
		return res, err
	}
	res.Body = &resumingReader{
		ReadCloser: res.Body,
		reopen:     func(offset int64) (io.ReadCloser, error) { return t.resume(r, offset) },
		retry: func(err error, attempt int) bool {
			return !errors.Is(err, errNotResumed) && loop.Sleep(r.Context(), time.Second<<attempt)
		},
	}
	return res, nil
}

func (t resumingTransport) resume(r *http.Request, offset int64) (io.ReadCloser, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	res, err := t.watched(r)
	switch {
	case err != nil:
		return nil, fmt.Errorf("continue the download: %w", err)
	case res.StatusCode == http.StatusPartialContent:
		return res.Body, nil
	case res.StatusCode >= http.StatusInternalServerError, res.StatusCode == http.StatusTooManyRequests:
		return nil, errors.Join(errors.New(res.Status), res.Body.Close())
	}
	return nil, errors.Join(errNotResumed, res.Body.Close())
}

// watched sends a request. A read of the response fails if it gets no data for stallAfter.
func (t resumingTransport) watched(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	res, err := t.RoundTripper.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	res.Body = watchedBody{res.Body, cancel}
	return res, nil
}

// watchedBody, unlike package stall, does not count the time between reads, in which the upload to the fleet takes the data.
type watchedBody struct {
	body   io.ReadCloser
	cancel context.CancelCauseFunc
}

func (w watchedBody) Read(b []byte) (int, error) {
	defer time.AfterFunc(stallAfter, func() { w.cancel(errors.New("the download has stalled")) }).Stop()
	return w.body.Read(b)
}

func (w watchedBody) Close() error {
	defer w.cancel(nil)
	return w.body.Close()
}
