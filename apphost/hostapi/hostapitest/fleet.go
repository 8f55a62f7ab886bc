// Package hostapitest has a fleet in memory, for tests of hosts.
package hostapitest

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/pki"
)

// Fleet serves the API for hosts. Tests read and change its fields in Do.
type Fleet struct {
	Token   hostapi.Token     // admits a host
	Images  map[string][]byte // files by digest
	Joined  hostapi.JoinRequest
	Want    hostapi.Assignments       // Do sets its revision
	Places  map[string]hostapi.Place  // as last reported
	Lines   map[string][]hostapi.Line // the logs of places
	Leaving bool                      // a host has asked to leave

	lock    sync.Mutex
	changed chan struct{} // closed by the next change
}

// New starts a fleet on a listener. It ends with the test.
func New(t testing.TB, l net.Listener) *Fleet {
	t.Helper()
	certificate, pin, err := certify()
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	f := &Fleet{
		Token:  hostapi.Token{Nodes: []string{address}, Pin: pin, Role: hostapi.RoleBack, Secret: hostapi.NewSecret()},
		Want:   hostapi.Assignments{Revision: "1", Nodes: []string{address}, Pins: []hostapi.Hash{pin}},
		Images: map[string][]byte{}, Places: map[string]hostapi.Place{}, Lines: map[string][]hostapi.Line{}, changed: make(chan struct{}),
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/host/join", f.join)
	mux.HandleFunc("GET /v1/host/assignments", f.known(f.assignments))
	mux.HandleFunc("GET /v1/host/images/{digest}", f.known(f.image))
	mux.HandleFunc("POST /v1/host/report", f.known(f.report))
	mux.HandleFunc("POST /v1/host/leave", f.known(func(w http.ResponseWriter, _ *http.Request) {
		f.Do(func() { f.Leaving = true })
		w.WriteHeader(http.StatusNoContent)
	}))
	s := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13}}
	s.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // hosts that hang up are part of the tests
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.ServeTLS(l, "", "") // ends with Close
	}()
	t.Cleanup(func() {
		_ = s.Close()
		<-done
	})
	return f
}

func certify() (tls.Certificate, hostapi.Hash, error) {
	now := time.Now()
	authority, err := pki.NewAuthority("test", now)
	if err != nil {
		return tls.Certificate{}, hostapi.Hash{}, err
	}
	key, err := pki.NewKey()
	if err != nil {
		return tls.Certificate{}, hostapi.Hash{}, err
	}
	request, err := pki.Request(key)
	if err != nil {
		return tls.Certificate{}, hostapi.Hash{}, err
	}
	leaf, err := authority.IssueServing(request, pki.ServingTerms{Node: "node-1", Names: []string{"node-1"}}, now)
	if err != nil {
		return tls.Certificate{}, hostapi.Hash{}, err
	}
	chain := authority.Chain(leaf)
	certificates, err := pki.ParseChain(chain)
	if err != nil {
		return tls.Certificate{}, hostapi.Hash{}, err
	}
	return tls.Certificate{Certificate: chain, PrivateKey: key}, hostapi.PinOf(certificates[1]), nil
}

// Do runs change while nobody else reads or changes the fleet. If Want differs afterwards, hosts get the new assignments.
func (f *Fleet) Do(change func()) {
	f.lock.Lock()
	defer f.lock.Unlock()
	before, _ := json.Marshal(f.Want)
	change()
	if after, _ := json.Marshal(f.Want); !bytes.Equal(before, after) {
		n, _ := strconv.Atoi(f.Want.Revision)
		f.Want.Revision = strconv.Itoa(n + 1)
		close(f.changed)
		f.changed = make(chan struct{})
	}
}

func refuse(w http.ResponseWriter, status int, detail string) {
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(wire.Problem{Status: status, Detail: detail})
}

func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

func bearer(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

func (f *Fleet) join(w http.ResponseWriter, r *http.Request) {
	var q hostapi.JoinRequest
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	if bearer(r) != f.Token.Secret || f.Joined.Token != (hostapi.Hash{}) && f.Joined.Token != q.Token {
		refuse(w, http.StatusUnauthorized, "this token was used already, or its hour is over; ask for a new one")
		return
	}
	f.Joined = q
	answer(w, hostapi.JoinAnswer{Host: "h1", Role: f.Token.Role})
}

func (f *Fleet) known(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		f.lock.Lock()
		want := f.Joined.Token
		f.lock.Unlock()
		if hostapi.SecretHash(bearer(r)) != want {
			refuse(w, http.StatusUnauthorized, "this host is not known")
			return
		}
		next(w, r)
	}
}

func (f *Fleet) assignments(w http.ResponseWriter, r *http.Request) {
	end := time.After(hostapi.WaitFor)
	for {
		f.lock.Lock()
		want, changed := f.Want, f.changed
		f.lock.Unlock()
		if want.Revision != r.FormValue("after") {
			answer(w, want)
			return
		}
		select {
		case <-changed:
		case <-end:
			answer(w, want)
			return
		case <-r.Context().Done():
			return
		}
	}
}

func (f *Fleet) image(w http.ResponseWriter, r *http.Request) {
	f.lock.Lock()
	b, ok := f.Images[r.PathValue("digest")]
	f.lock.Unlock()
	if !ok {
		refuse(w, http.StatusNotFound, "no such image")
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
}

func (f *Fleet) report(w http.ResponseWriter, r *http.Request) {
	var q hostapi.Report
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, hostapi.MaxReportBytes)).Decode(&q)
	if err == nil {
		err = q.Clean()
	}
	if err != nil {
		refuse(w, http.StatusBadRequest, err.Error())
		return
	}
	f.Do(func() {
		for _, p := range q.Places {
			f.Lines[p.ID] = append(f.Lines[p.ID], p.Log...)
			f.Places[p.ID] = p
		}
	})
	w.WriteHeader(http.StatusNoContent)
}
