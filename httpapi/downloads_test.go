package httpapi

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func downloadPaths() []string {
	return []string{"/v1/backup?recipient=age1x", "/v1/debug/bundle", "/v1/audit/export"}
}

func withDownloads(o *api.Options) {
	o.Backups = &scriptedBackups{text: "backup"}
	o.DebugBundle = func(context.Context, io.Writer, time.Duration, time.Duration) error { return nil }
}

// asRoot sends a request without a body to the Unix socket, and returns the status of the response.
func asRoot(t *testing.T, socket, method, path string) int {
	t.Helper()
	c := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	defer c.CloseIdleConnections()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://node"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestOnlyRootDownloadsWithoutARecord(t *testing.T) {
	f := newFleet(t)
	s, local := newServer(t, f, withDownloads), serve(t, f, withDownloads)
	f.Set(func() { f.FailWith = func(fsm.Command) error { return fsm.ErrUnavailable } })
	for _, path := range downloadPaths() {
		for range 2 { // a refusal must free the only slot for debug bundles
			refused(t, s, request{path: path}, http.StatusServiceUnavailable, wire.CodeNoQuorum)
		}
		if status := asRoot(t, local.socket, http.MethodGet, path); status != http.StatusOK {
			t.Errorf("root asks for %s: %d", path, status)
		}
	}
	if res := s.do(t, request{path: "/v1/blocks"}); res.StatusCode != http.StatusOK {
		t.Errorf("an ordinary read: %d", res.StatusCode)
	}
}

// laggingNode applies the deletion of the admin's token only when it commits something else.
type laggingNode struct{ api.Backend }

func (n laggingNode) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if _, isRecord := c.Op.(fsm.PutObject); isRecord {
		_, _ = n.Backend.Propose(ctx, fsm.Command{Actor: "unix:0", Op: fsm.DeleteToken{Name: "root"}})
	}
	return n.Backend.Propose(ctx, c)
}

func TestADeletedTokenDownloadsNothingFromALaggingNode(t *testing.T) {
	for _, path := range downloadPaths() {
		s := newServer(t, newFleet(t), withDownloads, func(o *api.Options) { o.Backend = laggingNode{o.Backend} })
		refused(t, s, request{path: path}, http.StatusUnauthorized, wire.CodeUnauthorized)
	}
}
