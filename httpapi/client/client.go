// Package client calls the /v1 API of a Palisade node, over its Unix socket or over TCP with a token.
//
// Writes carry an Idempotency-Key, so that they can be sent again: answers 503 and 504 and broken connections are retried until the context
// or Options.RetryFor ends. A few routes take no key, such as those whose answer has a new secret. A write to such a route is not sent
// again once the server may have acted on it. A write whose outcome stays open is reported as *UnknownError, never as failed.
//
// A client of several nodes asks the next one after each such failure, also if a node does not answer. The rules for sending a write again
// are the same.
package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// Options say where the API is. Exactly one of Socket, URL and URLs is set.
type Options struct {
	Socket string // path of the Unix socket
	URL    string // "https://host:port"; http only to a loopback address, so that no token is given away
	URLs   []string
	Token  string // for URL and URLs
	// From is the address from which the user works on this machine, by ssh for example. With Socket, the node refuses a block that would cut
	// off this address, unless it has force or confirm_within. May be empty.
	From string
	// RootCAs verify the server's certificate; the system's if nil.
	RootCAs *x509.CertPool
	// RetryFor limits the retries of one call; 0 retries until its context ends, less than 0 never.
	RetryFor time.Duration
	// Old is called for each answer whose state can be more than a few seconds old, for example that of a node without a leader. The age is
	// negative if the node does not know it. May be nil.
	Old func(age time.Duration)
	// Overridden is called with each reason for which a write would have been refused without force or a confirmation period. May be nil.
	Overridden func(reason string)
}

// Client is safe for concurrent use.
type Client struct {
	overridden func(reason string)
	bases      []string      // URLs of the nodes
	current    atomic.Uint32 // counts the changes from one node to the next
	token      string
	from       string
	retryFor   time.Duration
	old        func(time.Duration)
	http       *http.Client
}

// New returns a client; it does not connect yet.
func New(o Options) (*Client, error) {
	urls := o.URLs
	if o.URL != "" {
		urls = append([]string{o.URL}, urls...)
	}
	if (o.Socket == "") == (len(urls) == 0) || o.URL != "" && len(urls) > 1 {
		return nil, errors.New("client: give either a socket or a URL, or URLs")
	}
	dialer := &net.Dialer{Timeout: 5 * time.Second}
	tr := &http.Transport{
		DialContext:         dialer.DialContext,
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     time.Minute,
		WriteBufferSize:     64 << 10, // a list or a bulk request has many MiB
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: o.RootCAs},
	}
	c := &Client{token: o.Token, retryFor: o.RetryFor, old: o.Old, http: &http.Client{Transport: tr, CheckRedirect: noRedirect}}
	c.overridden = o.Overridden
	if o.Socket != "" {
		tr.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", o.Socket)
		}
		c.bases, c.token, c.from = []string{"http://palisade"}, "", o.From
		return c, nil
	}
	tr.Proxy = http.ProxyFromEnvironment
	for _, text := range urls {
		base, err := baseOf(text)
		if err != nil {
			return nil, err
		}
		c.bases = append(c.bases, base)
	}
	return c, nil
}

// baseOf checks a URL, and returns it in a form to which the paths of the API can be appended.
func baseOf(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return "", fmt.Errorf("client: %q is not a URL like https://192.0.2.1:8440", text)
	}
	if u.Scheme == "http" && !loopback(u.Hostname()) {
		return "", fmt.Errorf("client: %s would send the token in clear text; use https", text)
	}
	return strings.TrimSuffix(u.Scheme+"://"+u.Host+u.Path, "/"), nil
}

// base returns the URL of the node that is asked now.
func (c *Client) base() string { return c.bases[int(c.current.Load())%len(c.bases)] }

// leave switches from the given node to the next, unless another call has done so already.
func (c *Client) leave(base string) {
	if now := c.current.Load(); c.bases[int(now)%len(c.bases)] == base {
		c.current.CompareAndSwap(now, now+1)
	}
}

func loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback()
}

// noRedirect follows no redirect, so that the token is never sent to another server.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// UnknownError reports that a write may or may not have been committed. Sending it again with the same Key is safe and tells the outcome.
type UnknownError struct {
	Key string // empty if the route takes none: look at the present state before sending the write again
	Err error  // of the last attempt
}

func (e *UnknownError) Error() string {
	p, ok := errors.AsType[*Problem](e.Err)
	explained := ok && p.Code == wire.CodeUnknownOutcome // the server says the same, and advises a key
	if e.Key != "" {
		if explained {
			return p.Detail
		}
		return fmt.Sprintf("outcome unknown: the write may or may not have been committed; sending it again with the idempotency key %s is safe (%v)", e.Key, e.Err)
	}
	text := "outcome unknown: the write may or may not have been committed; look at the present state before you send it again"
	if !explained {
		text += fmt.Sprintf(" (%v)", e.Err)
	}
	return text
}

func (e *UnknownError) Unwrap() error { return e.Err }

// ConnectError reports that there was no connection to the node, so nothing was sent. Err is a *tls.CertificateVerificationError if
// Options.RootCAs do not verify the server's certificate; that is not tried again.
type ConnectError struct{ Err error }

func (e *ConnectError) Error() string {
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](e.Err); ok {
		return fmt.Sprintf("nothing was sent: Options.RootCAs do not verify the server's certificate (%v)", untrusted.Err)
	}
	return "cannot connect: " + e.Err.Error()
}

func (e *ConnectError) Unwrap() error { return e.Err }
