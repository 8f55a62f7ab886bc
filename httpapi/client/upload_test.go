package client_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/client"
)

func TestAnUploadFromMemoryGoesToTheNextNode(t *testing.T) {
	cutOff := httptest.NewServer(api.NotReady("no quorum"))
	defer cutOff.Close()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.Copy(w, r.Body)
	}))
	defer healthy.Close()
	c, err := client.New(client.Options{URLs: []string{cutOff.URL, healthy.URL}, Token: "any"})
	if err != nil {
		t.Fatal(err)
	}
	var echo string
	if err := c.Upload(t.Context(), "/v1/reports", bytes.NewReader([]byte(`"report"`)), &echo); err != nil || echo != "report" {
		t.Errorf("the second node got %q, %v", echo, err)
	}
}
