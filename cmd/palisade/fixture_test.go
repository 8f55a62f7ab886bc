package main

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/featuretest"
)

// TestFeaturesReadTheObjectsOfARelease: the state hash proves that the objects are unchanged, but not that features still understand them.
func TestFeaturesReadTheObjectsOfARelease(t *testing.T) {
	data := t.TempDir()
	if err := os.CopyFS(data, os.DirFS("../../test/fixtures/f601857/data/raft")); err != nil {
		t.Fatal(err)
	}
	store, err := cluster.ReadOffline(data, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	view, f := store.State.View(), apitest.New(t)
	if links := feature.LinksOf(view); len(links) != 1 || links[0].VM != "vm102" || links[0].Home.Node != "node-1" {
		t.Errorf("the links are %+v", links)
	}
	for _, kind := range []string{"app", "app_release", "app_place", "app_host", "notify-recipient", "notify-rule", "policy"} {
		for o := range view.Objects(kind) {
			f.Apply(fsm.PutObject{Kind: o.Kind, ID: o.ID, Data: o.Data})
		}
	}
	options := httpapi.Options{Backend: f}
	for _, each := range features() {
		node := featuretest.Node(f, feature.Node{
			DataDir: t.TempDir(),
		})
		options.Routes = append(options.Routes, each.New(node).Routes...)
	}
	s, err := httpapi.New(options)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/v1/apps": `"backs":2`, "/v1/hosts": `"name":"ann-pc"`, "/v1/notify": `"channel":"chat"`, "/v1/policies": `"on":["mail"]`,
	} {
		req, res := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		req.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
		if s.Handler().ServeHTTP(res, req); !strings.Contains(res.Body.String(), want) {
			t.Errorf("%s lacks %s: %s", path, want, res.Body)
		}
	}
}
