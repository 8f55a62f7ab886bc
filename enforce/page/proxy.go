package page

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"sync"
	"time"
)

// marker is a header of forwarded requests. A request that arrives with the header is not forwarded again: the server to which it was
// forwarded is redirected itself, and the request could go in a circle.
const marker = "Palisade-Redirected"

type forwardKey struct{}

// forwarded is a request on its way to another server.
type forwarded struct {
	to     netip.AddrPort
	failed error
}

// newProxy returns a handler that forwards each request to the server in its context.
func (s *Server) newProxy() http.Handler {
	return &httputil.ReverseProxy{
		Transport: &http.Transport{ // no proxy from the environment
			DialContext: (&net.Dialer{Timeout: min(3*time.Second, s.opts.Timeout)}).DialContext,
			// Blocks must not share connections, and requests are few.
			DisableKeepAlives:      true,
			ResponseHeaderTimeout:  s.opts.Timeout / 2,
			MaxResponseHeaderBytes: 64 << 10,
		},
		Rewrite: func(p *httputil.ProxyRequest) {
			f, ok := p.In.Context().Value(forwardKey{}).(*forwarded)
			if !ok {
				return
			}
			p.SetURL(&url.URL{Scheme: "http", Host: f.to.String()})
			p.Out.Host = p.In.Host // the server tells its sites apart by this name
			p.SetXForwarded()
			p.Out.Header.Set(marker, "1")
		},
		ErrorHandler: func(_ http.ResponseWriter, r *http.Request, err error) {
			if f, ok := r.Context().Value(forwardKey{}).(*forwarded); ok {
				f.failed = err
			}
		},
		ErrorLog: slog.NewLogLogger(s.opts.Logger.Handler(), slog.LevelDebug),
	}
}

// forward lets another server answer. If that is not possible it returns false and has answered nothing.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, redirect Redirect) bool {
	if r.Header.Get(marker) != "" {
		// Any visitor can send the header: it must not fill the log.
		s.opts.Logger.Debug("refused to forward a request that was already forwarded", "to", redirect.To)
		return false
	}
	if r.Method == http.MethodConnect {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.opts.Timeout)
	defer cancel()
	f := &forwarded{to: redirect.To}
	out := r.WithContext(context.WithValue(ctx, forwardKey{}, f))
	out.Header = r.Header.Clone()
	out.Header.Del("Upgrade") // a connection of another protocol would outlive every limit
	out.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	s.proxy.ServeHTTP(w, out)
	if f.failed != nil && r.Context().Err() == nil {
		if due, more := s.complaints.due(redirect.To, time.Now()); due {
			s.opts.Logger.Warn("the server of a redirect does not answer; visitors get the page", "to", redirect.To, "err", f.failed,
				"visitors_since_the_last_warning", more)
		}
	}
	return f.failed == nil
}

const (
	complainEvery = time.Minute
	maxComplaints = 1000 // how many servers are remembered; with one more, all are forgotten
)

// complaints limits warnings to one a minute for each server, because every visitor of a redirected target may cause one.
type complaints struct {
	mu   sync.Mutex
	last map[netip.AddrPort]*complaint
}

type complaint struct {
	at   time.Time
	more int // failures since then that were not logged
}

// due reports whether to log a warning about a server now, and how many were left out since the last one.
func (c *complaints) due(to netip.AddrPort, now time.Time) (due bool, more int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.last[to]
	if last != nil && now.Sub(last.at) < complainEvery {
		last.more++
		return false, 0
	}
	if c.last == nil || len(c.last) >= maxComplaints {
		c.last = map[netip.AddrPort]*complaint{}
	}
	c.last[to] = &complaint{at: now}
	if last != nil {
		more = last.more
	}
	return true, more
}
