package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	firstBackoff   = 50 * time.Millisecond
	longestBackoff = time.Second
	attemptTimeout = 30 * time.Second // of one request, without the time it asks the server to wait
	// longestSilence is how long a client with several nodes waits for one to begin its answer before it asks the next. Options.RetryFor
	// can shorten this time, see patience.
	longestSilence = 5 * time.Second
	maxAnswer      = 256 << 20
)

// call is one request, with the place for its answer.
type call struct {
	method  string
	path    string
	query   url.Values
	body    any
	key     string // idempotency key; empty for a read, and for a write to a route that takes none
	ifMatch uint64
	wait    time.Duration // how long the server was asked to wait
	out     any           // pointer; nil for no body

	// One of these two can be given instead of body. text can be read only once, so a call with it can't be repeated.
	lines []byte // JSON lines, unless media says otherwise
	text  io.Reader
	media string // type of text; text/plain if empty

	read func(b []byte) error // takes an answer of JSON lines, whatever its status
}

// answer has the status of an answer, and what its headers say.
type answer struct {
	status   int
	replayed bool
}

// do sends a call, and repeats it until there is a final answer.
func (c *Client) do(ctx context.Context, q call) (answer, error) {
	body := q.lines
	if q.body != nil {
		var err error
		if body, err = json.Marshal(q.body); err != nil {
			return answer{}, err
		}
	}
	start := time.Now()
	backoff := loop.Backoff{First: firstBackoff, Longest: longestBackoff}
	open := false // an attempt may have been committed
	foreign := 0  // answers that wrap errForeign
	for {
		base := c.base()
		a, sent, err := c.attempt(ctx, q, body)
		if err == nil {
			return a, nil
		}
		retry, pause := retryable(err)
		if errors.Is(err, errForeign) {
			foreign++
			retry = foreign < len(c.bases)
		}
		if retry {
			c.leave(base)
		}
		if p, ok := errors.AsType[*Problem](err); !ok || p.Status >= http.StatusInternalServerError {
			open = open || (q.method != http.MethodGet && sent)
		} else if coversEarlier(p) {
			open = false
		}
		most := backoff.Next()
		pause = max(pause, most/2+mathrand.N(most/2+1))
		late := c.retryFor != 0 && time.Since(start)+pause > c.retryFor
		unsafe := open && q.key == "" // another attempt could take effect twice, or be refused because of the first
		if !retry || unsafe || late || !loop.Sleep(ctx, pause) {
			if open {
				err = &UnknownError{Key: q.key, Err: err}
			}
			return answer{}, err
		}
	}
}

// ErrNoAnswer reports that a node did not answer in time.
var ErrNoAnswer = errors.New("the node did not answer in time")

// errForeign is wrapped by the error for an answer that can't be decoded, such as a proxy's page. The same URL would give it again, so each
// node is asked once at most.
var errForeign = errors.New("the response is not what this client understands")

// attempt sends a call once. sent is false only if the server has certainly not acted on it.
func (c *Client) attempt(ctx context.Context, q call, body []byte) (a answer, sent bool, err error) {
	ctx, stop := context.WithTimeoutCause(ctx, attemptTimeout+q.wait, ErrNoAnswer)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silent := time.AfterFunc(c.patience()+q.wait, func() { cancel(ErrNoAnswer) })
	res, err := c.send(ctx, q, body)
	silent.Stop()
	if err != nil {
		_, unsent := errors.AsType[*ConnectError](err)
		return a, !unsent, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return a, true, fmt.Errorf("the response was cut off: %w", err)
	}
	a = answer{status: res.StatusCode, replayed: res.Header.Get("Idempotency-Replayed") == "true"}
	if q.read != nil && res.Header.Get("Content-Type") == jsonLines {
		return a, true, q.read(b)
	}
	if res.StatusCode/100 != 2 {
		p := problemOf(res, b)
		return a, p.Status != http.StatusServiceUnavailable, &retryAfterError{p, res.Header.Get("Retry-After")}
	}
	c.noteAge(res.Header.Get("Palisade-Age-Ms"))
	if q.out != nil && len(b) > 0 {
		if err := json.Unmarshal(b, q.out); err != nil {
			return a, true, fmt.Errorf("%w: %w", errForeign, err)
		}
	}
	return a, true, nil
}

// patience returns how long a node may take until it begins to answer.
func (c *Client) patience() time.Duration {
	nodes := time.Duration(len(c.bases))
	switch {
	case nodes == 1:
		return attemptTimeout
	case c.retryFor > 0:
		return min(longestSilence, c.retryFor/nodes)
	}
	return longestSilence
}

