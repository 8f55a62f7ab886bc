package httpapi

import (
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
)

// conns has the open TCP connections and limits their number, because raft and the kernel driver need file descriptors, too. There is a
// lower limit for each source. When the limit for all sources is reached, a new connection replaces an idle one of the source with the most
// connections. The Unix socket is not counted, so the local administrator can always connect.
type conns struct {
	limit, limitOfSource int

	mu      sync.Mutex
	open    map[net.Conn]*connection
	sources map[string]int
}

type connection struct {
	source string
	idle   bool // between two requests, or before the first one
	since  time.Time
}

func newConns(limit, limitOfSource int) *conns {
	return &conns{limit: limit, limitOfSource: limitOfSource, open: map[net.Conn]*connection{}, sources: map[string]int{}}
}

// note records a change of a connection, and returns connections that must be closed.
func (cs *conns) note(c net.Conn, st http.ConnState, now time.Time) (shut []net.Conn) {
	if c.LocalAddr().Network() == "unix" {
		return nil
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	known := cs.open[c]
	switch st {
	case http.StateNew:
		return cs.admit(c, now)
	case http.StateClosed, http.StateHijacked:
		cs.drop(c)
	case http.StateActive, http.StateIdle:
		if known != nil {
			known.idle, known.since = st == http.StateIdle, now
		}
	}
	return nil
}

func (cs *conns) admit(c net.Conn, now time.Time) (shut []net.Conn) {
	source := login.Source(api.HostOf(c.RemoteAddr().String()))
	if cs.sources[source] >= cs.limitOfSource {
		return []net.Conn{c}
	}
	if len(cs.open) >= cs.limit {
		victim := cs.idlest()
		if victim == nil {
			return []net.Conn{c}
		}
		cs.drop(victim)
		shut = []net.Conn{victim}
	}
	cs.open[c] = &connection{source: source, idle: true, since: now}
	cs.sources[source]++
	return shut
}

// idlest returns an idle connection, nil if there is none. Of the sources that have idle connections, it chooses the one with the most
// connections, and there the connection that has been idle for the longest time.
func (cs *conns) idlest() (victim net.Conn) {
	var best *connection
	for c, k := range cs.open {
		if !k.idle {
			continue
		}
		if best == nil || cs.sources[k.source] > cs.sources[best.source] ||
			cs.sources[k.source] == cs.sources[best.source] && k.since.Before(best.since) {
			victim, best = c, k
		}
	}
	return victim
}

func (cs *conns) drop(c net.Conn) {
	k := cs.open[c]
	if k == nil {
		return
	}
	delete(cs.open, c)
	if cs.sources[k.source]--; cs.sources[k.source] == 0 {
		delete(cs.sources, k.source)
	}
}

// countConns returns the hook of an HTTP server whose connections are in cs.
func (s *Server) countConns(cs *conns) func(net.Conn, http.ConnState) {
	return func(c net.Conn, st http.ConnState) {
		for _, c := range cs.note(c, st, time.Now()) {
			s.shared.Metrics.Refused.Inc()
			s.shared.Background.Go(func() { _ = c.Close() }) // closing TLS takes some seconds if the peer reads nothing
		}
	}
}
