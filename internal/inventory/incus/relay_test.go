package incus

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/palisade/palisade/internal/inventory"
	"github.com/palisade/palisade/internal/inventory/poll"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func serve(t *testing.T, h http.HandlerFunc) (socket string) {
	socket = filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
	s.Start()
	t.Cleanup(s.Close)
	return socket
}

// sendEvent serves one event and hangs up. Like the daemon, it drops a subscriber that does not answer its ping.
func sendEvent(w http.ResponseWriter, r *http.Request, event string) {
	c, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}
	if ctx := c.CloseRead(r.Context()); c.Ping(ctx) == nil {
		_ = c.Write(ctx, websocket.MessageText, []byte(event+"\n"))
	}
	_ = c.Close(websocket.StatusNormalClosure, "")
}

// relayToMember returns a relay to the member m1 of a cluster. The member sends one event, which is longer than the default
// limit of the WebSocket library.
func relayToMember(t *testing.T, instances string) http.HandlerFunc {
	socket := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.RequestURI {
		case serverPath:
			fmt.Fprint(w, `{"metadata": {"environment": {"server_name": "m1", "server_clustered": true}}}`)
		case instancesPath:
			fmt.Fprintf(w, `{"metadata": %s}`, instances)
		case eventsPath:
			sendEvent(w, r, `{"metadata": {"action": "instance-renamed", "context": "`+strings.Repeat("x", 100_000)+`"}}`)
		default:
			t.Errorf("the daemon got %s", r.RequestURI)
		}
	})
	return relay(func() (string, error) { return socket, nil })
}

func TestRelayOnlyLists(t *testing.T) {
	h := relayToMember(t, `[{"name": "web", "expanded_config": {"cloud-init.user-data": "secret"}}]`)
	for request, want := range map[string]int{"GET " + instancesPath: 200, "POST " + instancesPath: 403, "GET /1.0/instances/web/files": 403} {
		method, path, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		h(w, httptest.NewRequest(method, path, nil))
		if w.Code != want || strings.Contains(w.Body.String(), "secret") {
			t.Errorf("%s: %d %s", request, w.Code, w.Body)
		}
	}
}

func TestEventsPassTheRelay(t *testing.T) {
	socket, hints := serve(t, relayToMember(t, "[]")), make(chan bool, 3)
	go func() { _ = follow(t.Context(), socket, func() { hints <- true }) }()
	for _, what := range []string{"the driver's subscription", "the relay's subscription", "the event"} {
		wait.Receive(t, what, hints)
	}
}

func TestAMemberListsItsOwn(t *testing.T) {
	for instances, want := range map[string]string{
		`[{"name": "a", "location": "m1"}, {"name": "b", "location": "m2", "status": "Error"}]`: "a",
		`[{"name": "a", "location": "m1", "status": "Error"}, {"name": "b", "location": "m1"}]`: "b",
		`null`: "",
	} {
		d := driver{socket: serve(t, relayToMember(t, instances))}
		var names []string
		err := d.look(t.Context(), func(l poll.Listing) error {
			for _, vm := range l.VMs {
				names = append(names, vm.Name)
			}
			return nil
		})
		if strings.Join(names, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v", instances, names, err)
		}
	}
}

func TestOtherMembersEvents(t *testing.T) {
	for text, want := range map[string]int{"m1 started": 1, "m2 started": 0, "m2 migrated": 1} {
		member, verb, _ := strings.Cut(text, " ")
		socket := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI == serverPath {
				fmt.Fprint(w, `{"metadata": {"environment": {"server_name": "m1", "server_clustered": true}}}`)
				return
			}
			sendEvent(w, r, fmt.Sprintf(`{"location": %q, "metadata": {"action": "instance-%s"}}`, member, verb))
		})
		hints := -1 // the first is for the subscription
		if err := follow(t.Context(), socket, func() { hints++ }); hints != want {
			t.Errorf("%s: %d hints, want %d: %v", text, hints, want, err)
		}
	}
}

func TestCatchingUpIsAHint(t *testing.T) {
	caughtUp, hints := make(chan struct{}), make(chan bool, 100)
	d := driver{socket: serve(t, relayToMember(t, "[]")), registry: inventory.Registry{CaughtUp: caughtUp}}
	d.waiting.Store(true)
	close(caughtUp)
	go func() { _ = d.follow(t.Context(), func() { hints <- true }) }()
	for range 4 {
		wait.Receive(t, "two subscriptions, the event and the registry", hints)
	}
}
