package apps

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/live"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

// bed is a fleet of one node with a listener for hosts.
type bed struct {
	*apitest.Fleet
	*service
	t         testing.TB
	api       http.Handler
	customers string // URL of their listener, at which the name of an account is its token

	lock     sync.Mutex
	ahead    time.Duration // how far the fleet's clock is ahead of this machine's
	rotation fsm.Op        // replaces the seal key
}

func newBed(t testing.TB, configure ...func(*Config)) *bed {
	t.Helper()
	return bedOf(t, apitest.New(t), configure...)
}

func bedOf(t testing.TB, fleet *apitest.Fleet, configure ...func(*Config)) *bed {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &bed{Fleet: fleet, t: t}
	authority := b.Authority()
	if authority == nil {
		authority = b.Form()
	}
	cfg := &Config{Addresses: []string{l.Addr().String()}}
	for _, change := range configure {
		change(cfg)
	}
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	secrets, rotation := newSecrets(t, b.Fleet)
	b.rotation = rotation
	b.service = newService(featuretest.Node(b, feature.Node{
		DataDir: t.TempDir(),
		Now:     b.now,
		Secrets: secrets,
	}), cfg)
	answers := map[string]fsm.Answerer{}
	b.answerTo(answers)
	b.Set(func() { b.Screen, b.Peers["n1"].Answers = b.screen, answers })
	forCustomers, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b.customers = "http://" + forCustomers.Addr().String()
	accounts := map[[sha256.Size]byte]string{sha256.Sum256([]byte("ann")): "ann", sha256.Sum256([]byte("bob")): "bob"}
	s, err := httpapi.New(api.Options{
		Customers: &api.Customers{
			Listener: forCustomers, Page: func(_ api.Fleet, w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) },
			Find: func(_ *fsm.View, hash [sha256.Size]byte) string { return accounts[hash] },
		},
		Backend: b, Version: "test", Routes: b.routes(),
		Services: []*api.Services{{Kind: state.Apps.Name(), Of: b.services, Change: describeChange}},
		Callers:  []*api.Callers{{Kind: "host", Find: findHost, Routes: b.hostRoutes(), Listener: tls.NewListener(l, certify(t, authority))}},
	})
	if err != nil {
		t.Fatal(err)
	}
	b.api = s.Handler()
	b.start(func(ctx context.Context) error { return s.Serve(ctx, nil, nil) })
	return b
}

// start runs a part of the fleet until the test ends.
func (b *bed) start(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- run(ctx) }()
	b.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Error(err)
		}
	})
}

func certify(t testing.TB, authority *pki.Authority) *tls.Config {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	request, err := pki.Request(key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := authority.IssueServing(request, pki.ServingTerms{Node: "n1", Names: []string{"n1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: authority.Chain(leaf), PrivateKey: key}}, MinVersion: tls.VersionTLS13}
}

func (b *bed) now() time.Time {
	b.lock.Lock()
	defer b.lock.Unlock()
	return time.Now().Add(b.ahead)
}

func (b *bed) snapshot() *live.Snapshot {
	return b.contacts.Snapshot(b.t.Context(), state.ReadAll(b.View()))
}

func (b *bed) later(d time.Duration) {
	b.lock.Lock()
	defer b.lock.Unlock()
	b.ahead += d
}

// call calls the API as an admin. It fails unless the answer has this status.
func call[T any](b *bed, method, path string, body any, status int, header ...string) (out T) {
	b.t.Helper()
	w := b.request(method, path, body, header...)
	if w.Code != status {
		b.t.Fatalf("%s %s: %d, want %d: %s", method, path, w.Code, status, w.Body)
	}
	if w.Body.Len() > 0 {
		if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil {
			b.t.Fatal(err)
		}
	}
	return out
}

// request is call for an answer with any status.
func (b *bed) request(method, path string, body any, header ...string) *httptest.ResponseRecorder {
	b.t.Helper()
	r, ok := body.(io.Reader)
	if !ok {
		text, err := json.Marshal(body)
		if err != nil {
			b.t.Fatal(err)
		}
		r = bytes.NewReader(text)
	}
	q := httptest.NewRequest(method, path, r)
	q.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	q.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(header, 2) {
		q.Header.Set(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, q)
	return w
}

// machine is a host whose containers exist only in its reports.
type machine struct {
	*hostapi.Client
	b      *bed
	id     string
	secret string
	open   func(place string, sealed []byte) (map[string]string, error)
	keys   map[string]hostapi.Key // of tunnels
	want   hostapi.Assignments
	sent   uint64                                 // bytes that each back has sent, as this front reports
	level  int                                    // of its service; 0 for that of this build
	says   func(b hostapi.Back, p *hostapi.Place) // changes what is reported about a back; may be nil
}

func (b *bed) invite(i apitypes.Invitation) hostapi.Token {
	b.t.Helper()
	token, err := hostapi.ParseToken(call[apitypes.Invited](b, "POST", "/v1/hosts", i, 200).Token)
	if err != nil {
		b.t.Fatal(err)
	}
	return token
}

// join makes a machine join the fleet.
func (b *bed) join(i apitypes.Invitation) *machine {
	b.t.Helper()
	token := b.invite(i)
	private, err := hostapi.NewPrivateKey()
	if err != nil {
		b.t.Fatal(err)
	}
	m := &machine{b: b, secret: hostapi.NewSecret(), keys: map[string]hostapi.Key{}}
	m.open = func(place string, sealed []byte) (map[string]string, error) {
		return hostapi.Open(private, place, sealed)
	}
	answer, err := hostapi.Join(b.t.Context(), token, hostapi.JoinRequest{
		Name: "m", Token: hostapi.SecretHash(m.secret), Key: hostapi.Public(private), Arch: "amd64", Runtime: "crun",
		Offer: hostapi.Offer{CPU: 2, Memory: 1 << 30, Disk: 10 << 30},
	})
	if err != nil {
		b.t.Fatal(err)
	}
	m.id = answer.Host
	m.Client = hostapi.New(hostapi.Access{Nodes: token.Nodes, Pins: []hostapi.Hash{token.Pin}, Token: m.secret})
	return m
}

// follow waits for new assignments, and reports that they are carried out.
func (m *machine) follow() {
	m.b.t.Helper()
	a, err := m.Assignments(m.b.t.Context(), m.want.Revision)
	if err != nil {
		m.b.t.Fatal(err)
	}
	m.want = *a
	m.tell()
}

// tell reports that everything works, unless says changes that.
func (m *machine) tell() {
	m.b.t.Helper()
	r := hostapi.Report{Revision: m.want.Revision, Level: cmp.Or(m.level, hostapi.Level)}
	for _, b := range m.want.Backs {
		p := m.place(b.ID)
		if b.Ending {
			p.State, p.Suspended = hostapi.Paused, true
		}
		if m.says != nil {
			m.says(b, &p)
		}
		r.Places = append(r.Places, p)
	}
	for _, f := range m.want.Fronts {
		p := m.place(f.ID)
		p.Workers = f.Workers
		for _, b := range f.Backs {
			p.Backs = append(p.Backs, hostapi.BackState{ID: b.ID, Up: true, Sent: m.sent})
		}
		r.Places = append(r.Places, p)
	}
	if err := m.Report(m.b.t.Context(), r); err != nil {
		m.b.t.Fatal(err)
	}
}

func (m *machine) place(id string) hostapi.Place {
	if _, known := m.keys[id]; !known {
		m.keys[id] = sha256.Sum256([]byte(id))
	}
	return hostapi.Place{ID: id, Key: m.keys[id], State: hostapi.Running, Level: hostapi.Level}
}
