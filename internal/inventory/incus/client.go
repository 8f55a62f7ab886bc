package incus

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/palisade/palisade/internal/inventory/output"
)

// The only requests that the driver makes of a relay.
const (
	serverPath    = "/1.0"
	instancesPath = "/1.0/instances?recursion=1&all-projects=true"
	eventsPath    = "/1.0/events?type=lifecycle&all-projects=true"
	networksPath  = "/palisade/networks" // see readNetworks
	leasesPath    = "/palisade/leases"   // see readLeases
)

const timeout = 30 * time.Second

// response is the envelope of the API's answers.
type response[T any] struct {
	Error    string `json:"error,omitempty"`
	Location string `json:"location,omitempty"` // of an event: the cluster member that sent it
	Metadata *T     `json:"metadata"`
}

type server struct {
	Environment struct {
		Name      string `json:"server_name"`
		Clustered bool   `json:"server_clustered"`
	} `json:"environment"`
	Relayed bool `json:"palisade_relayed,omitempty"`
}

func (s *server) isOtherMember(location string) bool {
	return s.Environment.Clustered && location != "" && location != s.Environment.Name
}

type event struct {
	Action string `json:"action"`
}

func transportTo(socket string) *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
	}
}

// get returns the metadata of an answer. An answer without metadata is an error, so that it is never taken for an empty list.
func get[T any](ctx context.Context, socket, path string) (*T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://incus"+path, nil)
	if err != nil {
		return nil, err
	}
	answer, err := transportTo(socket).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	var body response[T]
	if err := json.NewDecoder(io.LimitReader(answer.Body, output.MaxBytes)).Decode(&body); err != nil {
		return nil, fmt.Errorf("GET %s: %s: %w", path, answer.Status, err)
	}
	if answer.StatusCode != http.StatusOK || body.Metadata == nil {
		return nil, fmt.Errorf("GET %s: %s, no result: %s", path, answer.Status, body.Error)
	}
	return body.Metadata, nil
}

// follow calls changed once it has subscribed, and after each event that can change the list. It returns when the connection or ctx ends.
func follow(ctx context.Context, socket string, changed func()) error {
	s, err := get[server](ctx, socket, serverPath)
	if err != nil {
		return err
	}
	events, _, err := websocket.Dial(ctx, "ws://incus"+eventsPath, &websocket.DialOptions{ //nolint:bodyclose // Dial owns the body
		HTTPClient: &http.Client{Transport: transportTo(socket), Timeout: timeout}, // for the handshake only
	})
	if err != nil {
		return err
	}
	defer func() { _ = events.CloseNow() }()
	events.SetReadLimit(output.MaxBytes) // an event can contain a whole command line
	changed()
	for {
		var e response[event]
		if err := wsjson.Read(ctx, events, &e); err != nil {
			return err
		}
		if e.Metadata != nil && e.Metadata.changesList(s.isOtherMember(e.Location)) {
			changed()
		}
	}
}

// changesList is false for events that are frequent and harmless, such as commands and file transfers in a guest, and for starts and stops
// on other members. Their other events count, because any member may announce a move to or from this one.
func (e *event) changesList(remote bool) bool {
	subject, verb, _ := strings.Cut(e.Action, "-")
	if subject == "instance" {
		if remote && slices.Contains([]string{"started", "stopped", "shutdown", "restarted", "paused", "resumed", "ready"}, verb) {
			return false
		}
		return verb != "exec" && verb != "console" && !strings.Contains(verb, "-")
	}
	return subject == "profile" || subject == "project" || subject == "cluster" || subject == "network"
}
