package entryhost

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"
)

func TestTheFrontClosesAnIdleConnectionBeforeTheAppDoes(t *testing.T) {
	closesAfter := map[string]time.Duration{"": 2 * time.Second, "timeout=5": 5 * time.Second, "max=9, timeout=1": time.Second}
	for header, appCloses := range closesAfter {
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Keep-Alive", header) }))
		b := New()
		b.Set([]Replica{{ID: "a", Address: netip.MustParseAddrPort(app.Listener.Addr().String())}})
		b.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody))
		app.Close()
		if idle := b.transports.Load().quick.IdleConnTimeout; idle <= 0 || idle > appCloses/2 {
			t.Errorf("after Keep-Alive: %s, connections are kept for %v", header, idle)
		}
	}
}
