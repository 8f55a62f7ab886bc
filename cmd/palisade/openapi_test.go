package main

import (
	"bytes"
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

var update = flag.Bool("update", false, "write docs/openapi.json, and add to the lists of what is promised")

// withFeatures adds the API parts of all features to the options of a server.
func withFeatures(t *testing.T, o api.Options) api.Options {
	t.Helper()
	o.VMDetails = map[string]*api.VMDetail{}
	for _, f := range features() {
		// Routes call these functions.
		node := feature.Node{Now: time.Now, Extras: feature.Extras{feature.Responding{Steps: func() []feature.Step { return nil }}}}
		if f.Name == "report" { // it keeps what it is sent on the node's disk
			node.ID, node.DataDir, node.View, node.Watch = "n1", t.TempDir(), o.Backend.View, o.Backend.Watch
		}
		if f.Name == "timeline" { // a request brings the history of lists up to date
			node = featuretest.Node(o.Backend, feature.Node{DataDir: t.TempDir()})
		}
		p := f.New(node)
		o.Routes = append(o.Routes, p.Routes...)
		if feature.Find[feature.Hosting](p.Extras).Callers != nil {
			o.Callers = append(o.Callers, feature.Find[feature.Hosting](p.Extras).Callers)
		}
		if feature.Find[feature.History](p.Extras).Past != nil {
			o.Past = feature.Find[feature.History](p.Extras).Past
		}
		if p.VMDetail != nil {
			o.VMDetails[f.Name] = p.VMDetail
		}
	}
	return o
}

func TestOpenAPIDocumentIsCurrent(t *testing.T) {
	const path = "../../docs/openapi.json"
	s, err := httpapi.New(withFeatures(t, api.Options{Backend: apitest.New(t)}))
	if err != nil {
		t.Fatal(err)
	}
	res := httptest.NewRecorder()
	s.Handler().ServeHTTP(res, httptest.NewRequest(http.MethodGet, "/openapi.json", nil))
	got := res.Body.Bytes()
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("docs/openapi.json is not what the routes say; run: go test ./cmd/palisade -run OpenAPI -update")
	}
	for _, part := range []string{`"openapi": "3.1.0"`, `"/v1/guards/{prefix}"`, `"/v1/traffic"`, `"Idempotency-Key"`, `"202"`,
		`"text/event-stream"`, `outcome_unknown`} {
		if !bytes.Contains(got, []byte(part)) {
			t.Errorf("the document lacks %s", part)
		}
	}
}
