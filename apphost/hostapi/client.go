package hostapi

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/loop"
)

// Access is what a host needs to call its fleet.
type Access struct {
	Nodes []string `json:"nodes"` // as in Assignments
	Pins  []Hash   `json:"pins"`
	Token string   `json:"token"`
}

// Client calls the API for hosts. It goes on with the next node when one can't be reached. It is safe for concurrent use.
type Client struct {
	http *http.Client

	lock   sync.Mutex
	access Access // its first node is the one that answered last
}

// New returns a client. It sends nothing yet.
func New(a Access) *Client {
	c := &Client{}
	c.Use(a)
	c.http = &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 10 * time.Second,
		DialContext: (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
		TLSClientConfig: &tls.Config{
			MinVersion: tls.VersionTLS13,
			// Nodes are verified by their authority and not by a name, because hosts may call them through routers and proxies with other addresses.
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				c.lock.Lock()
				defer c.lock.Unlock()
				return verify(s.PeerCertificates, c.access.Pins)
			},
		},
	}}
	return c
}

// Use replaces the nodes, pins and token. If the node that answered last is among the new ones, it is still asked first: another one may be
// down, and cost a time-out.
func (c *Client) Use(a Access) {
	c.lock.Lock()
	defer c.lock.Unlock()
	a.Nodes, a.Pins = slices.Clone(a.Nodes), slices.Clone(a.Pins)
	if old := c.access.Nodes; len(old) > 0 {
		a.prefer(old[0])
	}
	c.access = a
}

// verify checks that a chain leads from a server's certificate to an authority with one of the pins, which the chain must include.
func verify(chain []*x509.Certificate, pins []Hash) error {
	if len(chain) == 0 {
		return errors.New("the server has no certificate")
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	found := false
	for _, a := range chain[1:] {
		if a.IsCA && slices.Contains(pins, PinOf(a)) {
			o.Roots.AddCert(a)
			found = true
		}
		o.Intermediates.AddCert(a)
	}
	if !found {
		return errors.New("this is another fleet, or something between here and the fleet reads along: " +
			"its certificate is not from the CA that the token names")
	}
	_, err := chain[0].Verify(o)
	return err
}

// PinOf returns the hash of an authority's public key, by which hosts know the authority. It is the same as pki.KeyHash.
func PinOf(authority *x509.Certificate) Hash { return sha256.Sum256(authority.RawSubjectPublicKeyInfo) }

// Join admits this host by a join token. If the answer was lost, it may be called again with the same request.
func Join(ctx context.Context, t Token, r JoinRequest) (JoinAnswer, error) {
	var a JoinAnswer
	c := New(Access{Nodes: t.Nodes, Pins: []Hash{t.Pin}, Token: t.Secret})
	defer c.http.CloseIdleConnections()
	return a, c.call(ctx, http.MethodPost, "/v1/host/join", r, &a)
}

// Assignments returns the assignments as soon as their revision differs from after, and the unchanged ones when the fleet has waited for
// WaitFor. Unchanged assignments have no ConfigFiles.
func (c *Client) Assignments(ctx context.Context, after string) (*Assignments, error) {
	ctx, cancel := context.WithTimeout(ctx, WaitFor+20*time.Second)
	defer cancel()
	a := &Assignments{}
	if err := c.call(ctx, http.MethodGet, "/v1/host/assignments?after="+url.QueryEscape(after), nil, a); err != nil {
		return nil, err
	}
	return a, nil
}

// Report sends a report.
func (c *Client) Report(ctx context.Context, r Report) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return c.call(ctx, http.MethodPost, "/v1/host/report", r, nil)
}

// Usage returns what has run on this host in this month.
func (c *Client) Usage(ctx context.Context) (u HostUsage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return u, c.call(ctx, http.MethodGet, "/v1/host/usage", nil, &u)
}

// Leave tells the fleet that this host wants to leave. The host keeps its assignments until the fleet has replaced it.
func (c *Client) Leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return c.call(ctx, http.MethodPost, "/v1/host/leave", nil, nil)
}

// Image writes the file of an image to w and checks its size and digest. It continues where a connection broke or stalled, and gives up
// after five minutes without a byte. After an error, what w has received must not be used.
func (c *Client) Image(ctx context.Context, i Image, w io.Writer) error {
	const patience = 5 * time.Minute
	sum := sha256.New()
	to, pause := &errorWriter{to: io.MultiWriter(w, sum)}, loop.Backoff{First: 50 * time.Millisecond, Longest: 10 * time.Second}
	var done int64
	for progress := time.Now(); done < i.Size; {
		n, err := c.part(ctx, i, done, to)
		done += n
		if err == nil {
			break
		}
		if n > 0 {
			progress = time.Now()
			pause.Reset()
		}
		final := to.err != nil || isAnswer(err) || time.Since(progress) > patience
		if final || !loop.Sleep(ctx, pause.Next()) {
			return fmt.Errorf("fetch the image: %w", err)
		}
	}
	if got := "sha256:" + hex.EncodeToString(sum.Sum(nil)); got != i.Digest || done != i.Size {
		return fmt.Errorf("fetch the image: %d bytes with the digest %s came, not %d with %s", done, got, i.Size, i.Digest)
	}
	return nil
}

