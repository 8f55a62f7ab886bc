package test

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/notify"
	"github.com/palisade/palisade/internal/testutil/wait"
)

type nodeEvent struct{ Type, Kind, Node string }

// webhookReceiver counts the events in the fleet's messages. As the manual asks of receivers, it ignores a message whose id it knows.
type webhookReceiver struct {
	t *testing.T

	mu     sync.Mutex
	ids    map[string]bool
	events map[nodeEvent]int
}

// startWebhook starts a receiver outside the fleet, and sets a rule that sends it these events.
func (l *lab) startWebhook(t *testing.T, events string) *webhookReceiver {
	t.Helper()
	r := &webhookReceiver{t: t, ids: map[string]bool{}, events: map[nodeEvent]int{}}
	server := &httptest.Server{Config: &http.Server{Handler: r, ReadHeaderTimeout: wait.Patience}}
	outside, _ := l.Ends(t, fleet.Outside)
	err := fleet.Inside(outside.Netns, func() (err error) {
		server.Listener, err = net.Listen("tcp", outside.Addr.String()+":0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	server.Start()
	t.Cleanup(server.Close)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_"+base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600); err != nil {
		t.Fatal(err)
	}
	l.palisade(t, "notify", "recipients", "set", "staff", "--webhook", server.URL, "--secret-file", secret)
	l.palisade(t, "notify", "rules", "set", "staff", "--events", events, "--to", "staff")
	return r
}

func (r *webhookReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var message struct{ Events []notify.Occurrence }
	if err := json.NewDecoder(req.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	id := req.Header.Get("Webhook-Id")
	if r.ids[id] {
		return
	}
	r.ids[id] = true
	for _, e := range message.Events {
		r.t.Logf("%s webhook: %s %s %s %s", time.Now().Format(time.TimeOnly), e.Type, e.Kind, e.Node, e.Text)
		r.events[nodeEvent{Type: e.Type, Kind: e.Kind, Node: e.Node}]++
	}
}

// counts returns how often each event has arrived.
func (r *webhookReceiver) counts() map[nodeEvent]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.events)
}
