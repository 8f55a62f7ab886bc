package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestPollingUsesOneConnection(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"From":%q}`+"\n", r.RemoteAddr)
	}))
	defer server.Close()
	g := &Globals{Server: []string{server.URL}, TokenFile: filepath.Join(t.TempDir(), "token"), Stderr: io.Discard}
	if err := os.WriteFile(g.TokenFile, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	connections := map[string]bool{}
	for range 10 {
		var answer struct{ From string }
		if err := g.Get(t.Context(), "/v1/apps/shop", nil, &answer); err != nil {
			t.Fatal(err)
		}
		connections[answer.From] = true
	}
	if len(connections) != 1 {
		t.Errorf("ten requests came over %d connections", len(connections))
	}
}
