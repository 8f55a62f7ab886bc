package entryhost

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
	"time"
)

// retryFor is the time after which a request is not sent to a further back. It is enough to get past two hosts that have gone silent.
const retryFor = 30 * time.Second

// retrier sends a request to one back after the other until one answers, as long as the request can't take effect twice.
type retrier struct{ *Balancer }

var errTimeout = errors.New("the app has not answered in time")

// pendingRequest is a visitor's request through all its attempts.
type pendingRequest struct {
	*http.Request

	small   []byte // see readSmall
	body    onceBody
	visitor affinity
	arrived time.Time
	sent    bool // a back may have received it
}

func (t *retrier) RoundTrip(r *http.Request) (*http.Response, error) {
	small, err := readSmall(r)
	if err != nil {
		return nil, err
	}
	p := &pendingRequest{Request: r, small: small, body: onceBody{ReadCloser: r.Body}, visitor: t.affinityOf(r), arrived: time.Now()}
	for wasReset := false; ; {
		retry := t.retrySignal()
		answer, err := t.tryBacks(p) //nolint:contextcheck // p has the request's context
		switch {
		case err == nil:
			return answer, nil
		case !p.mayRetry():
			return nil, err
		case errors.Is(err, syscall.ECONNRESET) && !wasReset: // an app that exits resets the connections that it has not read from
			wasReset, p.sent = true, false
		case p.sent || !t.hold(r.Context(), p.arrived, retry):
			return nil, err
		}
	}
}

// tryBacks tries each back at most once.
func (t *retrier) tryBacks(p *pendingRequest) (*http.Response, error) {
	transports, err := t.transports.Load(), errNoReplica
	var tried []*replica
	for k := t.begin(tried, p.visitor.back); k != nil; k = t.begin(tried, p.visitor.back) {
		tried = append(tried, k)
		var answer *http.Response
		began := time.Now()
		if answer, err = transports.of(p.Request).RoundTrip(p.addressedTo(k)); err == nil {
			t.answered(k, true)
			if idle := idleTimeoutFor(answer); idle < transports.idle {
				t.replaceTransports(transports, newTransports(transports.timeout, idle))
			}
			k.sent.Add(headerBytes(answer.Header))
			p.visitor.remember(answer, k, p.TLS != nil)
			answer.Body = t.follow(p.Context(), answer.Body, k)
			return answer, nil
		}
		t.end(k)
		p.sent = p.sent || !unsent(err)
		switch {
		case p.Context().Err() != nil: // the visitor has hung up, which says nothing about the back
		case time.Since(began) >= transports.timeout && !unsent(err) && isTimeout(err):
			t.noteTimeout(p.Request, k, transports.timeout)
			return nil, errTimeout
		case unsent(err) || errors.Is(err, syscall.ETIMEDOUT):
			t.unreachable(k)
		default:
			t.answered(k, false)
		}
		if !p.mayRetry() {
			break
		}
	}
	return nil, err
}

func (p *pendingRequest) mayRetry() bool {
	harmless := !p.sent || repeatable(p.Method)
	return harmless && !p.body.used.Load() && p.Context().Err() == nil && time.Since(p.arrived) <= retryFor
}

// addressedTo returns the request for one attempt.
func (p *pendingRequest) addressedTo(k *replica) *http.Request {
	q, to := p.WithContext(p.Context()), *p.URL // the rest is shared, because the transport does not change it
	q.URL, to.Host = &to, k.Address.String()
	if p.small != nil {
		q.Body = io.NopCloser(bytes.NewReader(p.small))
	} else if p.Body != nil && p.Body != http.NoBody {
		q.Body = &p.body
	}
	return q
}

// preventReplay keeps net/http from repeating a POST that has an idempotency key, because the app may ignore the key. The transport
// looks only for the canonical spelling of these headers, and apps ignore the case.
func preventReplay(h http.Header) {
	for _, name := range []string{"Idempotency-Key", "X-Idempotency-Key"} {
		if values, found := h[name]; found {
			delete(h, name)
			h[strings.ToLower(name)] = values
		}
	}
}
