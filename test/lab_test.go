// Package test checks the system as a whole: which packages may import which, and fleets of real agents. Each agent is a process in its own
// namespaces, and packets are counted at the receiver.
package test

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// lab is a fleet under test.
type lab struct{ *rig.Rig }

// shared is the fleet that most tests use: three nodes, each with two bridged guests and a routed one, and a host that is in no inventory.
var shared = rig.NewShared(func() fleet.Options {
	// The tests keep all cores busy, so CPU pressure is not reported as a problem.
	return fleet.Options{RoutedGuests: 3, Unmanaged: true,
		Config: "[sense]\ncounters = \"tc\"\n[health.norms]\ncpu_pressure = {limit = 0}\n"}
})

func TestMain(m *testing.M) { os.Exit(shared.Main(m)) }

// newLab starts a separate fleet for one test, which can then run in parallel.
func newLab(t testing.TB, o fleet.Options) *lab {
	t.Helper()
	return &lab{shared.Separate(t, o)}
}

// sharedLab returns the shared fleet, which is ready and has no blocks.
func sharedLab(t *testing.T) *lab {
	t.Helper()
	return &lab{shared.Get(t)}
}

// follower returns a node that does not lead, and the leader.
func (l *lab) follower(t *testing.T) (follower, leader string) {
	t.Helper()
	l.Eventually(t, "there is a leader", func() error {
		st, err := l.Clients[l.alive(t)].Status(t.Context())
		if err != nil {
			return err
		}
		if leader = st.Leader; leader == "" {
			return errors.New("no leader")
		}
		return nil
	})
	for _, n := range l.Nodes() {
		if n.Name != leader && n.Agent.Alive() {
			return n.Name, leader
		}
	}
	t.Fatal("no follower is alive")
	return "", ""
}

// awaitThreeVoters waits until the fleet can lose a node. A fleet is ready earlier than that.
func (l *lab) awaitThreeVoters(t *testing.T) {
	t.Helper()
	l.Eventually(t, "three nodes vote", func() error {
		voters, _, err := l.roles(t, "node-1")
		return errors.Join(err, errorUnless(len(voters) == 3, fmt.Sprint("only ", voters)))
	})
}

func (l *lab) alive(t *testing.T) string {
	t.Helper()
	for _, n := range l.Nodes() {
		if n.Agent.Alive() {
			return n.Name
		}
	}
	t.Fatal("no agent is alive")
	return ""
}

// log returns what the agents of a node have logged so far.
func (l *lab) log(t *testing.T, node string) string {
	t.Helper()
	b, err := os.ReadFile(l.AgentLog(node))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// reconfigure replaces a text in the config of a node, and restarts the agent.
func (l *lab) reconfigure(t *testing.T, node, old, replacement string) {
	t.Helper()
	if err := l.KillAgent(t.Context(), node, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(l.config(node))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), old) {
		t.Fatalf("no %q in the config", old)
	}
	if err := os.WriteFile(l.config(node), []byte(strings.Replace(string(text), old, replacement, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := l.StartAgent(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}

// rest lets the flows run for a while, so that there are packets to count.
func rest(d time.Duration) { time.Sleep(d) }

// rawAnswer is a raw HTTP answer.
type rawAnswer struct {
	status int
	header http.Header
	body   []byte
}

func (r rawAnswer) problem(t *testing.T) client.Problem {
	t.Helper()
	var p client.Problem
	if err := json.Unmarshal(r.body, &p); err != nil {
		t.Fatalf("not a problem document: %v\n%s", err, r.body)
	}
	return p
}

// transport trusts the fleet's authority, and uses a new connection for each request.
func (l *lab) transport(t *testing.T) *http.Transport {
	t.Helper()
	roots, err := l.Roots()
	if err != nil {
		t.Fatal(err)
	}
	return &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}}
}

// raw sends one request unchanged, with the node's token unless the headers have another one. If the request fails, the test ends with the
// phase that it reached and its duration: the API closes a connection that is silent for some seconds, which looks as if the agent were
// gone.
func (l *lab) raw(t *testing.T, node, method, path, body string, header ...string) rawAnswer {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	var step atomic.Value
	step.Store("connecting")
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		TLSHandshakeStart:    func() { step.Store("in the handshake") },
		TLSHandshakeDone:     func(tls.ConnectionState, error) { step.Store("sending") },
		WroteRequest:         func(httptrace.WroteRequestInfo) { step.Store("waiting for the answer") },
		GotFirstResponseByte: func() { step.Store("reading the answer") },
	})
	req, err := http.NewRequestWithContext(ctx, method, n.API+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+n.Token)
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	hc := http.Client{Transport: l.transport(t), Timeout: time.Minute}
	begin := time.Now()
	failed := func(err error) {
		t.Helper()
		t.Fatalf("%s %s of %s: %s, after %s: %v", method, path, node, step.Load(), time.Since(begin).Round(time.Millisecond), err)
	}
	res, err := hc.Do(req)
	if err != nil {
		failed(err)
	}
	defer res.Body.Close()
	var buf bytes.Buffer
	if _, err := buf.ReadFrom(res.Body); err != nil {
		failed(err)
	}
	return rawAnswer{res.StatusCode, res.Header, buf.Bytes()}
}