// recent is the age up to which a state counts as current: an election takes a few seconds.
const recent = 5 * time.Second

func (c *Client) noteAge(header string) {
	ms, err := strconv.ParseInt(header, 10, 64)
	if age := time.Duration(ms) * time.Millisecond; err == nil && c.old != nil && (age < 0 || age > recent) {
		c.old(age)
	}
}

// reach calls try, which sends a request that can't be repeated, until there was a connection to one of the nodes.
func (c *Client) reach(try func() error) (err error) {
	for range c.bases {
		base := c.base()
		err = try()
		if _, unsent := errors.AsType[*ConnectError](err); !unsent {
			return err
		}
		c.leave(base)
	}
	return err
}

// send sends a call to the present node. The error is a *ConnectError if nothing was sent.
func (c *Client) send(ctx context.Context, q call, body []byte) (*http.Response, error) {
	target := c.base() + q.path
	if len(q.query) > 0 {
		target += "?" + q.query.Encode()
	}
	r, media := q.text, cmp.Or(q.media, "text/plain")
	if r != nil {
		r = io.NopCloser(r) // else a failed connection would close the file before the next node gets it
	}
	if body != nil {
		r, media = bytes.NewReader(body), "application/json"
	}
	if q.lines != nil {
		media = cmp.Or(q.media, jsonLines)
	}
	req, err := http.NewRequestWithContext(ctx, q.method, target, r)
	if err != nil {
		return nil, &ConnectError{err}
	}
	if r != nil {
		req.Header.Set("Content-Type", media)
	}
	if file, ok := q.text.(*os.File); ok { // with the length, the node can refuse a file that is too large before it has read it
		info, err := file.Stat()
		if at, _ := file.Seek(0, io.SeekCurrent); err == nil && info.Mode().IsRegular() {
			req.ContentLength = info.Size() - at
		}
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.from != "" {
		req.Header.Set(wire.HeaderFrom, c.from)
	}
	if q.key != "" {
		req.Header.Set("Idempotency-Key", q.key)
	}
	if q.ifMatch != 0 {
		req.Header.Set("If-Match", `"`+strconv.FormatUint(q.ifMatch, 10)+`"`)
	}
	// The transport sends a request with an Idempotency-Key again by itself if an old connection breaks. So the error does not tell whether
	// anything was sent. It is only certain that nothing was if there never was a connection.
	var connected atomic.Bool
	trace := httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	res, err := c.http.Do(req.WithContext(httptrace.WithClientTrace(ctx, &trace)))
	if err == nil && res.StatusCode/100 == 2 && c.overridden != nil {
		for _, reason := range res.Header.Values(wire.HeaderOverridden) {
			c.overridden(reason)
		}
	}
	if err != nil && !connected.Load() {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			err = failed.Err // without the method and URL
		}
		return nil, &ConnectError{err}
	}
	return res, err
}

// retryAfterError is a problem with the answer's Retry-After header.
type retryAfterError struct {
	*Problem
	seconds string
}

func (e *retryAfterError) Unwrap() error { return e.Problem }

func problemOf(res *http.Response, body []byte) *Problem {
	p := new(Problem)
	if json.Unmarshal(body, p) != nil || p.Code == "" {
		// The answer is not from Palisade, but from a proxy or another server.
		text := strings.TrimSpace(string(body[:min(len(body), 200)]))
		*p = Problem{Type: "about:blank", Title: res.Status, Detail: strings.TrimSpace(res.Status + " " + text)}
	}
	p.Status = res.StatusCode
	return p
}

// coversEarlier reports whether a refusal also answers earlier attempts with the same key. It does not if the request was refused before
// the fleet looked at the key: by a proxy, by authentication or authorization, by a rate limit, or because its body was too slow.
func coversEarlier(p *Problem) bool {
	switch p.Status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusRequestTimeout, http.StatusTooManyRequests:
		return false
	}
	return p.Code != ""
}

// retryable reports whether trying again can help, and how long the server asks to wait before that.
func retryable(err error) (retry bool, pause time.Duration) {
	if ra := (*retryAfterError)(nil); errors.As(err, &ra) {
		if ra.Status != http.StatusServiceUnavailable && ra.Status != http.StatusGatewayTimeout {
			return false, 0
		}
		// The header is rounded up to whole seconds, so 1 only means "soon".
		if n, perr := strconv.Atoi(ra.seconds); perr == nil && n > 1 {
			pause = min(time.Duration(n)*time.Second, 30*time.Second)
		}
		return true, pause
	}
	// Waiting does not help if the socket does not exist, access to it is denied, or the server's certificate is not trusted.
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission), 0
}
