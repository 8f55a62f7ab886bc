package entryhost

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Site is an app that visitors reach at an address of this front.
type Site struct {
	Listen  string   // as in hostapi.Front
	Names   []string // empty: any
	Handler http.Handler
	Secure  bool // over HTTPS; the same for all sites of a listener
}

// Sites serves all apps of a front. Sites with names can share a listener. Sites is safe for concurrent use.
type Sites struct {
	lock         sync.Mutex
	servers      map[string]*server // by Listen
	certificates atomic.Pointer[certificates]
}

type server struct {
	secure bool
	http   *http.Server
	listen net.Listener

	lock  sync.RWMutex
	sites []Site
}

// Set replaces the sites. The errors, by the index of the site, say which listeners could not be opened; the next call tries again.
func (s *Sites) Set(sites []Site) map[int]error {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.servers == nil {
		s.servers = map[string]*server{}
	}
	byListen := map[string][]Site{}
	for _, site := range sites {
		byListen[site.Listen] = append(byListen[site.Listen], site)
	}
	for listen, v := range s.servers {
		if !slices.ContainsFunc(byListen[listen], func(site Site) bool { return site.Secure == v.secure }) {
			v.stop()
			delete(s.servers, listen)
		}
	}
	failed := map[int]error{}
	for i, site := range sites {
		v := s.servers[site.Listen]
		if v == nil {
			var err error
			if v, err = s.serve(site); err != nil {
				failed[i] = err
				continue
			}
			s.servers[site.Listen] = v
		}
		if v.secure != site.Secure {
			failed[i] = fmt.Errorf("another app uses the address %s; one with HTTPS and one without it can't share an address", site.Listen)
			continue
		}
		v.lock.Lock()
		v.sites = byListen[site.Listen]
		v.lock.Unlock()
	}
	return failed
}

func (s *Sites) serve(site Site) (*server, error) {
	l, err := listen(site.Listen)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("another program of this machine uses the address %s", site.Listen)
	}
	if err != nil {
		return nil, err
	}
	v := &server{listen: l, secure: site.Secure}
	v.http = &http.Server{
		Handler: v, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
	run := func() error { return v.http.Serve(l) }
	if site.Secure {
		v.http.TLSConfig = s.tls()
		run = func() error { return v.http.ServeTLS(l, "", "") }
	}
	go func() { _ = run() }() // ends with stop
	return v, nil
}

// stop closes the listener, and gives the requests that are running some time to finish.
func (v *server) stop() {
	_ = v.listen.Close() // now, so that the address is free
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		_ = v.http.Shutdown(ctx)
		_ = v.http.Close()
	}()
}

// ServeHTTP finds the site by its name.
func (v *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := plainName(r.Host)
	v.lock.RLock()
	i := slices.IndexFunc(v.sites, func(s Site) bool { return slices.Contains(s.Names, name) })
	if i < 0 {
		i = slices.IndexFunc(v.sites, func(s Site) bool { return len(s.Names) == 0 })
	}
	h := http.NotFoundHandler()
	if i >= 0 {
		h = v.sites[i].Handler
	}
	v.lock.RUnlock()
	h.ServeHTTP(w, r)
}

// plainName returns a host name as sites have it: in lower case, without a port and without a dot at the end.
func plainName(name string) string {
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	return strings.ToLower(strings.TrimSuffix(name, "."))
}
