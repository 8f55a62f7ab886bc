package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps"
	"github.com/palisade/palisade/feature/apps/internal/cli"
	"github.com/palisade/palisade/feature/apps/internal/logstore"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/testutil/featuretest"
	"github.com/palisade/palisade/internal/util/console"
)

// apiTerminal lets commands read from the real routes.
type apiTerminal struct {
	console.Terminal
	api http.Handler
}

func (t apiTerminal) Get(_ context.Context, path string, query url.Values, out any) error {
	r, w := httptest.NewRequest(http.MethodGet, path+"?"+query.Encode(), nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+apitest.Tokens()["root"])
	t.api.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		return errors.New(w.Body.String())
	}
	return json.Unmarshal(w.Body.Bytes(), out)
}

func TestFollowingPrintsEachLineOnce(t *testing.T) {
	fleet, dir := apitest.New(t), t.TempDir()
	parts := apps.New().New(featuretest.Node(fleet, feature.Node{DataDir: dir}))
	server, err := httpapi.New(api.Options{Backend: fleet, Version: "test", Routes: parts.Routes})
	if err != nil {
		t.Fatal(err)
	}
	logs := logstore.New(filepath.Join(dir, "apps", "logs"))
	now := time.Now()
	write := func(place string, second int, text string) {
		line := hostapi.Line{Number: uint64(second), Time: now.Add(time.Duration(second-10) * time.Second), Text: text}
		if err := logs.Add("shop", place, "pc", []hostapi.Line{line}, now); err != nil {
			t.Fatal(err)
		}
	}
	read := cli.ReadLogs(apiTerminal{api: server.Handler()}, "shop")
	reads := func(limit int, want string) {
		t.Helper()
		lines, err := read(t.Context(), limit)
		var got strings.Builder
		for _, l := range lines.Items {
			got.WriteString(l.Text + " ")
		}
		if err != nil || got.String() != want {
			t.Errorf("it reads %q (%v), want %q", got.String(), err, want)
		}
	}
	write("p1", 1, "old")
	write("p2", 2, "first")
	write("p2", 5, "second")
	reads(2, "first second ")
	reads(0, "")
	write("p1", 3, "late")
	write("p2", 6, "second")
	reads(0, "late second ")
}