func (c *Client) part(ctx context.Context, i Image, from int64, w io.Writer) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	header := http.Header{}
	if from > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", from))
	}
	res, err := c.send(ctx, http.MethodGet, "/v1/host/images/"+url.PathEscape(i.Digest), nil, header) //nolint:bodyclose // it is closed below
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	if from > 0 && res.StatusCode != http.StatusPartialContent {
		return 0, &wire.Problem{Status: res.StatusCode, Detail: "the node does not continue a file"}
	}
	silent := time.AfterFunc(time.Minute, cancel)
	defer silent.Stop()
	return io.Copy(w, io.LimitReader(readFunc(func(b []byte) (int, error) {
		silent.Reset(time.Minute)
		return res.Body.Read(b)
	}), i.Size-from+1))
}

// errorWriter remembers the error of its last write.
type errorWriter struct {
	to  io.Writer
	err error
}

func (w *errorWriter) Write(b []byte) (n int, _ error) {
	n, w.err = w.to.Write(b)
	return n, w.err
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(b []byte) (int, error) { return f(b) }

// isAnswer reports whether an error is the answer of a node that works, and not a failure of the connection or of the node.
func isAnswer(err error) bool {
	p, ok := errors.AsType[*wire.Problem](err)
	return ok && p.Status < http.StatusInternalServerError
}

// Refused reports whether the fleet does not know this host's key: it has removed the host, or was restored from a backup in which the host
// is missing.
func Refused(err error) bool {
	p, ok := errors.AsType[*wire.Problem](err)
	return ok && p.Status == http.StatusUnauthorized
}

// maxResponseBytes leaves room for the assignments of a thousand replicas, each with the largest files and environment.
const maxResponseBytes = 128 << 20

func (c *Client) call(ctx context.Context, method, path string, in, out any) error {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	res, err := c.send(ctx, method, path, body, http.Header{"Content-Type": {"application/json"}})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxResponseBytes)).Decode(out); err != nil {
		return fmt.Errorf("read the response of the fleet: %w", err)
	}
	return nil
}

// send tries each node once, beginning with the one that answered last. The error is a *wire.Problem if a node refused the request. It says
// that the host's key is unknown only after all nodes were tried and none accepted the key.
func (c *Client) send(ctx context.Context, method, path string, body []byte, header http.Header) (*http.Response, error) {
	c.lock.Lock()
	nodes, token := slices.Clone(c.access.Nodes), c.access.Token
	c.lock.Unlock()
	header.Set("Authorization", "Bearer "+token)
	err := errors.New("no node of the fleet is known")
	var unknown error
	for _, node := range nodes {
		req, bad := http.NewRequestWithContext(ctx, method, "https://"+node+path, bytes.NewReader(body))
		if bad != nil {
			return nil, bad
		}
		req.Header = header
		var res *http.Response
		if res, err = c.http.Do(req); err == nil {
			if res.StatusCode < 300 {
				c.lock.Lock()
				c.access.prefer(node)
				c.lock.Unlock()
				return res, nil
			}
			if err = problem(res); Refused(err) {
				unknown = err
			} else if isAnswer(err) {
				return nil, err
			}
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			// A connection to a node without power stays open for many minutes, and would use up the time of each further call too.
			c.lock.Lock()
			if i := slices.Index(c.access.Nodes, node); i >= 0 {
				c.access.Nodes = append(slices.Delete(c.access.Nodes, i, i+1), node)
			}
			c.lock.Unlock()
		}
		if ctx.Err() != nil {
			return nil, err
		}
	}
	if unknown != nil {
		return nil, unknown
	}
	return nil, err
}

// prefer makes a node the first one.
func (a *Access) prefer(node string) {
	if i := slices.Index(a.Nodes, node); i > 0 {
		a.Nodes = append([]string{node}, slices.Delete(a.Nodes, i, i+1)...)
	}
}

func problem(res *http.Response) error {
	defer res.Body.Close()
	p := &wire.Problem{}
	if err := json.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(p); err != nil || p.Detail == "" {
		p.Detail = "the fleet answered " + res.Status
	}
	p.Status, p.Detail = res.StatusCode, CleanLine(p.Detail)
	return p
}
